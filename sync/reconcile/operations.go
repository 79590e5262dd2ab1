package reconcile

import (
	"context"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// inputOf returns what the operations need of a plan. The caller adds the mode.
func inputOf(planned planning.Planned, manifests desired.Cluster) apply.Input {
	return apply.Input{
		Cluster:     planned.Input(manifests),
		Restore:     planned.Restore.Log.Last(),
		Maintenance: etcd.MaintenancePolicy{Quotas: manifests.Policy.Etcd.Quotas},
	}
}

// newInput returns the input of the operations for a result that has its plan and its mode.
func (run reconcileRun) newInput(result Result) apply.Input {
	in := inputOf(result.Planned, run.Cluster)
	if isGated(result.Verdict) {
		in.Paused = result.Blocker
	}
	in.Growth = result.growth
	in.Kubernetes.Nodes = result.Planned.Nodes
	in.Cluster = in.WithMode(result.Mode)
	in.Maintenance = run.maintenancePolicy(result)

	// The planner's observation of the control plane is reused, except in the mode that expects other members than the plan.
	if seen := result.Planned.ControlPlane; seen != nil && result.Mode != input.ModeFinishInFlight {
		in.ControlPlane = &seen.ControlPlane
	}
	return in
}

// maintenancePolicy decides which routine etcd maintenance, such as defragmentation, may run.
func (run reconcileRun) maintenancePolicy(result Result) etcd.MaintenancePolicy {
	policy := etcd.MaintenancePolicy{Quotas: run.Cluster.Policy.Etcd.Quotas, Compacted: run.EtcdCompacted}

	// Only a service does maintenance, not quorate apply.
	isService := run.Source.TracksDrift()
	appliesOrWaits := result.Mode == input.ModeApply || isGated(result.Verdict)
	if !isService || !appliesOrWaits || result.Planned.Pause().IsSet() {
		return policy
	}

	// While the manifests wait for a confirmation or a window, maintenance continues with the last accepted settings.
	settings := run.Cluster.Policy.Etcd
	if !result.AppliesManifests() {
		settings = result.Planned.Accepted.Etcd
	}
	policy.Threshold = settings.Threshold()
	policy.Scheduled = settings.IsDefragDue(time.Now())

	policy.Blocker = run.Source.CheckWindow(run.Cluster)
	if result.Mode == input.ModeApply && !result.Planned.Plan.Empty() {
		policy.Blocker = condition.Of(condition.LeftToNext, "why", "etcd is defragmented after the plan is applied")
	}
	return policy
}

// runOperations applies what the input's mode allows.
func (run reconcileRun) runOperations(ctx context.Context, in apply.Input) apply.Report {
	if in.Mode == input.ModePlanOnly {
		return apply.Report{ControlPlane: in.Health}
	}

	in.Log = run.cfg.Log.With("cluster", run.Cluster.Name)
	in.Progress = func(outcome apply.Outcome) { run.cfg.OnStep(run.Cluster.Name, outcome) }
	in.ConfirmCommit = run.confirmCommit
	in.SaveRestore = func(ctx context.Context, record restore.Restore) error {
		return run.planner.Restorer().Save(ctx, run.Cluster, record)
	}
	if !in.Unplanned {
		in.SaveCreated = func(ctx context.Context, changes creation.Log) error {
			return run.planner.Identity.SaveCreated(ctx, run.Cluster, changes)
		}
	}

	return run.rejoinGroups(ctx, in, run.applier.Run(ctx, in))
}
