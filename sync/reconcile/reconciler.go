package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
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
	EvaluateChecks(ctx context.Context, c desired.Cluster, checks []rules.Check) []validation.CheckResult
	// Events returns a function that finds out who changed the cluster's resources.
	Events(ctx context.Context, c desired.Cluster) (drift.Events, error)
}

// Applier changes a cluster. [apply.Applier] implements it.
type Applier interface {
	Run(ctx context.Context, in apply.Input) apply.Report
	Recover(ctx context.Context, in apply.Input) apply.Report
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
	// EtcdCompacted is how many bytes each etcd cluster used after its last compaction. It is only a cache, and may be nil.
	EtcdCompacted map[string]int64

	checked *planChecks
}

// Run plans, decides the mode (apply the plan, only finish started work, only observe, or delete the cluster), runs what
// the mode allows, and builds the status. Every reconcile goes through it. If there is no plan, it still observes and repairs the
// cluster.
func (r *Reconciler) Run(ctx context.Context, req Request) Result {
	req.checked = r.takeChecks(req)
	w, result := r.plan(ctx, req)
	w.authorize(ctx, &result)
	lastHealth := r.health.get(req.Cluster)

	planner := w.planner
	hasPlan := result.Err == nil && result.Planned.compared
	switch {
	case result.Err != nil && ctx.Err() != nil:
	case result.Mode.AppliesPlan(), result.Mode == FinishInFlight && hasPlan:
		w.applyPlan(ctx, &result)
		if result.Mode == Apply {
			r.exportRendering(ctx, w)
		}
	case hasPlan:
		result.Report = planner.observeControlPlane(ctx, result.Planned)
		w.recordDriftEnd(ctx, &result)
	default:
		var err error
		planner, err = r.runWithoutPlan(ctx, req, &result)
		if err != nil && ctx.Err() == nil && !errors.Is(result.Err, lease.ErrHeld) {
			r.cfg.Log.Warn("cannot check or repair the cluster", "cluster", req.Cluster.Name, "error", apply.ReasonOf(err).String())
		}
	}

	facts := lastHealth
	if planner.Now != nil && ctx.Err() == nil {
		facts, _ = planner.assessResult(ctx, result, lastHealth)
	}
	result.Status.Health = facts.report
	r.health.put(req.Cluster, facts)
	r.watchEtcd(ctx, req, &result)

	result = result.WithStatus()
	result.Status.Name = req.Cluster.Name
	r.keepChecks(req, result)
	return result
}

// authorize sets the result's mode, and writes the records that must exist before anything is changed.
func (w reconcileRun) authorize(ctx context.Context, r *Result) {
	writable := w.Lease != nil && !w.cfg.PlanOnly
	if writable && r.Err == nil {
		r.Err = w.decideRestore(ctx, r)
	}
	r.Mode, r.Hold = decideMode(*r, writable)
	if r.Err != nil || r.Mode == PlanOnly {
		return
	}
	if r.Err = w.saveRecords(ctx, *r); r.Err != nil {
		r.Mode, r.Hold = decideMode(*r, writable) // the plan must not run without its records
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
}

// plan compares the manifests with AWS, and checks whether the plan has its confirmations and the rules allow it. A
// panic becomes the result's error.
func (r *Reconciler) plan(ctx context.Context, req Request) (w reconcileRun, result Result) {
	defer condition.Recover(&result.Err)
	w = reconcileRun{Request: req, cfg: r.cfg}
	if req.Skip != nil {
		return w, Result{Err: req.Skip}
	}
	if r.cfg.PlanOnly {
		req.Cluster.Policy.Drift = desired.DriftPolicy(desired.ReportDrift)
	}
	if w, result.Err = r.connect(ctx, req); result.Err != nil {
		return w, result
	}
	if result.Planned, result.Err = w.planWithImageUpdates(ctx); result.Err != nil {
		return w, result
	}
	r.cfg.OnPlan(result.Planned)
	if w.applier == nil {
		result.Decision = planOnlyDecision(result.Planned)
		return w, result
	}
	result.Decision = requireConfirmation(req.Source, result.Planned)
	if result.Decision == nil {
		result.Decision = evaluateRules(ctx, req, result.Planned)
	}
	return w, result
}

// connect creates the planner and the drift tracker for a request, and the applier if the request may write.
func (r *Reconciler) connect(ctx context.Context, req Request) (w reconcileRun, err error) {
	w = reconcileRun{Request: req, cfg: r.cfg}
	if w.planner, err = r.cfg.Backend.Planner(ctx, req.Cluster); err != nil {
		return w, err
	}
	w.planner.Identity.AuditedIdentity = req.Source.AuditedIdentity
	w.planner.checked = req.checked
	if w.tracker, err = r.driftTracker(ctx, req); err != nil {
		return w, err
	}
	w.planner.drift = w.tracker
	w.planner.planOnly = r.cfg.PlanOnly
	w.planner.quorumSeen = r.lastQuorum(req.Cluster)
	if req.Lease != nil && !r.cfg.PlanOnly {
		w.applier, err = r.cfg.Backend.Applier(ctx, req.Cluster, req.Commit, req.Lease)
	}
	return w, err
}

// saveRecords stores what later reconciles rely on, before anything is changed: which manifests are being applied, the cluster's
// identity (account, region, VPC and etcd volumes), its settings, and the audit record.
func (w reconcileRun) saveRecords(ctx context.Context, r Result) error {
	if !r.Planned.compared && !r.Planned.Plan.IsTeardown() {
		return nil // kops refused the manifests
	}
	if err := w.recordDriftStart(ctx, r); err != nil {
		return fmt.Errorf("nothing was changed: cannot record which manifests are being applied: %w", err)
	}
	if err := w.planner.Identity.Save(ctx, w.Cluster, r.Planned.Identity, r.Mode.AppliesPlan()); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the cluster's identity: %w", err)
	}
	if err := w.planner.saveSettings(ctx, w.Cluster, r.Planned, r.Mode); err != nil {
		return fmt.Errorf("nothing was changed: cannot save the cluster's settings: %w", err)
	}
	if len(r.Planned.Steps) > 0 && len(r.Planned.Plan.Forbidden()) == 0 {
		if err := w.Source.RecordStart(ctx, r.WithStatus(), w.Commit); err != nil {
			return fmt.Errorf("nothing was changed: cannot write the audit record: %w", err)
		}
	}
	if r.Mode != Apply {
		return nil
	}
	return w.resetEtcdRecord(ctx, r.Planned)
}

// applyPlan runs the plan. In FinishInFlight mode, it only continues what an earlier reconcile started.
func (w reconcileRun) applyPlan(ctx context.Context, r *Result) {
	in := r.Planned.Input(w.Cluster)
	if isGated(r.Decision) {
		in.Paused = r.Hold
	}
	in.ConfirmCommit = func(ctx context.Context) error { return w.Source.ConfirmCommit(ctx, w.Commit) }
	in.SaveCreated = func(ctx context.Context, changes creation.Log) error {
		return w.planner.Identity.SaveCreated(ctx, w.Cluster, changes)
	}
	in.SaveRestore = w.planner.restoreSaver(w.Cluster)
	in.Checks = w.healthChecks()
	in.Maintenance = w.maintenancePolicy(*r)
	in.Progress = func(o apply.Outcome) { w.cfg.OnStep(w.Cluster.Name, o) }
	r.Report = w.applier.Run(ctx, in)
	if in.Restore.InProgress() && !r.Planned.restore.requested && len(topology.ControlPlaneGroups(in.Have)) > 0 {
		r.Decision = nil // the restore continues even if the plan is blocked, so the status should report the restore
	}
	if in.Restore.InProgress() && r.Planned.restore.requested && r.Hold.Code == condition.Paused {
		r.Report.Paused = r.Hold // the running restore may be waiting for the new request, which the pause blocks
	}
	w.recordDriftEnd(ctx, r)
}

// healthChecks returns the CloudWatch and Prometheus checks that quorate.yaml sets for the cluster. While quorate.yaml is
// invalid, they evaluate to a single unknown result, so that a typo cannot cut short the time for which a rollout watches its
// first new node.
func (w reconcileRun) healthChecks() validation.Checks {
	h, err := w.Source.HealthChecks(w.Cluster)
	return validation.Checks{Bake: h.Bake, Evaluate: func(ctx context.Context) []validation.CheckResult {
		if err != nil {
			return []validation.CheckResult{{Name: rules.File, Message: err.Error()}}
		}
		return w.cfg.Backend.EvaluateChecks(ctx, w.Cluster, h.Checks)
	}}
}

// planOnlyDecision returns a decision that blocks the plan because there is no applier. It returns nil if the plan is forbidden
// or has nothing to apply.
func planOnlyDecision(p Planned) *promotion.Decision {
	if len(p.Plan.Forbidden()) > 0 || p.Plan.Empty() && p.Plan.UpgradeStep.IsLast() {
		return nil
	}
	return &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.OnlyPlanned, "plan", p.upgradeStepText()+p.Render().Summary())}}
}

// Input converts the plan into the input for applying it, or for observing the cluster's health. c is the cluster of the
// manifests. It differs from p.Cluster while an upgrade goes through an intermediate Kubernetes version.
func (p Planned) Input(c desired.Cluster) apply.Input {
	return apply.Input{
		Observed: apply.Observed{
			Have: p.State.Topology, Bindings: p.State.Bindings, Instances: p.State.Instances,
			Desired: p.State.Facts.Desired, Marks: p.State.Facts.Marks, RetiredVolumes: p.State.Facts.RetiredVolumes,
			Created: p.Identity.Identity.Created, Restore: p.LastRestore(), Stopped: c.Policy.Stopped || p.accepted.Stopped,
		},
		Target: apply.Target{
			Want: p.Cluster.Topology, Plan: p.Plan, Steps: p.Steps, Status: p.Status, Rolling: p.rollingSettings(),
			Maintenance: controlplane.MaintenancePolicy{Quotas: c.Policy.Etcd.Quotas},
			Digest:      c.Digest, EndedHalts: p.endedHalts, Confirmations: c.Confirmations(),
		},
		Paused: p.pauseCondition(), Approved: p.accepted.Rolling,
	}
}

// StaleRead returns a condition if the observation lacks a resource that Quorate has just created, and otherwise zero. AWS reads
// lag behind writes, so the plan may then be out of date.
func (p Planned) StaleRead() condition.Condition { return p.Input(p.Cluster).StaleRead() }
