package bootfiles

import (
	"context"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
)

// Prefetch reads the state store objects that [TopologyBuilder.Complete] will need into the cache that ctx carries, while AWS is
// still being observed. It ignores errors, which Complete reports later.
func (f TopologyBuilder) Prefetch(ctx context.Context, c desired.Cluster) {
	f = f.withMounts(c)
	home, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return
	}

	readInputs := func() error {
		discarded := request{Request: rendering.Request{Store: map[string]string{}}}
		return f.addStored(ctx, c, &discarded)
	}
	listAddons := func() error {
		_, err := home.Objects(ctx, kopsstore.AddonsFolder, "")
		return err
	}
	listPublished := func() error {
		_, _, err := f.listPublished(ctx, c)
		return err
	}

	reads := []func() error{readInputs, listAddons, listPublished}
	for _, etcd := range []string{"main", "events", "cilium"} {
		if c.HasEtcd(etcd) {
			reads = append(reads, func() error { return f.statEtcdSpec(ctx, c, home, etcd) })
		}
	}

	_ = awsapi.RunConcurrently(reads...)
}

// statEtcdSpec requests the metadata of an etcd cluster's spec. Its backup store may be outside home, the cluster's folder.
func (f TopologyBuilder) statEtcdSpec(ctx context.Context, c desired.Cluster, home kopsstore.Store, etcd string) error {
	folder := strings.TrimPrefix(c.BackupStore(etcd), strings.TrimRight(c.ConfigBase, "/")+"/")
	store, key, err := kopsstore.ResolvePath(ctx, f.Stores, home, folder+kopsstore.EtcdClusterSpecSuffix)
	if err != nil {
		return err
	}

	_, err = store.Stat(ctx, key)
	return err
}
