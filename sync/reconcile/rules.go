package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/status"
)

// isGated reports whether the rules or a missing confirmation currently block the plan.
func isGated(verdict *rules.Verdict) bool { return verdict != nil && verdict.Answer != rules.Proceed }

// planOnlyVerdict returns the verdict that blocks the plan of a reconcile that may not write. It returns nil if the plan is forbidden
// or has nothing to apply.
func planOnlyVerdict(planned planning.Planned) *rules.Verdict {
	step := planned.Plan.UpgradeStep
	isDone := planned.Plan.Empty() && step.IsLast()
	if isDone || len(planned.Plan.Forbidden()) > 0 {
		return nil
	}

	summary := planned.Render().Summary()
	if step != nil {
		summary = fmt.Sprintf("upgrade step %d of %d, to %s: %s", step.Number, step.Total, step.Version, summary)
	}
	return &rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.OnlyPlanned, "plan", summary)}
}

// requireConfirmation returns a verdict that blocks the plan if a confirmation is missing, and otherwise nil.
func requireConfirmation(source Source, planned planning.Planned) *rules.Verdict {
	if why := planned.UnconfirmedFirstPlan(); why.IsSet() && !source.ConfirmsPlans() {
		return &rules.Verdict{Answer: rules.Wait, Reason: why}
	}
	if why := planned.UnconfirmedAction(); why.IsSet() {
		return &rules.Verdict{Answer: rules.Refuse, Reason: why}
	}
	return nil
}

// sparesGrowth are the refusals that do not keep workers from being added: those of the rules, and some missing confirmations. The
// others are about what a new node would get, such as another network.
var sparesGrowth = []condition.MessageID{
	condition.DestroysTooMuch, condition.EarlierUnmanaged, condition.DriftConflict, condition.WorkloadsStranded, condition.CommitDropped,
}

// enforceRules sets the result's verdict, and lets added capacity, a revert or a restore go ahead of a plan that is blocked. If a user
// can override the verdict, it adds the ID for that.
func (run reconcileRun) enforceRules(ctx context.Context, result *Result) error {
	planned := result.Planned
	override := planned.OverrideRequest()

	verdict := run.evaluateRules(planned, run.skipsWaits(planned))
	result.growth = run.findGrowth(planned, verdict)
	if verdict == nil {
		return nil
	}
	result.Verdict = verdict

	if override.Confirmed && !isGated(verdict) {
		result.override = edits.Override{ID: override.ID, IsWhole: true}
	}
	if result.override.ID != "" && !isGated(verdict) {
		result.Override = result.override.ID
		verdict.Reason = condition.Of(condition.RulesOverridden)
	}
	if verdict.Overridable {
		verdict.Reason.Override = planned.Confirmations.Add(override).Value
	}
	if len(result.growth) > 0 && planned.Plan.AddsCapacity() {
		// An author who only needs the workers must not think that they need the ID.
		verdict.Reason = verdict.Reason.Suffix("; workers scale now, without waiting")
	}

	waitsForSlot := !verdict.Overridable && len(verdict.WaitsFor) > 0
	if !verdict.Overridable && !waitsForSlot {
		return nil
	}
	if revert, found := planned.RevertPart(); found {
		run.releaseRevert(revert, result)
		return nil
	}
	if waitsForSlot {
		return nil
	}
	return run.releaseRestore(ctx, result)
}

// skipsWaits reports whether a whole plan waits for no window, freeze or earlier environment.
func (run reconcileRun) skipsWaits(planned planning.Planned) bool {
	isOverridden := planned.OverrideRequest().Confirmed || run.override.ID != ""
	return isOverridden || planned.Restore.RunsWith(planned.SpecDigest) || planned.OnlyReverts()
}

// findGrowth returns the changes that add or restore capacity ahead of a plan that waits for the rules, that is refused for another
// group, or that would overwrite drift or strand a workload. verdict is that of the rules, or of a missing confirmation.
func (run reconcileRun) findGrowth(planned planning.Planned, verdict *rules.Verdict) []diff.Change {
	waits := verdict != nil && verdict.Answer == rules.Wait

	// quorate apply makes all changes of a plan or none, and so does the first plan for a cluster.
	isManaged := run.Source.TracksDrift() && planned.Accepted.Digest != ""
	isSpared := verdict != nil && verdict.Reason.Is(sparesGrowth...)
	isRefused := isManaged && (len(planned.Plan.Forbidden()) > 0 || isSpared)
	if planned.Pause().IsSet() || (!waits && !isRefused) {
		return nil
	}

	growth := listGrowth(planned)
	if len(growth) == 0 {
		return nil
	}

	// Only invalid rules and a newer commit block a request that needs no slot.
	if run.Source.EvaluateRules(run.newRulesRequest()).Answer != rules.Proceed {
		return nil
	}
	return growth
}

// hold returns the verdict for manifests that stand in for unauthorized ones, and the workers that they add.
func (run reconcileRun) hold(planned planning.Planned) (*rules.Verdict, []diff.Change) {
	verdict := &rules.Verdict{Answer: rules.Wait, Reason: run.Hold}
	if run.Hold.Who.IsPerson() {
		verdict.Answer = rules.Refuse
	}

	isManaged := planned.Accepted.Digest != "" || planning.HasAppliedTag(planned.State) // the settings may be lost

	// Only invalid rules refuse a request that needs no slot.
	areRulesInvalid := run.Source.EvaluateRules(promotion.Request{Cluster: run.Cluster.Name}).Answer == rules.Refuse
	if planned.Pause().IsSet() || !isManaged || areRulesInvalid {
		return verdict, nil
	}
	return verdict, listGrowth(planned)
}

func listGrowth(planned planning.Planned) []diff.Change {
	growth := planned.Plan.Growth(planned.Cluster.Topology, planned.State.Topology)
	if planned.Drift != nil {
		growth = slices.Concat(planned.Drift.Recreations, growth)
	}
	return growth
}

// releaseRevert makes a revert the result's plan. It takes nodes out of service, so it still waits for clusters that are at work.
func (run reconcileRun) releaseRevert(revert planning.Planned, result *Result) {
	request := run.describePlan(revert)
	request.Overridden = true
	request.Reverts = true
	request.Partial = true

	if verdict := run.Source.EvaluateRules(request); isGated(&verdict) {
		result.Verdict = &verdict
		return
	}

	result.Planned = revert
	result.postponed = result.Verdict.Reason.Suffix("; only the revert goes ahead")
	result.Verdict = nil
}

// hasEffect reports whether a plan does anything that the rules apply to. So does an empty one that waits for an image: once its pins
// are stored, its refresh is used up.
func hasEffect(planned planning.Planned) bool {
	awaitsImage := planned.Images.Wait().Reason.IsSet()
	return len(planned.Steps) > 0 || planned.Plan.HasRelaxedSettings() || len(planned.Plan.Security) > 0 || awaitsImage
}

// withoutOverride makes [reconcileRun.evaluateRules] apply windows, freezes and the order of environments.
const withoutOverride = false

// evaluateRules asks the rules of the manifests' source, such as a Git repository's quorate.yaml, whether the plan may proceed. It
// returns nil if the plan has no effect, or if it is already refused or paused.
func (run reconcileRun) evaluateRules(planned planning.Planned, overridden bool) *rules.Verdict {
	if !hasEffect(planned) || findBlocker(Result{Planned: planned}).IsSet() {
		return nil
	}

	request := run.describePlan(planned)
	request.Overridden = overridden
	return new(run.Source.EvaluateRules(request))
}

// describePlan returns what the rules need to know of a plan.
func (run reconcileRun) describePlan(planned planning.Planned) promotion.Request {
	plan := planned.Plan
	slot := rules.SlotFor(plan)
	if planned.OnlyAddsCapacity() {
		slot = rules.NoSlot // only invalid rules block such a plan
	}

	imageWait := planned.Images.Wait()
	if imageWait.Reason.IsSet() && slot == rules.NoSlot {
		slot = rules.OrdinarySlot
	}
	edited := run.describeEdits(planned)
	if earlier := run.planner.Earlier; earlier.Exists() && !imageWait.Reason.IsSet() {
		imageWait = earlier.CheckEdits(planned.LaunchEdits(), edited)
	}

	destructive := slices.DeleteFunc(slices.Clone(plan.Changes), func(change diff.Change) bool { return !change.Destroys() })
	request := run.newRulesRequest()
	request.NeededSlot, request.Edits, request.Reverts = slot, edited, planned.OnlyReverts()
	request.ImageWait, request.Revision = imageWait, run.planner.Earlier.Revision
	request.DestroyCount, request.Resources, request.DeletesCluster = len(destructive), planned.State.Topology.Len(), plan.IsTeardown()
	request.Begun = hasBegun(planned, run.Cluster)
	request.Partial = planned.IsLimited() // with overrun: finish, an admission would let the rest follow
	return request
}

// newRulesRequest returns a request for the run's manifests that needs no slot.
func (run reconcileRun) newRulesRequest() promotion.Request {
	request := promotion.Request{Cluster: run.Cluster.Name, Digest: run.head.SpecDigest, Commit: run.Commit}
	if run.Cluster.SpecDigest != run.head.SpecDigest {
		request.Part = &run.Cluster
	}
	return request
}

// describeEdits returns the edits that a plan has yet to apply. A followed image and a key that kops has rotated are none, but they are
// no drift either, so they wait for all that an earlier environment has to prove.
func (run reconcileRun) describeEdits(planned planning.Planned) rules.Edits {
	if planned.Drift == nil || planned.Images.HasUpdate() || !planned.Drift.KeepsInputs {
		return rules.Edits{}
	}
	return rules.EditsOf(run.admitted.For(planned.Accepted).ListUnapplied(run.Cluster))
}

// forecast returns all that a plan waits for. The verdict cannot say that: the rules are not asked during a pause or before a
// confirmation, and a part that is exempt has a verdict of its own.
func (run reconcileRun) forecast(planned planning.Planned) status.Outlook {
	if !hasEffect(planned) {
		return status.Outlook{}
	}

	request := run.describePlan(planned)
	request.Overridden = run.skipsWaits(planned)
	request.DryRun = true

	verdict := run.Source.EvaluateRules(request)
	if verdict.Answer == rules.Refuse {
		return status.Outlook{} // no wait ends that
	}

	outlook := verdict.Outlook
	if requireConfirmation(run.Source, planned) != nil {
		outlook = outlook.AfterConfirmation()
	}
	if planned.Pause().IsSet() {
		outlook = outlook.AfterPause()
	}

	if !verdict.Overridable {
		return status.Outlook{Outlook: outlook}
	}
	return status.Outlook{Outlook: outlook, Exempt: findExemptPart(planned)}
}

// findExemptPart returns the part of a plan that [reconcileRun.enforceRules] lets go ahead, or "".
func findExemptPart(planned planning.Planned) status.ExemptPart {
	if _, found := planned.RevertPart(); found {
		return status.ExemptRevert
	}

	_, hasCleanup := planned.RestoreCleanup()
	restoresAlone := planned.Restore.Requested && planned.CanRestoreAlone()
	if hasCleanup || restoresAlone {
		return status.ExemptRestore
	}
	return ""
}
