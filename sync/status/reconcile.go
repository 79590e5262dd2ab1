package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
)

// Reconcile is what one reconcile did, for the scheduler, the metrics and the rollout records.
type Reconcile struct {
	Outcome Outcome
	Requeue Requeue
	// RequeueAt is when the result of the repository's rules will change, such as when a maintenance window opens. It is
	// set only with [RequeueNever].
	RequeueAt time.Time
	// Rest is how long the cluster's API server is left alone, because of the number of pods that were listed.
	Rest time.Duration

	// PlanDone means that no change is left, whether the cluster works or not.
	PlanDone bool
	// Finished means that the operations also wait for nothing. Unlike [Status.Applied], it does not depend on the watch.
	Finished bool
	// Gated means that the rules or a missing confirmation by a user kept the plan from running. Refused means that
	// waiting does not end that, or that the plan has a forbidden change.
	Gated, Refused bool
	// Stuck means that Quorate can do no more: a rollout has halted, an AMI is deregistered, etcd is full, or resources outside
	// Quorate's control block a deletion.
	Stuck bool
	// Halts means that this reconcile has halted a rollout. The next one begins the rollback.
	Halts bool
	// Observed means that AWS was read, so that Paused and Stopped are known.
	Observed, Paused, Stopped, Deleted bool

	// Steps are the steps that ran, without those that waited for an earlier step.
	Steps []Step
	// WaitCodes has the code of every condition that the reconcile waited for.
	WaitCodes []condition.Code
	// CorrectedDrift is [Drift.Corrected].
	CorrectedDrift condition.Condition
	// Drift counts the resources that were changed outside Git, by the risk of correcting them.
	Drift           map[diff.Risk]int
	Images          Images
	EtcdUsage       []health.EtcdUsage
	EtcdMaintenance []etcd.MaintenanceAction
	Change          Change
}

// An Outcome summarizes a reconcile in one word.
type Outcome string

// The outcomes, in order of precedence. A reconcile gets the first one that applies.
const (
	OutcomeLocked    Outcome = "locked"    // another process had the lock on the cluster
	OutcomeError     Outcome = "error"     // it could not observe or plan
	OutcomeRefused   Outcome = "refused"   // the plan has a forbidden change
	OutcomeFailed    Outcome = "failed"    // AWS refused a step, or did not answer
	OutcomeConverged Outcome = "converged" // AWS matches the manifests, and works
	OutcomeChanged   Outcome = "changed"   // something was changed; there may be more
	OutcomeWaiting   Outcome = "waiting"   // nothing could be done yet
)

// Requeue says when the next reconcile is needed.
type Requeue int

// The values of [Requeue].
const (
	// RequeueNever waits for the next commit, drift check or change of health.
	RequeueNever Requeue = iota
	// RequeueSoon continues work that has started, or tries again to lock the cluster.
	RequeueSoon
	// RequeueUnreachable and RequeueFailed retry with increasing backoff.
	RequeueUnreachable
	RequeueFailed
)

// A Step is the effect of one step of the plan, and how it ended: done, waiting, failed or refused.
type Step struct{ Effect, State string }

// Images counts the instance groups whose AMI is outdated or deregistered.
type Images struct{ Outdated, Deregistered int }

// EtcdOperations returns the possible values of [etcd.MaintenanceAction.Operation].
func EtcdOperations() []string { return etcd.MaintenanceOperations }

func (in Input) describeReconcile(s Status) Reconcile {
	reconcile := Reconcile{
		Outcome:         in.classifyOutcome(s),
		Requeue:         in.decideRequeue(),
		Rest:            in.Report.Rollout.Rest,
		PlanDone:        in.isPlanDone(),
		Finished:        in.IsFinished(),
		Gated:           in.Blocker.Active || in.isBlockedByRotation(),
		Refused:         in.isRefused() || in.Blocker.Refused,
		Stuck:           in.isStuck(),
		Halts:           slices.ContainsFunc(in.Report.Repairs, func(r apply.Repair) bool { return r.Acted && r.Verb == action.VerbHalt }),
		Observed:        !in.hasFailure() || in.State.Topology.Len() > 0,
		Paused:          in.Pause.IsSet(),
		Stopped:         in.Stopped,
		Deleted:         in.Deleted,
		Steps:           in.listSteps(),
		Drift:           in.countDrift(),
		Images:          in.Images,
		EtcdUsage:       in.Report.EtcdUsage(),
		EtcdMaintenance: in.Report.Maintenance.Actions,
		Change:          in.describeChange(),

		CorrectedDrift: in.Drift.Corrected,
	}
	if reconcile.Requeue == RequeueNever && !in.isIdle() {
		reconcile.RequeueAt = in.Blocker.Until
	}

	for _, wait := range in.Report.WaitReasons() {
		reconcile.WaitCodes = append(reconcile.WaitCodes, wait.Code)
	}

	return reconcile
}

// listSteps returns the steps that ran, without those that waited for an earlier step.
func (in Input) listSteps() (steps []Step) {
	for _, outcome := range in.Report.Outcomes {
		if !outcome.BlockedBy.IsZero() {
			continue
		}

		step := Step{Effect: outcome.Effect.String(), State: string(outcome.State)}
		if outcome.Refused() {
			step.State = "refused"
		}
		steps = append(steps, step)
	}
	return steps
}

func (in Input) classifyOutcome(s Status) Outcome {
	switch {
	case in.Locked:
		return OutcomeLocked
	case in.hasFailure():
		return OutcomeError
	case in.isRefused():
		return OutcomeRefused
	case in.Report.State() == apply.Failed:
		return OutcomeFailed
	case s.Converged:
		return OutcomeConverged
	case in.Report.Acted():
		return OutcomeChanged
	}
	return OutcomeWaiting
}

func (in Input) decideRequeue() Requeue {
	// A probe sees that a subject has recovered, but only a reconcile reports the commit's success.
	awaitsRecovery := in.Watch.Wait.IsSet() && !in.Watch.Wait.Is(condition.Watching) && len(in.Watch.Damage) == 0

	switch {
	case in.IsFinished() && awaitsRecovery:
		return RequeueSoon
	case in.isIdle():
		return RequeueNever
	case in.isUnreachable():
		return RequeueUnreachable
	case in.Locked, in.isInFlight():
		return RequeueSoon
	case in.hasFailure(), in.Report.State() == apply.Failed:
		return RequeueFailed
	}
	return RequeueNever
}

// isStuck reports whether Quorate can do no more without a user: a deletion is blocked, etcd is full, an AMI is deregistered,
// a failed rollout has been rolled back, or a limit has been reached.
func (in Input) isStuck() bool {
	isEtcdFull := func(r apply.Repair) bool {
		return r.Reason.Is(condition.EtcdFull, condition.EtcdNeedsRoute)
	}
	switch {
	case len(in.deletionBlockers()) > 0 && !in.Report.Acted():
		return true
	case slices.ContainsFunc(in.Report.Repairs, isEtcdFull):
		return true
	}
	return in.hasOnlyBlockedWork() || in.isHaltedAndRolledBack() || in.Report.AtLimit
}

// countDrift counts drifted resources by their highest risk: those that the plan corrects, and those that are left to a user. While a new
// commit is being applied, only the latter are known.
func (in Input) countDrift() map[diff.Risk]int {
	var drifted diff.Plan
	if in.Drift.Known {
		drifted = in.Plan
	}
	drifted.Changes = slices.Concat(drifted.Changes, in.Drift.Uncorrected)

	counts := map[diff.Risk]int{}
	for _, change := range drifted.Changes {
		counts[drifted.RiskOf(change)]++
	}
	return counts
}

// maxRequeueDelay is half the time for which the service keeps a cluster's lease between two reconciles.
const maxRequeueDelay = time.Minute

// briefWaits normally end within seconds.
var briefWaits = []condition.MessageID{
	condition.ConnectionsDraining, condition.ContentUnknown, condition.DrainEnding, condition.InstanceDraining,
	condition.LeaseHeld, condition.LeftToNext, condition.NotShownYet,
}

// RequeueDelay returns the time until the next reconcile of a cluster with work in progress. Every reconcile reads all of the
// cluster's resources, so a wait that takes long is checked less often. With the default of 5 s for shortest, the delay is:
//
//   - 5 s if nothing is awaited, or something that takes seconds;
//   - 10 s for instances and health, as kops rolling-update waits between two successful validations;
//   - 30 s while the first new node of a group bakes, as kops waits after a failed validation;
//   - 1 min if only a person can end the wait.
//
// After a list of many pods it waits for longer, up to 30 s.
func (s Status) RequeueDelay(shortest time.Duration) time.Duration {
	endsByItself := func(c condition.Condition) bool { return !c.Who.IsPerson() }
	delay := 2 * shortest
	switch why := s.SyncReason(); {
	case s.Sync == Blocked && !slices.ContainsFunc(s.Conditions, endsByItself):
		delay = 12 * shortest
	case why.Is(condition.CanaryBaking):
		delay = 6 * shortest
	case !why.IsSet(), why.Is(briefWaits...):
		delay = shortest
	}

	rest := min(s.Reconcile.Rest, 6*shortest)
	return max(shortest, rest, min(delay, maxRequeueDelay))
}
