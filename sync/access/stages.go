package access

import (
	"context"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
)

// Planner returns a planner for the cluster. All of its clients are read-only.
func (p *Provider) Planner(ctx context.Context, cluster desired.Cluster) (planning.Planner, error) {
	conn, err := p.connector.connect(ctx, cluster)
	if err != nil {
		return planning.Planner{}, err
	}

	kops, err := p.newKops(ctx, cluster)
	if err != nil {
		return planning.Planner{}, err
	}

	observer := p.newObserver(conn, cluster)
	planner := planning.Planner{
		Kops:           keyWatcher{Kops: kops.Kops, clients: conn.clients, accounts: p.Accounts},
		Kubeconfig:     p.connector.describeKubeconfig,
		Prefetch:       kops.prefetch,
		Now:            p.cfg.Environment.Now,
		Store:          p.ClusterStore,
		Channel:        p.Channels(),
		Channels:       p.channels,
		Backups:        p.loadBackups,
		Cache:          p.cacheOf(cluster.Name),
		OpenUpgradeAPI: func(ctx context.Context) (planning.UpgradeAPI, error) { return p.OpenUpgradeAPI(ctx, cluster) },
		Observe: func(ctx context.Context, scope discovery.Scope) (actual.State, error) {
			scope.Cache = p.cacheOf(cluster.Name)
			scope.Balancers = conn.balancers
			return discovery.Observe(ctx, conn.reader, scope)
		},
		StoredImage: func(ctx context.Context, cluster desired.Cluster, group string) (string, bool, error) {
			return bootfiles.StoredImage(ctx, conn.stores, cluster, group)
		},
		Preflight: func(ctx context.Context, in preflight.Input) (preflight.Findings, error) {
			in.ReadOnly = p.cfg.ReadOnly
			return preflight.Check(ctx, conn.reader, in)
		},
		Identity: &identity.Checker{
			Account: func(ctx context.Context) (string, error) {
				account, err := p.lookupAccount(ctx, conn.reader.STS, cluster.Name)
				return account.ID, err
			},
			IsAccountAssumed: p.isAccountAssumed(cluster.Name),
			IsResourceGone: func(ctx context.Context, id string) (bool, error) {
				return discovery.IsResourceGone(ctx, conn.reader, id)
			},
			Stores: conn.stores,
			Store:  p.ClusterStore,
		},
		ControlPlane: func(ctx context.Context, cluster desired.Cluster, ids topology.Bindings, nodes actual.Nodes) (health.ControlPlane, error) {
			informed := observer
			informed.Nodes = nodes

			seen, err := informed.ReadControlPlane(ctx, cluster.Topology, ids)
			if err != nil {
				return health.ControlPlane{}, err
			}
			return health.AssessControlPlane(*seen, cluster.Rolling), nil
		},
		OpenBackups: func(ctx context.Context, url string) (etcdbackup.Store, error) {
			return etcdbackup.Open(ctx, conn.stores, url)
		},
		KeyARN: func(ctx context.Context, alias string) (string, error) {
			return discovery.ResolveKeyAlias(ctx, conn.reader, alias)
		},
		Observer:     observer,
		CanProbeEtcd: conn.prober.TLS != nil || p.cfg.Environment.Etcd != nil,
	}
	if conn.api != nil { // a nil pointer would make the interface non-nil
		planner.Kubernetes = conn.api
	}
	return planner, nil
}

// SurveyClaims reads the state stores to find which of a cluster's claims are new, and which other clusters already have them.
func (p *Provider) SurveyClaims(ctx context.Context, cluster desired.Cluster) (identity.Survey, error) {
	planner, err := p.Planner(ctx, cluster)
	if err != nil {
		return identity.Survey{}, err
	}
	return planner.Identity.SurveyClaims(ctx, cluster)
}

// OpenUpgradeAPI connects to the Kubernetes API that the cluster's manifests name. Never call it with the manifests of a pull
// request, which could name any address.
func (p *Provider) OpenUpgradeAPI(ctx context.Context, cluster desired.Cluster) (planning.UpgradeAPI, error) {
	conn, err := p.connector.connect(ctx, cluster)
	if err != nil {
		return nil, err
	}

	if conn.ports == nil {
		return nil, planning.ErrNoKubernetes
	}
	return conn.ports, nil
}

// Applier returns an applier for the cluster. Its clients can make changes only while this process has the given lease, the lock
// on the cluster.
func (p *Provider) Applier(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease) (reconcile.Applier, error) {
	cfg, err := p.newApplyConfig(ctx, cluster, commit, held)
	if err != nil {
		return nil, err
	}
	return apply.New(cfg), nil
}

// newApplyConfig opens the clients that change AWS, etcd and Kubernetes, and puts each of them behind the lease.
func (p *Provider) newApplyConfig(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease) (apply.Config, error) {
	conn, err := p.connector.connect(ctx, cluster)
	if err != nil {
		return apply.Config{}, err
	}
	kops, err := p.newKops(ctx, cluster)
	if err != nil {
		return apply.Config{}, err
	}

	writer, err := p.newWriteClients(ctx, conn.clients, cluster, commit)
	if err != nil {
		return apply.Config{}, err
	}

	conn.prober.Guard = conn.requireLease
	etcd := p.etcdClient(conn)

	var kubernetes apply.Kubernetes
	if conn.api != nil {
		kubernetes = conn.api.WithGuard(conn.requireLease, conn.leaseDeadline)
	}

	conn.lease.Store(held)
	return apply.Config{
		Clients:       writer,
		Cluster:       cluster.Name,
		Commit:        commit,
		Etcd:          etcd,
		FinishRestore: etcd.FinishRestore,
		Kubernetes:    kubernetes,
		Keys:          kops.Keys(cluster),
		RotateKeys:    p.newKeyWriter(conn.clients, cluster, commit),
		Now:           p.cfg.Environment.Now,
		CheckPause:    func(ctx context.Context) error { return p.checkPause(ctx, cluster) },
	}, nil
}

// checkPause returns a [condition.WaitError] if the cluster is paused, or if its pause state cannot be read.
func (a *Accounts) checkPause(ctx context.Context, cluster desired.Cluster) error {
	pause, err := a.readPause(ctx, cluster)
	if format.IsDamaged(err) { // it may hold a pause, and a pause stops no repair
		return condition.WaitIdle(condition.Of(condition.Paused, "why", err, "cluster", cluster.Name))
	}
	if err != nil {
		return condition.WaitIdle(condition.Of(condition.StateUnreadable, "why", awscall.Explain(err)))
	}
	if pause != nil {
		return condition.WaitIdle(condition.Of(condition.Paused, "why", pause, "cluster", cluster.Name))
	}
	return nil
}

// readPause returns the cluster's pause, or nil if it is not paused.
func (a *Accounts) readPause(ctx context.Context, cluster desired.Cluster) (*state.Pause, error) {
	store, err := a.ClusterStore(ctx, cluster)
	if err != nil {
		return nil, err
	}

	pauses, err := store.ReadPauses(ctx)
	if err != nil {
		return nil, err
	}

	// No reconcile may follow, as when quorate apply stops here. If the copy fails, the pause holds all the same.
	_ = records.CopyPause(ctx, store, pauses)
	return pauses.Current(), nil
}

func (p *Provider) etcdClient(conn connection) Etcd {
	if replaced := p.cfg.Environment.Etcd; replaced != nil {
		return replaced
	}
	return conn.prober
}

func (p *Provider) newObserver(conn connection, cluster desired.Cluster) actual.Observer {
	observer := actual.Observer{
		Cluster: cluster.Name,
		AWS:     discovery.AWSReader{Clients: conn.reader, Cluster: cluster.Name},
		Etcd:    p.etcdClient(conn),
		Now:     p.cfg.Environment.Now,
	}
	if conn.api != nil { // a nil pointer would make the interface non-nil
		observer.Kubernetes = conn.api
	}
	return observer
}
