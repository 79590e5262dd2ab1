package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcdLoadMain is the program that fills a cluster's main etcd:
//
//	etcdload MANIFEST churn MIB [LOG]  writes MIB MiB by overwriting a few keys
//	etcdload MANIFEST fill MIB         writes MIB MiB into new keys
//	etcdload MANIFEST compact          compacts, as kube-apiserver does every five minutes
//
// If LOG is a service's log, churn writes one MiB for each reconcile, so that a slow host slows both equally. At the
// first write that etcd rejects for lack of space, it prints NOSPACE and exits with 3.
func etcdLoadMain() {
	ctx := context.Background()
	cluster, err := readCluster(os.Args[1])
	exitOnError(err)
	etcd, err := dialEtcd(ctx, cluster)
	exitOnError(err)
	defer etcd.Close()
	if os.Args[2] == "compact" {
		exitOnError(putUntilTimeout(etcd, "compacted", ""))
		head, err := etcd.Get(ctx, "compacted")
		exitOnError(err)
		_, err = etcd.Compact(ctx, head.Header.Revision)
		exitOnError(err)
		return
	}
	const valuesPerMiB = 32
	mib, err := strconv.Atoi(os.Args[3])
	exitOnError(err)
	filled, err := etcd.Get(ctx, "filled/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	exitOnError(err)
	for n := range mib * valuesPerMiB {
		key := fmt.Sprint("filled/", int(filled.Count)+n)
		if os.Args[2] == "churn" {
			key = fmt.Sprint("churned/", n%4)
		}
		if len(os.Args) > 4 && n%valuesPerMiB == 0 {
			exitOnError(awaitReconcile(os.Args[4]))
		}
		err := putUntilTimeout(etcd, key, strings.Repeat("x", 1<<20/valuesPerMiB-200))
		if errors.Is(err, rpctypes.ErrNoSpace) {
			fmt.Printf("NOSPACE after %d MiB\n", n/valuesPerMiB)
			os.Exit(3)
		}
		exitOnError(err)
	}
	fmt.Printf("wrote %d MiB\n", mib)
}

// putUntilTimeout retries a write until waitTimeout, to survive a leader election on a busy host. It does not retry NOSPACE.
func putUntilTimeout(etcd *clientv3.Client, key, value string) (err error) {
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); <-time.After(watchInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
		_, err = etcd.Put(ctx, key, value)
		if cancel(); err == nil || errors.Is(err, rpctypes.ErrNoSpace) {
			break
		}
	}
	return err
}

// awaitReconcile waits for another reconcile that found the cluster healthy. A reconcile whose probes timed out could not act.
func awaitReconcile(log string) error {
	count := func() int {
		text, _ := os.ReadFile(log)
		return bytes.Count(text, []byte(" state=success "))
	}
	for before, deadline := count(), time.Now().Add(waitTimeout); time.Now().Before(deadline); <-time.After(watchInterval) {
		if count() > before {
			return nil
		}
	}
	return errors.New("the service reports no success")
}
