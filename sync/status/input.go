package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/actual/watch"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// Input is everything that a status is built from. The zero value describes a cluster that needs no change.
type Input struct {
	Cluster desired.Cluster
	State   actual.State
	Nodes   actual.Nodes
	Health  health.Report

	// Failure is why there is no plan, or why the plan could not be started.
	Failure condition.Condition
	// Locked is set if another process holds the lock on the cluster.
	Locked bool

	Plan    diff.Plan
	Rollout render.Rollout
	// Render returns the plan in the form that reviewers read. It may be nil.
	Render func() render.Plan
	// Refusals are the reasons for the plan's forbidden changes. Any of them keeps the whole plan from being applied.
	Refusals []condition.Condition
	// StaleRead is set if the refusals may be caused by an outdated read of AWS.
	StaleRead condition.Condition
	Drift     Drift

	// AppliesPlan is set if the plan was applied. Otherwise Pause or Blocker may give the reason.
	AppliesPlan bool
	Pause       condition.Condition
	Blocker     Blocker
	// Outlook is what the manifests wait for, also if a remedy is applied ahead of them.
	Outlook Outlook
	// Override is the confirmation ID with which a user overrode the rules in quorate.yaml, or empty.
	Override string
	// Waiting and AdmittedDone are those of [Change].
	Waiting      []string
	AdmittedDone bool

	Report apply.Report
	Watch  watch.Result
	// Irreversible is set while a change is in progress that a revert cannot undo.
	Irreversible bool
	// ExternalWait is what the cluster still waits for although the plan is empty, such as Karpenter replacing its nodes.
	ExternalWait condition.Condition
	Rotation     Rotation

	// Restore is set while an etcd restore is running or confirmed.
	Restore condition.Condition
	// RestoreRuns is set if the reconcile has worked on a restore, and RestoreRequested if the manifests ask for a new one.
	RestoreRuns, RestoreRequested bool
	// Warnings need a user's attention, but do not keep the manifests from being applied.
	Warnings []condition.Condition
	Notices  []condition.Condition
	Upkeep   upkeep.Report
	Images   Images
	// Stopped is set if the cluster is scaled to zero as its manifests ask, and Deleted if it is deleted as they ask.
	Stopped, Deleted bool
	// Summary says what the reconcile did, if none of its steps waits or has failed.
	Summary string
}

// A Blocker says that the repository's rules, or a missing confirmation by a user, block the plan. The zero value blocks
// nothing.
type Blocker struct {
	Active bool
	Reason condition.Condition
	// Refused means that waiting does not end it.
	Refused bool
	// Until is when the result of the rules will change. It is zero if that is unknown.
	Until time.Time
}

// Drift describes how AWS differs from the manifests that were last applied.
type Drift struct {
	// Known says that these manifests were fully applied before, so that every change of the plan corrects drift.
	Known bool
	// Correcting says that the plan undoes a change made outside Git.
	Correcting bool
	// Reported is set for drift whose correction waits for a commit or a confirmation. Uncorrected has the changes that would
	// correct it.
	Reported    condition.Condition
	Uncorrected []diff.Change
	// Findings has one condition for each drifted field or resource that is left to a person.
	Findings []condition.Condition
	// Corrected describes the drift that the reconcile has corrected, or is zero.
	Corrected condition.Condition
}

func (in Input) hasFailure() bool { return in.Failure.IsSet() }

func (in Input) isRefused() bool { return len(in.Refusals) > 0 }

// isPaused reports whether a pause is what keeps the plan from running. It is false if a failure or a refusal would do so
// anyway.
func (in Input) isPaused() bool { return in.Pause.IsSet() && !in.hasFailure() && !in.isRefused() }

// isPlanDone reports whether nothing is left to change, regardless of the cluster's health.
func (in Input) isPlanDone() bool {
	if in.hasFailure() || in.Blocker.Active || in.isRefused() {
		return false
	}
	return in.Plan.Empty() && len(in.Plan.Blocked) == 0 && in.Plan.UpgradeStep.IsLast()
}

// IsSuccess reports whether the work is finished, and the watch has no objection.
func (in Input) IsSuccess() bool { return in.IsFinished() && !in.Watch.Objects() }

// IsFinished reports whether nothing is left to change, and the operations wait for nothing.
func (in Input) IsFinished() bool {
	return in.isPlanDone() && in.Report.State() == apply.Done && !in.Rotation.IsOwed
}

// hasOnlyBlockedWork reports whether the only work left is that of [diff.Plan.Blocked].
func (in Input) hasOnlyBlockedWork() bool {
	if in.hasFailure() || in.Blocker.Active {
		return false
	}
	return len(in.Plan.Blocked) > 0 && in.Plan.Empty() && in.Report.State() == apply.Done
}

// isHaltedAndRolledBack reports whether a rollout has halted and its rollback is finished.
func (in Input) isHaltedAndRolledBack() bool {
	return in.Report.IsHaltedForAuthor() && !in.Report.Acted()
}

func (in Input) isRollingBack() bool {
	return in.Report.Halted() && slices.ContainsFunc(in.Report.Repairs, isActiveRepair)
}

// isIdle reports whether nothing more will happen before the next commit or drift check.
func (in Input) isIdle() bool {
	switch {
	case in.hasFailure():
		return false
	case in.isRefused() && !in.Report.Recovering, in.isBlockedByRotation():
		return true
	}
	return in.IsFinished() || in.hasOnlyBlockedWork() || in.isHaltedAndRolledBack() || in.Report.AtLimit
}

// isInFlight reports whether work has started that the next reconcile must continue.
func (in Input) isInFlight() bool {
	switch {
	case in.Report.Recovering:
		return !slices.ContainsFunc(in.Report.Repairs, func(r apply.Repair) bool { return r.Err != nil })
	case in.isIdle(), in.hasFailure(), in.Report.State() == apply.Failed:
		return false
	case in.Blocker.Active, in.isPaused():
		return in.isFinishingWork()
	}
	return true
}

// isFinishingWork reports whether a paused or blocked plan still has work that must not be left half done, such as a repair or a
// node replacement that has started.
func (in Input) isFinishingWork() bool {
	for _, repair := range in.Report.Repairs {
		if repair.Reason.Who == condition.Service || repair.Err != nil {
			return true
		}
	}
	for _, outcome := range in.Report.Outcomes {
		if outcome.State == apply.Waiting && outcome.BlockedBy.IsZero() && !in.isPauseWait(outcome.Reason) {
			return true
		}
	}
	return in.Report.Acted() || len(in.Report.NotReady) > 0
}

// isUnreachable reports whether the manifests are applied, and the only problem is that Kubernetes or etcd does not answer.
func (in Input) isUnreachable() bool {
	if !in.isPlanDone() || !in.Drift.Known || in.Report.Acted() {
		return false
	}
	isKnownFault := func(c condition.Condition) bool { return !c.IsUnobservable() }
	return in.Report.State() == apply.Waiting && !slices.ContainsFunc(in.Report.WaitReasons(), isKnownFault)
}
