package access

import (
	"context"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/backups"
)

// Backups returns a client that lists and verifies a cluster's etcd backups. It needs only the cluster's Name, Region and
// ConfigBase.
func (a *Accounts) Backups(ctx context.Context, cluster desired.Cluster) (backups.Client, error) {
	c, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return backups.Client{}, err
	}
	store, err := a.ClusterStore(ctx, cluster)
	return backups.Client{Buckets: c.stores, State: store, Now: a.Now}, err
}

func (a *Accounts) loadBackups(ctx context.Context, settings desired.Settings) ([]backups.Status, error) {
	client, err := a.Backups(ctx, settings.Cluster())
	if err != nil {
		return nil, err
	}
	return client.Load(ctx, settings)
}

// EtcdSnapshots lists the EBS snapshots of the cluster's etcd volumes.
func (a *Accounts) EtcdSnapshots(ctx context.Context, cluster desired.Cluster) ([]actual.Snapshot, error) {
	c, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return actual.AWSReader{Clients: c.reader, Cluster: cluster.Name}.Snapshots(ctx)
}
