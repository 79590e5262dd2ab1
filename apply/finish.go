package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// listPendingInstances returns a condition for each control-plane node that is not ready, and each worker group below its
// minimum size. It returns none while a step of a running plan is unfinished.
func (p *planRun) listPendingInstances(ctx context.Context, report Report) []condition.Condition {
	isDone := report.State() == Done
	isPaused := p.in.Paused.IsSet() && p.in.HasControlPlane()
	if !isDone && !isPaused {
		return nil
	}

	// If only the bookkeeping has failed, current is still valid. Otherwise it is empty.
	current, observeErr := p.currentControlPlane(ctx)
	returnErr := p.controlPlaneNodes(ctx).ReturnToServiceExcept(ctx, current, topology.Ref{})

	var reasons []condition.Condition
	if err := errors.Join(observeErr, returnErr); err != nil {
		reasons = append(reasons, ReasonOf(err))
	}

	if !isDone && !rollout.HasStarted(p.in.Cluster) {
		return nil // waiting would keep the paused cluster locked against an operator
	}
	return slices.Concat(reasons, current.NotReadyConditions(), rollout.ListShortGroups(p.in.Cluster))
}

// finishRollout adds the validation of the rollout to the report, and records its end if nothing is left to do or wait for.
func (e *executor) finishRollout(ctx context.Context, report Report) Report {
	applied := e.in.Mode.AppliesPlan() && e.in.Plan.Empty() && e.in.Whole == nil
	if applied && !e.in.Halt().IsSet() {
		isReported := func(c condition.Condition) bool {
			return c.Is(condition.GroupShort) && slices.ContainsFunc(report.NotReady, c.IsSame)
		}
		waits := ask(e.recorder, (*rollout.State).WaitReasons)
		report.NotReady = append(report.NotReady, slices.DeleteFunc(waits, isReported)...)
	}

	report = e.withHalts(report)

	if applied && report.State() == Done && rollout.MayReleasePermissions(e.in.Cluster) {
		cleanup := condition.Of(condition.LeftToNext, "why", "the permissions that only the old nodes needed can now be removed")
		report.NotReady = append(report.NotReady, cleanup)
	}
	if applied && report.State() == Done && addons.MayStopSparingNodes(e.in.Want, e.in.Kubernetes.Addons) {
		cleanup := condition.Of(condition.LeftToNext, "why", "Cilium has the new tags, so its addon can get needsRollingUpdate back")
		report.NotReady = append(report.NotReady, cleanup)
	}
	if applied && report.State() == Done && addons.MayEndRevocations(e.in.Want, e.in.Kubernetes.Addons) {
		cleanup := condition.Of(condition.LeftToNext, "why", "the access is revoked, so its prune rules can leave the bootstrap channel")
		report.NotReady = append(report.NotReady, cleanup)
	}

	if applied && !e.in.Plan.UpgradeContinues() && report.State() == Done {
		if e.cfg.Kubernetes == nil && e.in.SaveRollout != nil {
			// Clear the record, or the rollout would resume when access to Kubernetes is granted, perhaps weeks later. After a
			// failure, the next reconcile tries again.
			if err := e.in.SaveRollout(ctx, rollout.Record{}); err != nil {
				e.in.Log.Warn("cannot clear the record of the finished rollout", "error", err)
			}
		}
		if err := e.recorder.Update(ctx, func(s *rollout.State) { s.Record.Finish() }); err != nil {
			report.NotReady = append(report.NotReady, condition.WaitReason(err))
		}
	}

	report.Rollout = ask(e.recorder, (*rollout.State).Summarize)
	return report
}

func (e *executor) withHalts(report Report) Report {
	report.Halts = ask(e.recorder, func(s *rollout.State) []Halt { return ListHalts(e.in.Cluster, s, report) })
	return report
}

// releaseNodes undoes every cordon, taint and deregistration that Quorate has made, and that this reconcile did not need.
func (p *planRun) releaseNodes(ctx context.Context, report Report) error {
	if report.ControlPlane == nil || report.ControlPlane.ReadOnly() {
		return nil
	}

	ctx, cancel := detach(ctx)
	defer cancel()

	var controlPlaneErr error
	blocked := p.isRolloutBlocked(report)
	if blocked {
		nodes := p.controlPlane(ctx, withoutPlan(p.in.Cluster), p.broken)
		controlPlaneErr = nodes.ReturnToServiceExcept(ctx, *report.ControlPlane, topology.Ref{})
	}

	isBusy := func(instance topology.Instance) bool {
		if !blocked && p.in.Dispositions[instance.ID] != groupstatus.Keep {
			return true
		}
		return slices.ContainsFunc(report.Repairs, func(r Repair) bool { return r.Group == instance.Group })
	}
	stalled := blocked || report.Halted() || p.in.Limits.Stalled
	workersErr := p.remover.ReleaseNodes(ctx, stalled, isBusy)
	return errors.Join(controlPlaneErr, workersErr, p.cleanUpGroups(ctx, stalled))
}

// isRolloutBlocked reports whether the first step that removes nodes cannot run, and that may last for hours: a step has failed or
// announces a long wait, or the work has stalled.
func (e *executor) isRolloutBlocked(report Report) bool {
	index := slices.IndexFunc(report.Outcomes, func(out Outcome) bool {
		change := e.in.Plan.Change(out.Ref)
		removesNodes := out.Effect == diff.Roll || change.Member != nil || len(change.Old) > 0
		return removesNodes && !e.in.IsSkipped(out.Ref)
	})
	if index < 0 {
		return false
	}

	first := report.Outcomes[index]
	if !first.BlockedBy.IsZero() {
		limit := e.in.Rolling[first.Ref].ProgressDeadline()
		isBehindLongWait := slices.ContainsFunc(report.Outcomes[:index], func(out Outcome) bool {
			return out.Reason.HasKnownEnd() && out.Reason.Until.Sub(e.in.At) > limit
		})
		return e.in.Limits.Stalled || report.Has(Failed) || isBehindLongWait
	}

	// No node goes before its group has the new template.
	if e.in.Plan.Change(first.Ref).ChangesTemplateVersion() {
		return e.in.Limits.Stalled || first.State == Failed
	}

	// A step that gets as far as the quorum gate gives its node back itself.
	return e.in.Limits.Stalled && first.Verdict == nil
}
