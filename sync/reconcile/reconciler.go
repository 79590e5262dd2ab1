package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/restoring"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
)

// A Backend connects to clusters. access.Provider implements it.
type Backend interface {
	// Planner returns a planner for the cluster.
	Planner(ctx context.Context, c desired.Cluster) (planning.Planner, error)
	// Applier returns an applier that works for as long as this process holds the lease.
	Applier(ctx context.Context, c desired.Cluster, commit string, held *lease.Lease) (Applier, error)
	// ClusterStore opens the cluster's folder of Quorate's state.
	ClusterStore(ctx context.Context, c desired.Cluster) (*state.Store, error)
	// EvaluateChecks queries CloudWatch and Prometheus, and returns one result for each check, in the same order.
	EvaluateChecks(ctx context.Context, c desired.Cluster, checks []rules.Check) []actual.CheckResult
	// Events returns a function that finds out who changed the cluster's resources.
	Events(ctx context.Context, c desired.Cluster) (drift.Events, error)
}

// Applier changes a cluster. [apply.Applier] implements it.
type Applier interface {
	Run(ctx context.Context, in apply.Input) apply.Report
	CleanUp(ctx context.Context, in apply.Input) error
	MarkApplied(ctx context.Context, ids []string) error
}

// Config configures a [Reconciler]. Backend, OnPlan, OnStep, Log and Now are required.
type Config struct {
	Backend Backend
	// PlanOnly is for a service that never changes anything. CacheDir is where it keeps its drift history.
	PlanOnly bool
	CacheDir string
	// OnPlan is called with each plan before it is applied. OnStep is called with each step's outcome, from several goroutines.
	OnPlan func(planning.Planned)
	OnStep func(cluster string, o apply.Outcome)
	Log    *slog.Logger
	// Now returns the current time.
	Now func() time.Time
}

// A Reconciler moves clusters toward their manifests. It holds only caches, and is safe for concurrent use.
type Reconciler struct {
	cfg    Config
	health *healthCache
	etcd   *restoring.Watcher
	halts  haltLog
	// checked has the [planChecks] of each plan in progress, by configBase.
	checked sync.Map
}

// New returns a Reconciler, or an error if cfg lacks a required field. Only sync.New calls it.
func New(cfg Config) (*Reconciler, error) {
	hasCallbacks := cfg.OnPlan != nil && cfg.OnStep != nil && cfg.Now != nil
	if cfg.Backend == nil || cfg.Log == nil || !hasCallbacks {
		return nil, errors.New("reconcile.Config needs Backend, OnPlan, OnStep, Log and Now")
	}

	return &Reconciler{
		cfg:    cfg,
		health: &healthCache{facts: map[healthKey]healthFacts{}},
		etcd:   &restoring.Watcher{Store: cfg.Backend.ClusterStore, Log: cfg.Log},
	}, nil
}

// A Request asks for one reconcile.
type Request struct {
	Cluster desired.Cluster
	Commit  string
	Source  Source
	// Lease is the lock that lets only one process change the cluster. If it is nil, nothing is changed.
	Lease *lease.Lease
	// Skip, if set, is the reason why the cluster cannot be planned, and becomes [Result.Err]. Cluster then needs only a name, a
	// region and a configBase, and the settings of the last manifests that were allowed to proceed are used.
	Skip error
	// Hold, if set, is why the cluster stays at these manifests, although the commit has others. Only more workers are applied.
	Hold condition.Condition
	// Unapplied, if set, is the result for manifests that would move the cluster, and may not. The status then reports their plan.
	Unapplied *Result
	// EtcdCompacted is how many bytes each etcd cluster used after its last compaction. It is only a cache, and may be nil.
	EtcdCompacted map[string]int64
}

// reconcileRun holds the request and the clients of one reconcile.
type reconcileRun struct {
	Request
	cfg     Config
	planner planning.Planner
	tracker *drift.Tracker
	// applier is nil unless the reconcile may write.
	applier Applier
	// head has the manifests of the commit. Cluster differs from it if part has a kind, and override is then what that part runs under.
	head     desired.Cluster
	part     edits.Part
	override edits.Override
	// admitted is the record as it was read, before it was compared with the settings.
	admitted edits.Record
	// inspects is set for quorate check and quorate status, which stop before the operations.
	inspects bool
}

// mayWrite reports whether this process may change the cluster at all.
func (run reconcileRun) mayWrite() bool { return run.Lease != nil && !run.cfg.PlanOnly }

// confirmCommit returns an error unless the commit is known to be the newest.
func (run reconcileRun) confirmCommit(ctx context.Context) error {
	return run.Source.ConfirmCommit(ctx, run.Commit)
}

// Run is one reconcile: it plans, decides the mode, observes the cluster, assesses its health, runs the operations, and builds the
// status. Without a plan, it still observes and repairs the cluster.
func (r *Reconciler) Run(ctx context.Context, req Request) Result {
	var requests awsapi.Requests
	ctx = awsapi.WithRequests(ctx, &requests)

	checks := r.takeChecks(req)
	run, result := r.plan(ctx, req, checks)

	run.authorize(ctx, &result)
	r.cfg.Log.Debug("decision", "cluster", req.Cluster.Name, "mode", result.Mode, "reason", result.Blocker.String())

	// A repair has no plan that announces it, and must be in the audit log even if the process is killed.
	if !result.hasStartRecord() {
		ctx = awsapi.WithRequests(ctx, &awsapi.Requests{BeforeEach: run.recordUnplannedStart(ctx)})
	}

	run, in, readErr := r.prepareOperations(ctx, run, req, &result)
	result.Planned.Nodes = actual.Nodes{} // the result is kept for each cluster of a fleet

	// If AWS cannot be read, the health stays what it last was.
	facts := r.health.get(req.Cluster)
	if readErr == nil {
		result, facts = run.operate(ctx, in, result, facts)
		r.halts.record(r.cfg.Log, req.Cluster.Name, result.Report)
		r.watchEtcd(ctx, run, req.Cluster, &result)
	}
	result.Health = facts.report

	if req.Unapplied != nil {
		result = req.Unapplied.withClusterOf(result)
	}
	result.Status = status.Build(result.StatusInput())
	result.Status.Name = req.Cluster.Name

	r.rememberHealth(req.Cluster, result, facts)
	if req.Unapplied == nil {
		r.keepChecks(req, result, checks)
		r.recordOutcome(ctx, run, result.withoutRest())
		run.finishEdits(ctx, &result)
	}

	result.Requests, result.RequestCount = requests.All()
	return result
}

// prepareOperations returns the input of the operations. Without a plan, that and the returned run are for the last accepted
// manifests. It fails only if AWS cannot be read.
func (r *Reconciler) prepareOperations(
	ctx context.Context, run reconcileRun, req Request, result *Result,
) (reconcileRun, apply.Input, error) {
	if !result.hasPlan() {
		return r.prepareWithoutPlan(ctx, req, result)
	}
	return run, run.newInput(*result), nil
}

// operate observes the cluster, assesses its health, and runs the operations. It returns the result with their report, and the
// facts that follow last.
func (run reconcileRun) operate(ctx context.Context, in apply.Input, result Result, last healthFacts) (Result, healthFacts) {
	in, facts := run.observe(ctx, in, last)

	// Some state of a newer release shows only in the observation.
	if reason := findNewerState(in); reason.IsSet() {
		run.fail(&result, condition.Fail(reason))
		in.Mode = result.Mode
	}

	// An observation that was interrupted says nothing about the cluster.
	if ctx.Err() == nil {
		if assessed, ok := facts.assess(in, result, run.planner.CanProbeEtcd); ok {
			facts = assessed
			run.saveFailedJoins(ctx, in.Mode, facts)
		}
	}

	result.nodes = in.Kubernetes.Nodes
	result.damaged = listDamagedState(in)
	result.Watch = in.Watch

	writer := &watchWriter{run: run, in: in, facts: facts.watch}
	in.AnnounceDrains = writer.announceDrains
	result.Report = run.runOperations(awsapi.WithRequests(ctx, &awsapi.Requests{BeforeEach: func() { writer.announceWrite(ctx) }}), in)
	run.copyRolloutTime(ctx, result.Report)

	facts.watch = writer.finish(ctx, result.Report, result.withoutRest().StatusInput().IsSuccess() || result.hasProvedPart())
	return result, facts
}

// authorize sets the result's mode, and writes the records that must exist before anything is changed.
func (run reconcileRun) authorize(ctx context.Context, result *Result) {
	// The restore comes first, because a backup that fails its verification refuses the plan.
	if run.mayWrite() && result.Err == nil {
		result.Err = run.queueRestore(ctx, result)
	}

	result.Mode, result.Blocker = decideMode(*result, run.mayWrite())
	if result.Err != nil || result.Mode == input.ModePlanOnly {
		return
	}

	// The plan must not run without its records.
	if err := run.saveRecords(ctx, result); err != nil {
		run.fail(result, err)
	}
}

// fail records an error that arises after the mode was decided, and decides again, which can only allow less.
func (run reconcileRun) fail(result *Result, err error) {
	result.Err = err
	result.Mode, result.Blocker = decideMode(*result, run.mayWrite())
}

// CleanUp resumes the launches that earlier reconciles have suspended, and removes their taints. It needs the lease.
func (r *Reconciler) CleanUp(ctx context.Context, req Request) error {
	read, err := r.readWithoutPlan(ctx, req)
	if err != nil {
		return err
	}
	if err := read.allowChanges(ctx, input.ModeFinishInFlight); err != nil {
		return err
	}

	if read.input.Mode == input.ModePlanOnly {
		return nil // parts of the cluster are gone
	}
	if reason := read.input.Facts.NewerTag; reason.IsSet() {
		return condition.Fail(reason)
	}

	forgetErr := read.run.planner.Store.ForgetScaleDown(ctx, read.run.Cluster)
	return errors.Join(forgetErr, read.run.applier.CleanUp(ctx, read.input))
}
