package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// A Backend connects to clusters. access.Provider implements it.
type Backend interface {
	// Planner returns a planner for the cluster. Applier returns an applier that works for as long as this process has l, the
	// lock on the cluster.
	Planner(ctx context.Context, c desired.Cluster) (Planner, error)
	Applier(ctx context.Context, c desired.Cluster, commit string, l *lease.Lease) (Applier, error)
	// ClusterStore opens the cluster's folder of Quorate's state.
	ClusterStore(ctx context.Context, c desired.Cluster) (*state.Store, error)
	// EvaluateChecks queries CloudWatch and Prometheus, and returns one result for each check, in the same order.
	EvaluateChecks(ctx context.Context, c desired.Cluster, checks []rules.Check) []rollout.CheckResult
	// Events returns a function that finds out who changed the cluster's resources.
	Events(ctx context.Context, c desired.Cluster) (drift.Events, error)
}

// Applier changes a cluster. [apply.Applier] implements it.
type Applier interface {
	Run(ctx context.Context, in apply.Input) apply.Report
	GiveBack(ctx context.Context, in apply.Input) error
	MarkApplied(ctx context.Context, ids []string) error
}

// Config configures a [Reconciler]. Backend, OnPlan, OnStep, Log and Now are required.
type Config struct {
	Backend Backend
	// PlanOnly is for a service that never changes anything. CacheDir is where it keeps its drift history.
	PlanOnly bool
	CacheDir string
	// OnPlan is called with each plan before it is applied. OnStep is called with each step's outcome, from several goroutines.
	OnPlan func(Planned)
	OnStep func(cluster string, o apply.Outcome)
	Log    *slog.Logger
	// Now returns the current time.
	Now func() time.Time
}

// A Reconciler moves clusters toward their manifests. It holds only caches, and is safe for concurrent use.
type Reconciler struct {
	cfg Config
	// exported has the revision of kops's cached output that was last copied to the state store, by configBase.
	exported sync.Map
	// quorumSeen has the time at which etcd was last seen with quorum, by configBase.
	quorumSeen sync.Map
	// checked has the [planChecks] of each plan in progress, by configBase.
	checked sync.Map
	health  *healthCache
	halts   haltLog
}

// New returns a Reconciler, or an error if cfg lacks a required field. Only sync.New calls it.
func New(cfg Config) (*Reconciler, error) {
	hasCallbacks := cfg.OnPlan != nil && cfg.OnStep != nil && cfg.Now != nil
	if cfg.Backend == nil || cfg.Log == nil || !hasCallbacks {
		return nil, errors.New("reconcile.Config needs Backend, OnPlan, OnStep, Log and Now")
	}
	return &Reconciler{cfg: cfg, health: &healthCache{facts: map[healthKey]healthFacts{}}}, nil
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
	// Unapplied, if set, is the result for manifests that would move the cluster, and may not. The status then reports their plan.
	Unapplied *Result
	// EtcdCompacted is how many bytes each etcd cluster used after its last compaction. It is only a cache, and may be nil.
	EtcdCompacted map[string]int64

	checked *planChecks
}

// Run is one reconcile: it plans, decides the mode, observes the cluster, judges its health, runs the operations, and builds the
// status. Without a plan, it still observes and repairs the cluster.
func (r *Reconciler) Run(ctx context.Context, req Request) Result {
	req.checked = r.takeChecks(req)
	run, result := r.plan(ctx, req)
	run.authorize(ctx, &result)
	r.cfg.Log.Debug("decision", "cluster", req.Cluster.Name, "mode", result.Mode, "reason", result.Hold.String())

	var in apply.Input
	if result.hasPlan() {
		in = run.newInput(result)
	} else {
		run, in = r.prepareWithoutPlan(ctx, req, &result)
	}

	facts := r.health.get(req.Cluster)
	if in.Mode != "" { // AWS has been read
		in = run.observe(ctx, in, facts.namespaces)
		if reason := findNewerState(in); reason.IsSet() {
			result.Err = condition.Fail(reason)
			result.Mode, result.Hold = input.ModePlanOnly, reason
			in.Mode = result.Mode
		}

		if ctx.Err() == nil {
			facts, _ = run.planner.assessHealth(in, result, facts)
		}
		result.Report = run.runOperations(ctx, in)
		r.halts.record(r.cfg.Log, req.Cluster.Name, result.Report.Halts())
	}
	result.Health = facts.report
	r.watchEtcd(ctx, req, &result)

	if other := req.Unapplied; other != nil {
		result = other.withClusterOf(result)
	}
	result.Status = status.Build(result.StatusInput())
	result.Status.Name = req.Cluster.Name
	r.remember(ctx, req, run, result, facts)
	return result
}

// GiveBack resumes the launches that earlier reconciles have suspended, and removes their taints. It needs the lease.
func (r *Reconciler) GiveBack(ctx context.Context, req Request) error {
	run, in, err := r.readWithoutPlan(ctx, req, &Result{Mode: input.ModeFinishInFlight})
	if err != nil || in.Mode != input.ModeFinishInFlight {
		return err
	}
	if reason := in.Facts.NewerTag; reason.IsSet() {
		return condition.Fail(reason)
	}
	return run.applier.GiveBack(ctx, in)
}

// findNewerState returns a condition if the observation has met a tag or a rollout record of a newer release.
func findNewerState(in apply.Input) condition.Condition {
	if failure := in.Rollout.StoreFailure; failure.Code == condition.StateTooNew {
		return failure
	}
	return in.Facts.NewerTag
}

// remember keeps what later reconciles and probes need to know of this one.
func (r *Reconciler) remember(ctx context.Context, req Request, run reconcileRun, result Result, facts healthFacts) {
	if result.Status.Applied {
		facts.settings.Intent.Changing = false
	}
	r.health.put(req.Cluster, facts)
	if run.Unapplied != nil {
		return
	}

	if result.Mode == input.ModeApply {
		r.exportRendering(ctx, run)
	}
	run.recordDriftEnd(ctx, result)
	r.keepChecks(req, result)
	if err := run.endOverride(ctx, result); err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("cannot record that the override of the rules has ended", "cluster", req.Cluster.Name, "error", err)
	}
}

// authorize sets the result's mode, and writes the records that must exist before anything is changed.
func (w reconcileRun) authorize(ctx context.Context, result *Result) {
	writable := w.Lease != nil && !w.cfg.PlanOnly
	if writable && result.Err == nil {
		result.Err = w.decideRestore(ctx, result)
	}

	result.Mode, result.Hold = decideMode(*result, writable)
	if result.Err != nil || result.Mode == input.ModePlanOnly {
		return
	}

	if result.Err = w.saveRecords(ctx, *result); result.Err != nil {
		result.Mode, result.Hold = decideMode(*result, writable) // the plan must not run without its records
	}
}

// reconcileRun holds the request and the clients of one reconcile.
type reconcileRun struct {
	Request
	cfg     Config
	planner Planner
	// applier is nil without a lease.
	applier Applier
	tracker *drift.Tracker
	// inspects is set for quorate check and quorate status, which stop before the operations.
	inspects bool
}

// plan compares the manifests with AWS, and checks whether the plan has its confirmations and the rules allow it. A
// panic becomes the result's error.
func (r *Reconciler) plan(ctx context.Context, req Request) (run reconcileRun, result Result) {
	defer condition.Recover(&result.Err)
	run = reconcileRun{Request: req, cfg: r.cfg}
	if req.Skip != nil {
		return run, Result{Err: req.Skip}
	}
	if r.cfg.PlanOnly {
		req.Cluster.Policy.Drift = desired.DriftPolicy(desired.ReportDrift)
	}

	if run, result.Err = r.connect(ctx, req); result.Err != nil {
		return run, result
	}
	if result.Planned, result.Err = run.planWithImageUpdates(ctx); result.Err != nil {
		return run, result
	}
	r.cfg.OnPlan(result.Planned)

	if run.applier == nil {
		result.Decision = planOnlyDecision(result.Planned)
		return run, result
	}
	result.Decision = requireConfirmation(req.Source, result.Planned)
	if result.Decision == nil {
		result.Err = run.enforceRules(ctx, &result)
	}
	return run, result
}

// connect creates the planner and the drift tracker for a request, and the applier if the request may write.
func (r *Reconciler) connect(ctx context.Context, req Request) (run reconcileRun, err error) {
	run = reconcileRun{Request: req, cfg: r.cfg}
	if run.planner, err = r.cfg.Backend.Planner(ctx, req.Cluster); err != nil {
		return run, err
	}
	run.planner.Identity.AuditedIdentity = req.Source.AuditedIdentity
	run.planner.checked = req.checked

	if run.tracker, err = r.driftTracker(ctx, req); err != nil {
		return run, err
	}
	run.planner.drift = run.tracker
	run.planner.planOnly = r.cfg.PlanOnly
	run.planner.quorumSeen = r.lastQuorum(req.Cluster)

	if req.Lease != nil && !r.cfg.PlanOnly {
		run.applier, err = r.cfg.Backend.Applier(ctx, req.Cluster, req.Commit, req.Lease)
	}
	return run, err
}

// saveRecords stores what later reconciles rely on, before anything is changed: which manifests are being applied, the cluster's
// identity (account, region, VPC and etcd volumes), its settings, and the audit record.
func (w reconcileRun) saveRecords(ctx context.Context, result Result) error {
	if !result.Planned.compared && !result.Planned.Plan.IsTeardown() {
		return nil // kops refused the manifests
	}

	if err := w.recordDriftStart(ctx, result); err != nil {
		return fmt.Errorf("nothing was changed: cannot record which manifests are being applied: %w", err)
	}
	if err := w.planner.Identity.Save(
		ctx, w.Cluster, result.Planned.Identity, result.AppliesManifests() || result.restoresAlone(),
	); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the cluster's identity: %w", err)
	}
	if err := w.planner.saveSettings(ctx, w.Cluster, result); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the cluster's settings: %w", err)
	}

	if len(result.Planned.Steps) > 0 && len(result.Planned.Plan.Forbidden()) == 0 {
		if err := w.Source.RecordStart(ctx, result, w.Commit); err != nil {
			return fmt.Errorf("nothing was changed: cannot write the audit record: %w", err)
		}
	}

	if result.Mode != input.ModeApply {
		return nil
	}
	return w.resetEtcdRecord(ctx, result.Planned)
}

// newInput returns what the operations need of a plan.
func (w reconcileRun) newInput(result Result) apply.Input {
	in := result.Planned.Input(w.Cluster)
	if isGated(result.Decision) {
		in.Paused = result.Hold
	}
	in.MayAddCapacity = result.mayAddCapacity()
	in.Cluster = in.WithMode(result.Mode)
	in.Maintenance = w.maintenancePolicy(result)
	if seen := result.Planned.ControlPlane; seen != nil && result.Mode != input.ModeFinishInFlight { // that mode expects other members
		in.ControlPlane = &seen.ControlPlane
	}
	return in
}

// runOperations applies what the input's mode allows.
func (w reconcileRun) runOperations(ctx context.Context, in apply.Input) apply.Report {
	if in.Mode == input.ModePlanOnly {
		return apply.Report{ControlPlane: in.Health}
	}

	in.ConfirmCommit = func(ctx context.Context) error { return w.Source.ConfirmCommit(ctx, w.Commit) }
	if !in.Unplanned {
		in.SaveCreated = func(ctx context.Context, changes creation.Log) error {
			return w.planner.Identity.SaveCreated(ctx, w.Cluster, changes)
		}
	}
	in.SaveRestore = w.planner.restoreSaver(w.Cluster)
	in.Progress = func(o apply.Outcome) { w.cfg.OnStep(w.Cluster.Name, o) }
	in.Log = w.cfg.Log.With("cluster", w.Cluster.Name)

	return w.applier.Run(ctx, in)
}

// planOnlyDecision returns a decision that blocks the plan because there is no applier. It returns nil if the plan is forbidden
// or has nothing to apply.
func planOnlyDecision(p Planned) *promotion.Decision {
	if len(p.Plan.Forbidden()) > 0 || (p.Plan.Empty() && p.Plan.UpgradeStep.IsLast()) {
		return nil
	}
	return &promotion.Decision{Verdict: rules.Verdict{
		Answer: rules.Wait,
		Reason: condition.Of(condition.OnlyPlanned, "plan", p.upgradeStepText()+p.Render().Summary()),
	}}
}

// Input converts the plan into the input of the operations, which still needs its mode. c is the cluster of the manifests. It
// differs from p.Cluster while an upgrade goes through an intermediate Kubernetes version.
func (p Planned) Input(c desired.Cluster) apply.Input {
	return apply.Input{
		Cluster: input.Cluster{
			Observation: actual.Observation{At: p.At, State: p.State},
			Target: input.Target{
				Want:       p.Cluster.Topology,
				Plan:       p.Plan,
				Steps:      p.Steps,
				Rolling:    p.rollingSettings(),
				EndedHalts: p.endedHalts,
			},
			Paused:        p.pauseCondition(),
			OutageSince:   p.restore.log.Etcd.OutageSince,
			Digest:        c.Digest,
			Confirmations: c.Confirmations(),
			Approved:      p.accepted.Rolling,
			Stopped:       p.Stopped(),
			Created:       p.Identity.Identity.Created,
		},
		Restore:     p.LastRestore(),
		Maintenance: etcd.MaintenancePolicy{Quotas: c.Policy.Etcd.Quotas},
	}
}

// StaleRead returns a condition if the observation lacks a resource that Quorate has just created, and otherwise zero. AWS reads
// lag behind writes, so the plan may then be out of date.
func (p Planned) StaleRead() condition.Condition {
	return input.Target{Want: p.Cluster.Topology, Plan: p.Plan}.StaleRead(p.Identity.Identity.Created)
}
