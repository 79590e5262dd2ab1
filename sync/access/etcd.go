package access

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/kubeclient"
)

// forwardTimeout limits each etcd request that is port-forwarded through an API server and a kubelet. It allows for the latency
// from any host where kubectl works.
const forwardTimeout = 5 * time.Second

// newEtcdProber returns a prober for the cluster's etcd members. It connects through the Kubernetes API if ports is not nil, and
// directly otherwise. Its TLS field is nil if the CA keys are not available.
func (c *connector) newEtcdProber(ctx context.Context, cluster desired.Cluster, ports *kubeclient.PortForwarder) (etcdclient.Prober, error) {
	dial, err := c.newInstanceDialer(cluster.Name)
	if err != nil {
		return etcdclient.Prober{}, err
	}

	prober := etcdclient.Prober{
		Dial:          blockingDialer(dial),
		ProbeInterval: c.cfg.Environment.ProbeInterval,
		Timeout:       c.cfg.Environment.ProbeTimeout,
	}
	if !c.cfg.UseKeys {
		return prober, nil
	}

	prober.TLS, err = c.etcdTLS(ctx, cluster)
	if errors.Is(err, fs.ErrNotExist) {
		return prober, nil // the CA does not exist yet, so there are no members
	}
	if err != nil {
		if err := c.keyError(err); err != nil {
			return etcdclient.Prober{}, err
		}
		return prober, nil // the keys are optional, and the role may not read them
	}

	if ports != nil {
		prober.Forward = ports.Dial
		prober.Timeout = forwardTimeout
	}
	return prober, nil
}

// etcdTLS returns a TLS configuration with client certificates for all of the cluster's etcd clusters. Cilium's etcd has its own
// CA.
func (c *connector) etcdTLS(ctx context.Context, cluster desired.Cluster) (*tls.Config, error) {
	return readThroughCache(ctx, c.accounts, etcdCacheKey(cluster), func() (*tls.Config, error) {
		purposes := []kopskeys.Purpose{kopskeys.Etcd("main")}
		if cluster.HasEtcd("cilium") {
			purposes = append(purposes, kopskeys.Etcd("cilium"))
		}

		var authorities []kopskeys.Authority
		for _, purpose := range purposes {
			authority, err := c.openCA(ctx, cluster, purpose)
			if err != nil {
				return nil, err
			}
			authorities = append(authorities, authority)
		}
		return kopskeys.ClientTLSConfig(time.Now, authorities...), nil
	})
}

func etcdCacheKey(cluster desired.Cluster) string {
	return "etcd/" + cluster.ConfigBase + "/" + cluster.Name
}

// openCA reads a CA with its private key.
func (c *connector) openCA(ctx context.Context, cluster desired.Cluster, purpose kopskeys.Purpose) (kopskeys.Authority, error) {
	opened, err := c.accounts.clusterClients(ctx, cluster)
	if err != nil {
		return kopskeys.Authority{}, err
	}

	stores := kopsstore.Mounts{Stores: opened.stores, Base: cluster.ConfigBase, CustomStores: cluster.CustomStores()}
	store, err := stores.Open(ctx, cluster.ConfigBase)
	if err != nil {
		return kopskeys.Authority{}, err
	}
	return kopskeys.Open(ctx, store, "", purpose)
}
