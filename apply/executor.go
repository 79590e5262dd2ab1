package apply

import (
	"cmp"
	"context"
	"log/slog"
	"sync"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// An executor holds the clients of one reconcile. The operations never see it.
type executor struct {
	cfg       Config
	in        Input
	reader    actual.Reader
	resources *resource.Client
	remover   *node.Remover
	recorder  *recorder
	status    *statusRecorder

	gate       *quorum.Gate
	workerGate *availability.Gate
	// gateNodes are the nodes as the worker gate has last listed them.
	gateNodes actual.Nodes
	// protected has the references of the groups whose instances this reconcile has protected from scale-in.
	protected sync.Map

	// refusals has Auto Scaling's answer for each group whose launch template it has checked. It is empty for an accepted one.
	refusals map[topology.Ref]string
	// updated has the references of the resources whose fields this reconcile has written.
	updated sync.Map

	// write and calls are the ways out to AWS that tests of the control plane replace.
	write func(context.Context, action.Action) error
	calls node.Calls
}

func newExecutor(cfg Config, reader actual.Reader, in Input) *executor {
	in.Log = cmp.Or(in.Log, slog.New(slog.DiscardHandler))
	in.Rollout = cmp.Or(in.Rollout, rollout.Untracked(condition.Condition{}))
	in.Restarts = in.Stopped || in.Restore.InProgress()
	in.RestoredAt = in.Restore.Started
	if in.Restore.InProgress() {
		in.RestoreStep = restore.Ref(cfg.Cluster)
	}

	if in.Progress == nil {
		in.Progress = func(Outcome) {}
	}
	if in.AnnounceDrains == nil {
		in.AnnounceDrains = func(context.Context, []string) {}
	}

	e := &executor{
		cfg:      cfg,
		in:       in,
		reader:   reader,
		recorder: &recorder{state: in.Rollout, save: in.SaveRollout, announceDrains: in.AnnounceDrains},
		status:   &statusRecorder{statuses: in.Statuses, backstops: in.Backstops, save: in.SaveBackstops},
	}

	e.resources = resource.New(resource.Config{
		Clients:     cfg.Clients,
		Cluster:     cfg.Cluster,
		Commit:      cfg.Commit,
		Now:         cfg.Now,
		Keys:        cfg.Keys,
		Plan:        in.Plan,
		Bindings:    in.Bindings,
		Created:     in.Created,
		SaveCreated: in.SaveCreated,
	})

	e.gateNodes = in.Kubernetes.Nodes
	e.workerGate = &availability.Gate{Observe: e.observeWorkers, Owed: in.Limits.Owed, CheckPause: cfg.CheckPause}
	e.remover = node.NewRemover(node.Config{
		Clients:    cfg.Clients,
		Resources:  e.resources,
		Kubernetes: cfg.Kubernetes,
		Reader:     reader,
		Gate:       e.workerGate,
		Now:        cfg.Now,
		Log:        in.Log,
		OnMark:     e.status.rememberMark,
		OnCordon:   e.status.rememberCordon,
	}, in.Cluster)

	e.gate = &quorum.Gate{
		Observe:    func(ctx context.Context) (health.ControlPlane, error) { return e.observe(ctx, in.Expected()) },
		CheckPause: cfg.CheckPause,
		Initial:    in.Health,
	}

	e.write = e.changeResource
	e.calls = e.remover.Calls()
	return e
}

// observe reads the control plane afresh, and expects the groups and members of want.
func (e *executor) observe(ctx context.Context, want topology.Topology) (health.ControlPlane, error) {
	observer := actual.Observer{
		Cluster:    e.cfg.Cluster,
		AWS:        e.reader,
		Etcd:       e.cfg.Etcd,
		Kubernetes: e.cfg.Kubernetes,
		Nodes:      e.in.Kubernetes.Nodes,
		Now:        e.cfg.Now,
	}

	seen, err := observer.ReadControlPlane(ctx, want, e.resources.IDs())
	if err != nil {
		return health.ControlPlane{}, err
	}
	return health.AssessControlPlane(*seen, e.in.Rolling), nil
}

// controlPlane returns the remover of control-plane nodes. broken are the groups whose node a repair takes out.
func (e *executor) controlPlane(ctx context.Context, in input.Cluster, broken []topology.Ref) node.ControlPlane {
	return node.ControlPlane{
		Input:  in,
		Broken: broken,
		MayReplaceReadOnly: func(current health.ControlPlane) condition.Condition {
			return etcd.MayReplaceReadOnly(e.etcdInput(ctx, current))
		},
		Gate:       e.gate,
		Rollout:    e.recorder,
		Reader:     e.reader,
		Calls:      e.calls,
		Leadership: e.cfg.Etcd,
		Do:         func(ctx context.Context, all ...action.Action) error { return e.doAll(ctx, all, &Outcome{}) },
		Now:        e.cfg.Now,
		Log:        e.in.Log,
	}
}

func (e *executor) newRunner() runner {
	return runner{Changed: e.gate.MarkChanged, Progress: e.in.Progress, Now: e.cfg.Now}
}

// detach returns a context for calls that must finish even if the service is stopping.
func detach(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
}
