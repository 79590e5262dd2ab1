package access

import (
	"context"
	"crypto/x509"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/checkup"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/explain"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/home"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

// Planner observes and plans with clients that cannot change anything.
func (p *Provider) Planner(ctx context.Context, cluster desired.Cluster) (reconcile.Planner, error) {
	c, err := p.clients(ctx, cluster)
	if err != nil {
		return reconcile.Planner{}, err
	}
	planner := reconcile.Planner{
		Now: awsapi.Now,
		Observe: func(ctx context.Context, scope actual.Scope) (actual.State, error) {
			return actual.Observe(ctx, c.reader, scope)
		},
		Preflight: func(ctx context.Context, in preflight.Input) (preflight.Findings, error) {
			in.ReadOnly = p.cfg.ReadOnly
			return preflight.Check(ctx, c.reader, in)
		},
		Home: &home.Keeper{
			Account: func(ctx context.Context) (string, error) {
				account, err := p.account(ctx, c.reader.STS, cluster.Name)
				return account.ID, err
			},
			Gone:   func(ctx context.Context, id string) (bool, error) { return actual.Gone(ctx, c.reader, id) },
			Stores: c.stores,
		},
		Status: func(ctx context.Context, cluster desired.Cluster, ids topology.Bindings) (controlplane.Status, error) {
			conn, err := p.connect(ctx, cluster)
			if err != nil {
				return controlplane.Status{}, err
			}
			return conn.watcher(cluster).Observe(ctx, cluster.Topology, ids)
		},
	}
	if planner.Kops, err = p.furnisher(ctx, cluster); err != nil {
		return planner, err
	}
	nodes, err := p.kubernetes(ctx, cluster)
	if nodes != nil {
		planner.Kubernetes = nodes
	}
	return planner, err
}

// Applier changes the cluster for as long as the lease is held.
func (p *Provider) Applier(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease) (*apply.Applier, error) {
	c, err := p.connect(ctx, cluster)
	if err != nil {
		return nil, err
	}
	c.etcd.Guard = c.guard
	config := apply.Config{Clients: c.writer, Cluster: cluster.Name, Commit: commit, Etcd: c.etcd, CheckPause: apply.NeverPaused}
	if c.nodes != nil {
		config.Nodes = c.nodes.Guarded(c.guard, c.deadline)
	}
	furnisher, err := p.furnisher(ctx, cluster)
	if err != nil {
		return nil, err
	}
	config.Keys = furnisher.Keys(cluster)
	c.lease.Store(held)
	return apply.New(config), nil
}

// CanProbeEtcd reports whether there is a client certificate for the cluster's etcd.
func (p *Provider) CanProbeEtcd(ctx context.Context, cluster desired.Cluster) bool {
	prober, _ := p.prober(ctx, cluster, nil) // after an error there is none
	return prober.TLS != nil
}

// connection is a cluster's AWS account, Kubernetes API and etcd.
type connection struct {
	*clients
	nodes *kube.Cluster // nil without access to Kubernetes
	etcd  health.Prober
}

func (p *Provider) connect(ctx context.Context, cluster desired.Cluster) (c connection, err error) {
	if c.clients, err = p.clients(ctx, cluster); err != nil {
		return c, err
	}
	if c.nodes, err = p.kubernetes(ctx, cluster); err != nil {
		return c, err
	}
	c.etcd, err = p.prober(ctx, cluster, c.nodes)
	return c, err
}

// watcher observes the control plane, and can change nothing.
func (c connection) watcher(cluster desired.Cluster) apply.Watcher {
	config := apply.WatchConfig{Clients: c.reader, Cluster: cluster.Name, Etcd: c.etcd, Rolling: cluster.Rolling}
	if c.nodes != nil {
		config.Nodes = c.nodes
	}
	return apply.NewWatcher(config)
}

// Sources are what check, status and explain read. None of them can change anything.
func (p *Provider) Sources(ctx context.Context, cluster desired.Cluster) (checkup.Sources, error) {
	planner, err := p.Planner(ctx, cluster)
	if err != nil {
		return checkup.Sources{}, err
	}
	planner.Preflight = nil // whether a plan could succeed says nothing about health
	c, err := p.connect(ctx, cluster)
	if err != nil {
		return checkup.Sources{}, err
	}
	s := checkup.Sources{
		Plan: planner.Plan, Advise: c.watcher(cluster).Advise, Holder: p.leaseHolder, Now: awsapi.Now,
		Groups: func(ctx context.Context, name string) ([]vitals.Group, error) {
			return vitals.Groups(ctx, c.reader.AutoScaling, name)
		},
		Snapshots: func(ctx context.Context, volumes []string) ([]vitals.Snapshot, error) {
			return vitals.Snapshots(ctx, c.reader.EC2, volumes)
		},
		List: func(ctx context.Context, url string) ([]string, error) {
			store, err := c.stores.Open(ctx, url)
			if err != nil {
				return nil, err
			}
			return store.List(ctx, "")
		},
		Authority: func(ctx context.Context, cluster desired.Cluster) ([]*x509.Certificate, error) {
			store, err := c.stores.Open(ctx, cluster.ConfigBase)
			if err != nil {
				return nil, err
			}
			return kopskeys.Certificates(ctx, store)
		},
		Dial: c.etcd.Dial, Forward: c.etcd.Forward,
	}
	if c.nodes != nil {
		s.Kubernetes = c.nodes
	}
	return s, nil
}

// Facts gathers what status and explain show.
func (p *Provider) Facts(ctx context.Context, cluster desired.Cluster) (explain.Facts, error) {
	sources, err := p.Sources(ctx, cluster)
	if err != nil {
		return explain.Facts{}, err
	}
	return explain.Gather(ctx, sources, cluster)
}
