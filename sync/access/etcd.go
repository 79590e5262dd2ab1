package access

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"time"

	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/kube"
)

// forwardTimeout bounds each request that goes through an API server and a kubelet, from wherever kubectl works.
const forwardTimeout = 5 * time.Second

// prober probes the etcd members of a cluster: through the Kubernetes API if there is access to it, else directly.
func (p *Provider) prober(ctx context.Context, cluster desired.Cluster, nodes *kube.Cluster) (etcdclient.Prober, error) {
	dial, err := p.newInstanceDialer(cluster.Name)
	prober := etcdclient.Prober{Dial: blockingDialer(dial), Pause: p.cfg.Environment.ProbeInterval, Timeout: p.cfg.Environment.ProbeTimeout}
	if err != nil || !p.cfg.UseKeys {
		return prober, err
	}
	if prober.TLS, err = p.etcdTLS(ctx, cluster); errors.Is(err, fs.ErrNotExist) {
		return prober, nil // no authority is made yet, and so no member
	} else if err != nil {
		return prober, p.keyError(err)
	}
	if nodes != nil {
		ports := kube.Ports{Cluster: *nodes, Config: func(ctx context.Context) (*rest.Config, error) { return p.streamConfig(ctx, cluster) }}
		prober.Forward = ports.Dial
		prober.Timeout = forwardTimeout
	}
	return prober, nil
}

// etcdTLS has a certificate for every etcd cluster; Cilium's has an authority of its own.
func (p *Provider) etcdTLS(ctx context.Context, cluster desired.Cluster) (*tls.Config, error) {
	return cached(ctx, p, "etcd/"+cluster.ConfigBase+"/"+cluster.Name, func() (*tls.Config, error) {
		purposes := []kopskeys.Purpose{kopskeys.Etcd("main")}
		if cluster.HasEtcd("cilium") {
			purposes = append(purposes, kopskeys.Etcd("cilium"))
		}
		var authorities []kopskeys.Authority
		for _, purpose := range purposes {
			a, err := p.openCA(ctx, cluster, purpose)
			if err != nil {
				return nil, err
			}
			authorities = append(authorities, a)
		}
		return kopskeys.TLS(time.Now, authorities...), nil
	})
}

// openCA reads a CA with its private key.
func (p *Provider) openCA(ctx context.Context, cluster desired.Cluster, purpose kopskeys.Purpose) (kopskeys.Authority, error) {
	c, err := p.clients(ctx, cluster)
	if err != nil {
		return kopskeys.Authority{}, err
	}
	stores := kopsstore.Mounts{Stores: c.stores, Base: cluster.ConfigBase, Elsewhere: cluster.Elsewhere()}
	store, err := stores.Open(ctx, cluster.ConfigBase)
	if err != nil {
		return kopskeys.Authority{}, err
	}
	return kopskeys.Open(ctx, store, "", purpose)
}
