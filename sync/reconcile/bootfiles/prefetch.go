package bootfiles

import (
	"context"
	"strings"

	"github.com/quorate/quorate/desired"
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

	reads := []func() error{func() error {
		r := request{}
		r.Store = map[string]string{}
		return f.addStored(ctx, c, &r)
	}, func() error {
		_, err := home.Objects(ctx, kopsstore.AddonsFolder, "")
		return err
	}, func() error {
		_, _, err := f.listPublished(ctx, c)
		return err
	}}

	for _, etcd := range []string{"main", "events", "cilium"} {
		if !c.HasEtcd(etcd) {
			continue
		}
		reads = append(reads, func() error {
			spec := strings.TrimPrefix(c.BackupStore(etcd), strings.TrimRight(c.ConfigBase, "/")+"/") + kopsstore.EtcdClusterSpecSuffix
			store, key, err := kopsstore.ResolvePath(ctx, f.Stores, home, spec)
			if err == nil {
				_, err = store.Stat(ctx, key)
			}
			return err
		})
	}

	_ = awsapi.RunConcurrently(reads...)
}
