package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcdLoadMain is the program that fills a cluster's main etcd:
//
//	etcdload MANIFEST churn MIB [LOG]  overwrites a few keys with so many MiB
//	etcdload MANIFEST fill MIB         writes so many MiB into new keys
//	etcdload MANIFEST compact          compacts, as kube-apiserver does every five minutes
//
// With the log of a service, churn writes one MiB for each of its reconciles, so that a slow host slows both alike. At the
// first write that etcd rejects for lack of space, it prints NOSPACE and exits with 3.
func etcdLoadMain() {
	ctx := context.Background()
	cluster, _, err := (&selection{paths: os.Args[1:2]}).loadSingleCluster(ctx, io.Discard)
	leave(err)
	etcd, err := dialEtcd(ctx, cluster)
	leave(err)
	defer etcd.Close()
	if os.Args[2] == "compact" {
		leave(putPatiently(etcd, "compacted", ""))
		head, err := etcd.Get(ctx, "compacted")
		leave(err)
		_, err = etcd.Compact(ctx, head.Header.Revision)
		leave(err)
		return
	}
	const valuesPerMiB = 32
	mib, err := strconv.Atoi(os.Args[3])
	leave(err)
	filled, err := etcd.Get(ctx, "filled/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	leave(err)
	for n := range mib * valuesPerMiB {
		key := fmt.Sprint("filled/", int(filled.Count)+n)
		if os.Args[2] == "churn" {
			key = fmt.Sprint("churned/", n%4)
		}
		if len(os.Args) > 4 && n%valuesPerMiB == 0 {
			leave(awaitReconcile(os.Args[4]))
		}
		err := putPatiently(etcd, key, strings.Repeat("x", 1<<20/valuesPerMiB-200))
		if errors.Is(err, rpctypes.ErrNoSpace) {
			fmt.Printf("NOSPACE after %d MiB\n", n/valuesPerMiB)
			os.Exit(3)
		}
		leave(err)
	}
	fmt.Printf("wrote %d MiB\n", mib)
}

// putPatiently outlasts an election on a busy host.
func putPatiently(etcd *clientv3.Client, key, value string) (err error) {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-time.After(watchInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), writeLimit)
		_, err = etcd.Put(ctx, key, value)
		if cancel(); err == nil || errors.Is(err, rpctypes.ErrNoSpace) {
			break
		}
	}
	return err
}

// awaitReconcile waits for another reconcile that found the cluster healthy. One whose probes timed out could not act.
func awaitReconcile(log string) error {
	count := func() int {
		text, _ := os.ReadFile(log)
		return bytes.Count(text, []byte(" state=success "))
	}
	for before, deadline := count(), time.Now().Add(patience); time.Now().Before(deadline); <-time.After(watchInterval) {
		if count() > before {
			return nil
		}
	}
	return errors.New("the service reports no success")
}
