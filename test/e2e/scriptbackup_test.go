package e2e

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"os"
	"strings"
)

// copyBackupMain is the program: copybackup STORE FROM TO intact|truncated|flipped
//
// It copies one of etcd-manager's backups within its store, such as /BUCKET/CLUSTER/backups/etcd/main, and damages the copy.
func copyBackupMain() {
	store, from, to, damage := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	for _, object := range []string{"etcd.backup.gz", "_etcd_backup.meta"} {
		data := callRegion("s3", http.MethodGet, store+"/"+from+"/"+object, "", "")
		switch isData := strings.HasSuffix(object, ".gz"); {
		case isData && damage == "truncated":
			data = data[:len(data)/2]
		case isData && damage == "flipped":
			flipBit(data)
		}
		callRegion("s3", http.MethodPut, store+"/"+to+"/"+object, "application/octet-stream", string(data))
	}
}

// flipBit flips one bit in the middle of a gzip stream. It skips bits that do not change the content, as in a run of zeros.
func flipBit(data []byte) {
	for at := len(data) / 2; ; at++ {
		data[at] ^= 1
		content, err := gzip.NewReader(bytes.NewReader(data))
		exitOnError(err)
		if _, err := io.Copy(io.Discard, content); err != nil {
			return
		}
		data[at] ^= 1
	}
}
