package reconcile

import (
	"context"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/restoring"
)

// releaseRestore lets the work of a restore go ahead although its plan waits for a window, a freeze or the order of environments.
func (run reconcileRun) releaseRestore(ctx context.Context, result *Result) error {
	planned := &result.Planned

	if !planned.Restore.Requested {
		if cleanup, found := planned.RestoreCleanup(); found {
			result.Planned = cleanup
			result.growth = nil // the cleanup resizes the groups itself
			result.postponed = result.Verdict.Reason.Suffix("; only the restore goes ahead")
			result.Verdict = nil
		}
		return nil
	}

	if planned.CanRestoreAlone() {
		in := restoring.SeparateInput{
			Cluster:       planned.Cluster,
			Observed:      planned.State,
			SkipPreflight: len(planned.Overridden) > 0,
		}
		if err := run.planner.Restorer().Separate(ctx, in, &planned.Restore); err != nil {
			return err
		}
	}
	if !planned.Restore.Alone {
		result.Verdict.Reason = result.Verdict.Reason.Suffix("; the restore needs the whole plan")
	}
	return nil
}

// queueRestore queues the requested restore if it may proceed, and records the confirmation IDs that were refused.
func (run reconcileRun) queueRestore(ctx context.Context, result *Result) error {
	restorer := run.planner.Restorer()
	planned := &result.Planned

	planProceeds := !findBlocker(*result).IsSet()
	if planProceeds {
		planned.Restore.Next.Manifests = planned.SpecDigest
	}

	mayStart := (planProceeds || planned.Restore.Alone) && !planned.Plan.IsTeardown()
	if planned.Restore.Requested && mayStart {
		refusal, err := restorer.Queue(ctx, planned.Cluster, &planned.Restore, run.confirmCommit)
		if err != nil {
			return err
		}
		if refusal.IsSet() {
			planned.RefuseRestore(refusal)
		}
	}

	return restorer.SaveRefusals(ctx, run.Cluster, planned.Restore)
}

// watchEtcd records what the operations have seen of etcd. If its data has been replaced without a restore, the plan is blocked until
// a user accepts that data.
func (r *Reconciler) watchEtcd(ctx context.Context, run reconcileRun, cluster desired.Cluster, result *Result) {
	seen := result.Report.ControlPlane
	if seen == nil {
		return
	}

	probe := r.etcd.Observe(cluster, *seen, result.Planned.At)
	if !run.mayWrite() || result.Mode == input.ModePlanOnly {
		return
	}

	alerted := r.etcd.Record(ctx, cluster, probe, &result.Planned.Restore)
	if alerted && result.Err == nil {
		result.Verdict = requireConfirmation(run.Source, result.Planned)
		result.Override = ""
	}
}
