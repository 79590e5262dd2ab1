package access

import (
	"context"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// Backups returns a client that lists and verifies a cluster's etcd backups. It needs only the cluster's Name, Region and
// ConfigBase.
func (a *Accounts) Backups(ctx context.Context, cluster desired.Cluster) (backups.Client, error) {
	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return backups.Client{}, err
	}

	store, err := a.ClusterStore(ctx, cluster)
	if err != nil {
		return backups.Client{}, err
	}
	return backups.Client{Buckets: opened.stores, State: store, Now: a.Now}, nil
}

// AcceptedBackups is like [Accounts.Backups], and also returns the settings of the manifests that were last allowed to be applied.
func (a *Accounts) AcceptedBackups(ctx context.Context, cluster desired.Cluster) (backups.Client, desired.Settings, error) {
	client, err := a.Backups(ctx, cluster)
	if err != nil {
		return backups.Client{}, desired.Settings{}, err
	}

	settings, _, err := records.AcceptedSettings(ctx, client.State)
	return client, settings, err
}

// loadBackups lists the backups of each etcd cluster in the settings.
func (a *Accounts) loadBackups(ctx context.Context, settings desired.Settings) ([]backups.Status, error) {
	client, err := a.Backups(ctx, settings.Cluster())
	if err != nil {
		return nil, err
	}
	return client.Load(ctx, settings)
}

// EtcdSnapshots lists the EBS snapshots of the cluster's etcd volumes.
func (a *Accounts) EtcdSnapshots(ctx context.Context, cluster desired.Cluster) ([]actual.Snapshot, error) {
	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return nil, err
	}

	reader := discovery.AWSReader{Clients: opened.reader, Cluster: cluster.Name}
	return reader.Snapshots(ctx)
}
