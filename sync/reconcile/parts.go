package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/status"
)

// This file lets a part of the head go ahead while the rest waits. Package edits says which parts there are, and [Reconciler.plan] tries
// them in turn.

// loadAdmitted reads the cluster's record of its edits. That of a part at work is checked at once, because no plan may come before it.
func (run *reconcileRun) loadAdmitted(ctx context.Context) (err error) {
	if !run.mayWrite() || run.Cluster.ConfigBase == "" {
		return nil
	}
	if run.admitted, err = run.planner.Store.LoadAdmitted(ctx, run.Cluster); err != nil || !run.admitted.IsAtWork() {
		return err
	}

	accepted, err := run.planner.Store.LoadAccepted(ctx, run.Cluster)
	if err != nil && !format.IsDamaged(err) { // the plan reports damage
		return fmt.Errorf("read the cluster's settings: %w", err)
	}
	run.admitted = run.admitted.For(accepted)
	return nil
}

// mayApplyParts reports whether the head may be taken apart. A command applies all or nothing.
func (run reconcileRun) mayApplyParts(record edits.Record) bool {
	return run.mayWrite() && run.Source.TracksDrift() && !run.Hold.IsSet() && run.head.Policy.Paused == "" && record.CanSplit(run.head)
}

// findRestWait returns what the head waits for while a part is at work, without planning it. It returns nil if the head may proceed, or
// has a new confirmation, which only its plan can tell the meaning of.
func (run reconcileRun) findRestWait() *rules.Verdict {
	if !run.admitted.IsAtWork() || !run.mayApplyParts(run.admitted) {
		return nil
	}
	if admitted, _ := run.admitted.Cluster(); len(lists.Subtract(run.head.Policy.Confirm, admitted.Policy.Confirm)) > 0 {
		return nil
	}

	if verdict := run.askRules(); verdict.Overridable {
		return &verdict
	}
	return nil
}

// askRules returns what the rules say of the run's manifests by their edits alone. It takes no slot.
func (run reconcileRun) askRules() rules.Verdict {
	request := run.newRulesRequest()
	request.NeededSlot, request.DryRun = rules.OrdinarySlot, true
	request.Edits = rules.EditsOf(run.admitted.ListUnapplied(run.Cluster))
	request.Begun = !run.admitted.IsDone && run.admitted.SpecDigest == run.Cluster.SpecDigest
	return run.Source.EvaluateRules(request)
}

// findHeadWait returns why the head's plan is not applied, if a part of it may be. Otherwise it returns nil.
func (run reconcileRun) findHeadWait(head Result) *rules.Verdict {
	planned := head.Planned
	isStopped := planned.Pause().IsSet() || planned.Restore.IsActive()
	if isStopped || head.lineage != continued || !run.mayApplyParts(head.admitted) {
		return nil
	}

	switch why := findBlocker(head); {
	case head.postponed.IsSet():
		return &rules.Verdict{Answer: rules.Wait, Reason: head.postponed, Overridable: true}
	case !why.IsSet(), why.Is(condition.NewerCommit, condition.RulesBroken):
		return nil
	case len(planned.Plan.Forbidden()) > 0:
		return &rules.Verdict{Answer: rules.Refuse, Reason: why}
	}
	return head.Verdict
}

// forPart returns the run for a part, and whether it has work that the rules may allow. head is the result for the head, or zero.
func (run reconcileRun) forPart(part edits.Part, head Result) (_ reconcileRun, isWorthAPlan bool) {
	record := run.admitted
	run.Cluster, run.part = part.Cluster, part

	// An override lasts until its edits are applied, whatever waits behind them. It takes no later edit along.
	switch part.Kind {
	case edits.Released:
		return run, true
	case edits.Reverted:
		if len(record.Override.Held) == 0 {
			run.override = record.Override
		}
		return run, true
	case edits.Admitted:
		if run.override = record.Override; run.override.ID != "" || record.Reverts {
			return run, true
		}
		if part.IsHead {
			return run, false
		}
	case edits.InOrder:
	}

	// A head that is refused, or needs a confirmation, stops the cluster until its author has looked at it.
	isWaiting := !head.isPlanned || (head.Verdict != nil && head.Verdict.Answer == rules.Wait) || head.postponed.IsSet()
	return run, isWaiting && run.askRules().Answer == rules.Proceed
}

// limitToPart takes out of the plan what the override of a part does not release. It fails if that cannot be done.
func (run reconcileRun) limitToPart(ctx context.Context, result *Result) error {
	planned, record := result.Planned, result.admitted

	planned.MarkOverridesInUse(slices.Concat(strings.Split(record.Override.ID, ","), run.part.IDs)...)
	switch {
	case run.part.Kind == "" || !planned.Compared:
		return nil
	case result.lineage != continued: // the part would make the new history the known one, and the head would need no confirmation
		return errors.New("the branch has lost the commit that was last applied")
	}
	if run.part.Kind == edits.Reverted || (run.part.Kind == edits.Admitted && record.Reverts) {
		result.Planned = planned.AsRevert()
	}

	var err error
	result.override = run.override
	if run.part.Kind == edits.Released {
		before, planErr := run.planner.PlanUnchanged(ctx, run.part.Before)
		if result.Err = planErr; planErr != nil {
			return planErr
		}
		result.override, err = planned.BeginOverride(before, run.part, record.Override)
	}
	if err == nil && result.override.ID != "" {
		// A revert is not among the resources that the override has released, and needs none.
		if run.part.Kind == edits.Reverted && planned.Drift != nil {
			result.override.Released = planned.Drift.AddChangedTo(result.override.Released)
		}
		result.Planned, err = result.Planned.LimitTo(result.override, run.part.HasEarlier || len(record.Ahead) > 0)
	}
	return err
}

// asPart returns the result of a part that proceeds. rest is what the head waits for.
func (r Result) asPart(part edits.Part, queue edits.Queue, rest rules.Verdict) Result {
	if part.IsHead && !r.Planned.IsLimited() && !r.postponed.IsSet() {
		return r // nothing is left
	}
	if !part.IsHead {
		r.part = &part.Cluster
	}

	// The ID that the head's plan has offered is for all that waits.
	rest.Reason.Override = ""
	r.rest, r.Due = &rest, rest.Until
	if !r.postponed.IsSet() {
		r.waiting = queue.ListWaiting(part.Waiting, r.admitted.ListAhead(part, r.override))
	}
	return r
}

// withoutRest returns the result as if the head had no more than the part that it applies.
func (r Result) withoutRest() Result {
	if r.rest != nil {
		r.rest = nil
		r.Status = status.Build(r.StatusInput())
	}
	return r
}

// hasProvedPart reports whether the head waits, and all that has gone ahead of it is applied and has passed its checks.
func (r Result) hasProvedPart() bool {
	return r.Err == nil && !r.Mode.AppliesPlan() && r.admitted.HasFinishedPart() && !r.Watch.Objects()
}

// admitEdits saves that the manifests of a plan are admitted, if it is about to be applied.
func (run reconcileRun) admitEdits(ctx context.Context, result *Result) error {
	if !result.AppliesManifests() || result.Planned.Plan.IsTeardown() {
		return nil
	}

	part := run.part
	part.Cluster = run.Cluster
	admission := edits.Admission{
		Part:     part,
		Override: result.override,
		Accepted: result.Planned.Accepted,
		Now:      result.Planned.At,
	}
	if run.Source.TracksDrift() {
		admission.Commit = run.Commit
	}
	if !result.admitted.IsKnown() {
		admission.Unknown = result.Planned.ListFirstEdits()
	}

	next := result.admitted.Admit(admission)
	if wasApplied(result.Planned) && !next.IsDone && next.Override.ID == "" && !result.admitted.IsKnown() {
		next = next.Finish(run.Cluster, admission.Commit)
	}

	// A change that was merged inside a window may still need its ID when that closes.
	if !next.IsDone && !next.IsPart {
		result.Planned.MarkOverridesInUse(next.ListFreshIDs(run.head)...)
	}
	return run.saveAdmitted(ctx, result, next)
}

// finishEdits saves that the admitted manifests are applied, or that their override has ended. A failure is only logged, because the next
// reconcile finds the same.
func (run reconcileRun) finishEdits(ctx context.Context, result *Result) {
	own := result.withoutRest()
	if !run.mayWrite() || own.Err != nil || !own.AppliesManifests() || own.Planned.Plan.IsTeardown() {
		return
	}

	next := result.admitted
	switch {
	case own.Planned.WithholdsWork(): // the next reconcile ends the override
	case own.Status.Reconcile.Finished && run.Source.TracksDrift():
		next = next.Finish(run.Cluster, run.Commit)
	case own.Status.Reconcile.Finished:
		next = next.Finish(run.Cluster, "")
	case own.hasEndedPlan():
		next.Override = edits.Override{}
		if own.Planned.Rotation.IsOwed {
			next = next.FinishAllButRotation()
		}
	default:
		return
	}

	err := run.saveAdmitted(ctx, result, next)
	if err != nil && ctx.Err() == nil {
		run.cfg.Log.Warn("cannot record that the admitted manifests are applied", "cluster", run.Cluster.Name, "error", err)
	}
	if err == nil && result.rest != nil && own.Status.Reconcile.Finished {
		result.Due = run.cfg.Now() // the status has yet to show the plan of the rest
	}
}

func (run reconcileRun) saveAdmitted(ctx context.Context, result *Result, next edits.Record) error {
	if !next.IsKnown() || cmp.Equal(next, result.admitted, cmpopts.EquateEmpty()) {
		return nil
	}
	if err := run.planner.Store.SaveAdmitted(ctx, run.Cluster, next); err != nil {
		return err
	}
	result.admitted = next
	return nil
}
