package main

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"time"

	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
)

// forwardPatience bounds each question that goes through an API server and a kubelet, from wherever kubectl works.
const forwardPatience = 5 * time.Second

// members asks the etcd members of a cluster, and changes nothing. Who may open the key of their authority and
// has access to Kubernetes asks through that; who has not needs a way to the instances.
func (r *reach) members(ctx context.Context, cluster desired.Cluster, nodes *kube.Cluster) (health.Prober, error) {
	dial, err := r.dialer()
	p := health.Prober{Dial: dial}
	if err != nil || !r.keys {
		return p, err
	}
	if p.TLS, err = r.etcdTLS(ctx, cluster); errors.Is(err, fs.ErrNotExist) {
		return p, nil // no authority is made yet, and so no member
	} else if err != nil {
		return p, r.noKeys(err)
	}
	if nodes != nil {
		ports := kube.Ports{Cluster: *nodes, Config: func(ctx context.Context) (*rest.Config, error) { return r.streams(ctx, cluster) }}
		p.Forward, p.Timeout = ports.Dial, forwardPatience
	}
	return p, nil
}

// etcdTLS has a certificate for every etcd cluster; Cilium's has an authority of its own.
func (r *reach) etcdTLS(ctx context.Context, cluster desired.Cluster) (*tls.Config, error) {
	return remember(r, "etcd/"+cluster.Name, func() (*tls.Config, error) {
		purposes := []kopskeys.Purpose{kopskeys.Etcd("main")}
		if cluster.HasEtcd("cilium") {
			purposes = append(purposes, kopskeys.Etcd("cilium"))
		}
		var authorities []kopskeys.Authority
		for _, purpose := range purposes {
			a, err := r.signer(ctx, cluster, purpose)
			if err != nil {
				return nil, err
			}
			authorities = append(authorities, a)
		}
		return kopskeys.TLS(time.Now, authorities...), nil
	})
}

// signer reads an authority with its private key, which only a person allows.
func (r *reach) signer(ctx context.Context, cluster desired.Cluster, purpose kopskeys.Purpose) (kopskeys.Authority, error) {
	stores := kopsstore.Mounts{Stores: r.buckets(cluster), Base: cluster.ConfigBase, Elsewhere: cluster.Elsewhere()}
	store, err := stores.Open(ctx, cluster.ConfigBase)
	if err != nil {
		return kopskeys.Authority{}, err
	}
	return kopskeys.Open(ctx, store, "", purpose)
}

// kept is something that was read from a state store.
type kept struct {
	value any
	until time.Time
}

// rereadAfter is how long it is used before it is read again: less than the roll between two steps of a key rotation.
const rereadAfter = 5 * time.Minute

// remember gives what is known under the name, or reads it.
func remember[T any](r *reach, name string, read func() (T, error)) (T, error) {
	if known, ok := r.kept.Load(name); ok && time.Now().Before(known.(kept).until) {
		return known.(kept).value.(T), nil
	}
	fresh, err := read()
	if err == nil {
		r.kept.Store(name, kept{fresh, time.Now().Add(rereadAfter)})
	}
	return fresh, err
}
