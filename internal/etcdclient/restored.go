package etcdclient

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/keysample"
)

// apiServerLeases are the prefixes under which each kube-apiserver announces its address, with an etcd lease. The first fills the
// endpoints of the Service default/kubernetes.
var apiServerLeases = []string{"/registry/masterleases/", "/registry/peerserverleases/"}

// FinishRestore compares etcd main with a sample of its backup, and deletes the entries of API servers that the restore has brought
// back. etcd-manager restores keys without their leases, so these entries would never expire, and pods would keep connecting to
// addresses that are gone. The entry of a running API server has a lease, and stays.
func (p Prober) FinishRestore(ctx context.Context, main etcdstatus.Cluster, sample keysample.Sample) (etcdstatus.Restored, error) {
	s := p.connect(ctx, main)
	defer s.close()

	lastErr := errNoMemberReachable
	for name, client := range s.clients {
		restored, err := p.finishRestoreOn(ctx, client, sample)
		if err == nil {
			return restored, nil
		}
		lastErr = fmt.Errorf("member %s: %w", name, err)
	}
	return etcdstatus.Restored{}, lastErr
}

// finishRestoreOn does the work of [Prober.FinishRestore] through one member.
func (p Prober) finishRestoreOn(ctx context.Context, client *clientv3.Client, sample keysample.Sample) (etcdstatus.Restored, error) {
	mismatches, err := p.countMismatches(ctx, client, sample)
	if err != nil {
		return etcdstatus.Restored{}, err
	}

	revision, err := p.removeStaleLeases(ctx, client)
	if err != nil {
		return etcdstatus.Restored{}, err
	}
	return etcdstatus.Restored{Revision: revision, Mismatches: mismatches}, nil
}

// countMismatches reads the sampled key ranges, and counts the keys that differ from the sample.
func (p Prober) countMismatches(ctx context.Context, client *clientv3.Client, sample keysample.Sample) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*p.requestTimeout())
	defer cancel()

	var found []keysample.Key
	for _, keyRange := range keysample.Ranges {
		list, err := client.Get(ctx, keyRange.From, clientv3.WithRange(keyRange.To))
		if err != nil {
			return 0, fmt.Errorf("read the restored keys: %w", err)
		}
		for _, kv := range list.Kvs {
			found = append(found, keysample.Key{Name: kv.Key, Value: kv.Value, Version: kv.Version})
		}
	}
	return sample.Mismatches(found), nil
}

// removeStaleLeases deletes the API server entries that have no etcd lease, and returns the revision afterwards.
func (p Prober) removeStaleLeases(ctx context.Context, client *clientv3.Client) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*p.requestTimeout())
	defer cancel()

	for _, prefix := range apiServerLeases {
		list, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return 0, fmt.Errorf("list %s: %w", prefix, err)
		}
		revision = list.Header.Revision

		for _, kv := range list.Kvs {
			key := string(kv.Key)
			done, err := client.Txn(ctx).
				If(clientv3.Compare(clientv3.LeaseValue(key), "=", clientv3.NoLease)).
				Then(clientv3.OpDelete(key)).
				Commit()
			if err != nil {
				return 0, fmt.Errorf("delete %s: %w", key, err)
			}
			revision = done.Header.Revision
		}
	}
	return revision, nil
}
