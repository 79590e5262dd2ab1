package reconcile

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/status"
)

// PromotionOutcome converts a reconcile result into the record from which the rules decide whether the commit may move on to later
// environments, such as from staging to production.
func PromotionOutcome(result Result, cluster desired.Cluster) promotion.Outcome {
	result = result.withoutRest()
	planned := result.Planned
	head := cluster
	if result.part != nil && !result.postponed.IsSet() {
		cluster = *result.part
	}

	// During a restore of etcd, the plan lacks the changes that must wait for it. Later environments wait for those too.
	hasWorkLeft := result.Report.Rollout.RolloutActive || planned.Restore.IsActive() || isRotating(planned)
	isDone := result.Status.Reconcile.Finished || (result.Status.Reconcile.PlanDone && !hasWorkLeft)
	problem, isTransient := findHealthProblem(result)

	// A node that is never replaced becomes a finding or needs a person, so it cannot keep a slot for ever.
	isForPerson := func(wait condition.Condition) bool { return wait.NeedsPerson() && !wait.Is(result.Blocker.MessageID) }
	isFinishing := result.Status.Operation.InFlight && !slices.ContainsFunc(result.Report.WaitReasons(), isForPerson)

	outcome := promotion.Outcome{
		Cluster:         cluster.Name,
		Digest:          head.SpecDigest,
		Done:            isDone,
		Applied:         (isDone || wasApplied(planned)) && !planned.Rotation.IsOwed && !planned.WithholdsWork(),
		NeededSlot:      rules.SlotFor(planned.Plan),
		Begun:           hasBegun(planned, cluster),
		AtWork:          result.Mode.AppliesPlan() || (isFinishing && !result.Status.Health.WithoutRoutes().NeedsAttention()),
		IsRolling:       result.Report.Rollout.RolloutActive,
		WaitsForOthers:  result.Verdict != nil && len(result.Verdict.WaitsFor) > 0,
		Locked:          result.Status.Reconcile.Outcome == status.OutcomeLocked,
		Paused:          result.Status.Reconcile.Paused,
		Halted:          result.Status.Operation.Halted,
		NeedsPerson:     needsPerson(result),
		UnhealthyReason: problem.Cause(),
		Transient:       isTransient,
		Stopped:         result.Status.Reconcile.Stopped,
		AwaitsPerson:    result.Status.Sync == status.Blocked || result.Status.Sync == status.Paused,
	}
	if cluster.SpecDigest != head.SpecDigest {
		outcome.Part = &cluster
	}
	if result.admitted.IsKnown() {
		outcome.Edits = &promotion.EditLog{Pending: result.admitted.ListUnapplied(head), Edited: result.admitted.Edited}
	}

	isAccepted := planned.Accepted.SpecDigest == cluster.SpecDigest || (result.Mode.AppliesPlan() && result.AppliesManifests())
	if isAccepted && planned.Compared && result.Err == nil {
		outcome.Images = planned.OfferedImages()
	}
	if (outcome.Applied || (isDone && planned.Rotation.IsOwed)) && result.Err == nil {
		outcome.Launches = planned.OfferedLaunches()
	}

	switch {
	case outcome.NeedsPerson, result.Blocker.Is(condition.PlanUnconfirmed):
		outcome.Blocker = result.Status.SyncReason().Cause()
	case result.Status.Reconcile.Stopped:
		outcome.Blocker = "it is stopped"
	case isDone && planned.Rotation.IsOwed:
		outcome.Blocker = planned.Rotation.Wait.Shorten().Cause()
	case !outcome.Applied && !outcome.AtWork && !outcome.WaitsForOthers:
		outcome.Blocker = result.Blocker.Cause() // a pause, a freeze or a window
	}
	return outcome
}

// isRotating reports whether a key rotation is at work. One that waits for a person, or a day for new tokens, gives up its slot and its
// admission, so that each of its steps needs a window of its own.
func isRotating(planned planning.Planned) bool {
	wait := planned.Rotation.Wait
	return planned.Rotation.IsOwed && !wait.NeedsPerson() && !wait.Is(condition.RotationAwaitsTokens)
}

// findHealthProblem assesses a cluster by its health and by the watch. It returns the zero condition for a
// healthy one. isTransient reports whether the problem can clear without any action.
func findHealthProblem(result Result) (problem condition.Condition, isTransient bool) {
	current := result.Status
	report := current.Health.WithoutRoutes()
	rollout := result.Report.Rollout
	watched := condition.First(result.Watch.Wait, result.Watch.Unknown)

	// A large cluster always has a node that is starting.
	verdict := report.Verdict()
	isWorking := verdict.IsGood() || verdict == health.VerdictNotReady
	hasFindings := len(report.Findings) > 0 && !report.IsUnmonitored()

	switch {
	case current.Reconcile.Deleted:
		return condition.Condition{}, false
	case !isWorking && hasFindings:
		return report.WorstFinding(), verdict == health.VerdictUnknown || health.AreAboutWorkers(report.Findings)
	case rollout.Problem.IsSet() && !rollout.RolloutActive: // Kubernetes does not answer
		return rollout.Problem, rollout.Transient
	case watched.IsSet() && !rollout.RolloutActive: // an active rollout halts instead
		return watched, true
	case !current.Reconcile.Observed: // the report is that of an earlier reconcile
		return current.SyncReason(), true
	case !isWorking && current.Reconcile.PlanDone && !current.Reconcile.Finished: // without credentials, only AWS says whether the instances work
		return result.Report.MainCondition(), true
	}
	return condition.Condition{}, false
}

// needsPerson reports whether the cluster's work has failed, or cannot continue without a user.
func needsPerson(result Result) bool {
	reconciled := result.Status.Reconcile
	failures := []status.Outcome{status.OutcomeError, status.OutcomeRefused, status.OutcomeFailed}
	hasFailed := slices.Contains(failures, reconciled.Outcome)
	isStuck := reconciled.Stuck || result.Report.StalledFor > 0

	// A cluster whose plan is blocked may give up its slot before its regression has become a halt.
	rollout := result.Report.Rollout
	hasRegressed := rollout.RolloutActive && rollout.Problem.IsSet() && !rollout.Transient && !result.Mode.AppliesPlan()
	return hasFailed || isStuck || hasRegressed || result.Status.Operation.Halted || result.Planned.Halted()
}

// wasApplied reports whether the cluster's own records say that it has completely applied the planned manifests before.
func wasApplied(planned planning.Planned) bool {
	return planned.Drift != nil && planned.Drift.PreviouslyApplied
}

// hasBegun reports whether the cluster's own records say that it has begun to apply the manifests, and has not finished.
func hasBegun(planned planning.Planned, manifests desired.Cluster) bool {
	isUnfinished := planned.Drift != nil && planned.Drift.Unfinished
	beginsStep := planned.Rotation.Write.IsSet()
	return planned.Accepted.SpecDigest == manifests.SpecDigest && isUnfinished && !beginsStep
}
