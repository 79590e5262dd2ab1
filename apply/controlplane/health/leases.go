package health

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// apiServerLeases are the prefixes under which each kube-apiserver announces its address, with an etcd lease. The first fills the
// endpoints of the Service default/kubernetes.
var apiServerLeases = []string{"/registry/masterleases/", "/registry/peerserverleases/"}

// RemoveStaleLeases deletes the entries of API servers that a restore has brought back, and returns the cluster's revision.
// etcd-manager restores keys without their leases, so these entries would never expire, and pods would keep connecting to
// addresses that are gone. The entry of a running API server has a lease, and stays.
func (p Prober) RemoveStaleLeases(ctx context.Context, main Cluster) (revision int64, err error) {
	s := p.connect(ctx, main)
	defer s.close()
	err = errors.New("no member can be reached")
	for _, client := range s.clients {
		if revision, err = p.removeStaleLeases(ctx, client); err == nil {
			break
		}
	}
	return revision, err
}

func (p Prober) removeStaleLeases(ctx context.Context, client *clientv3.Client) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*p.patience())
	defer cancel()
	for _, prefix := range apiServerLeases {
		list, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return 0, fmt.Errorf("list %s: %w", prefix, err)
		}
		revision = list.Header.Revision
		for _, kv := range list.Kvs {
			key := string(kv.Key)
			done, err := client.Txn(ctx).If(clientv3.Compare(clientv3.LeaseValue(key), "=", clientv3.NoLease)).Then(clientv3.OpDelete(key)).Commit()
			if err != nil {
				return 0, fmt.Errorf("delete %s: %w", key, err)
			}
			revision = done.Header.Revision
		}
	}
	return revision, nil
}
