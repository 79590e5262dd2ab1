package image

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// caBundlePath is the first place in which Go searches for trusted CA certificates.
const caBundlePath = "/etc/ssl/certs/ca-certificates.crt"

// A file is an entry of the image. It is a directory if data is nil.
type file struct {
	name  string // absolute
	mode  int64
	owner int
	data  []byte
}

func (f file) tarHeader(created time.Time) *tar.Header {
	header := &tar.Header{
		Typeflag: tar.TypeReg,
		Name:     strings.TrimPrefix(f.name, "/"),
		Mode:     f.mode,
		Size:     int64(len(f.data)),
		Uid:      f.owner,
		Gid:      f.owner,
		ModTime:  created.UTC().Truncate(time.Second),
		Format:   tar.FormatPAX,
	}
	if f.data == nil {
		header.Typeflag = tar.TypeDir
		header.Name += "/"
	}
	return header
}

// baseFiles returns the files of the image other than the programs. It needs no time zone data and no Git, because both are
// built into quorate.
func baseFiles() []file {
	group := fmt.Appendf(nil, "root:x:0:\nquorate:x:%d:\n", User)
	passwd := fmt.Appendf(nil, "root:x:0:0:root:/:/sbin/nologin\nquorate:x:%[1]d:%[1]d:quorate:%[2]s:/sbin/nologin\n", User, State)

	return []file{
		{name: "/etc", mode: 0o755},
		{name: "/etc/group", mode: 0o644, data: group},
		{name: "/etc/passwd", mode: 0o644, data: passwd},
		{name: "/etc/ssl", mode: 0o755},
		{name: "/etc/ssl/certs", mode: 0o755},
		{name: caBundlePath, mode: 0o644, data: caBundle()},
		{name: "/tmp", mode: 0o1777},
		{name: "/var", mode: 0o755},
		{name: "/var/lib", mode: 0o755},
		{name: State, mode: 0o700, owner: User},
	}
}

// caBundle returns the CA certificates that Mozilla trusts, from the Go team's copy, as PEM. It omits the few that have a
// distrust date. A PEM file cannot express that date, so the image would trust them for longer than Mozilla does.
//
// The certificates are in a file, and not built into the program, so that SSL_CERT_DIR can add to them.
func caBundle() (all []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			all = append(all, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return all
}

// packLayer returns a layer of the files. Each directory must be listed before its contents.
func packLayer(files []file, created time.Time) (v1.Layer, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, f := range files {
		if err := w.WriteHeader(f.tarHeader(created)); err != nil {
			return nil, fmt.Errorf("pack %s: %w", f.name, err)
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, fmt.Errorf("pack %s: %w", f.name, err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("finish the layer's archive: %w", err)
	}

	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
}
