package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Input is everything that a status is built from. The zero value describes a cluster that needs no change.
type Input struct {
	Cluster desired.Cluster
	State   actual.State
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

	// AppliesPlan is set if the plan was applied. Otherwise Pause or Hold may give the reason.
	AppliesPlan bool
	Pause       condition.Condition
	Hold        Hold
	// Override is the confirmation ID with which a user overrode the rules in quorate.yaml, or empty.
	Override string
	Report   apply.Report
	// ExternalWait is what the cluster still waits for although the plan is empty, such as Karpenter replacing its nodes.
	ExternalWait condition.Condition

	// Restore is set while an etcd restore is running or confirmed.
	Restore condition.Condition
	// RestoreRuns is set if the reconcile has worked on a restore, and RestoreRequested if the manifests ask for a new one.
	RestoreRuns, RestoreRequested bool
	// RetryID is the ID that a user adds to quorate.dev/confirm to retry a rollout that halted after a health failure.
	RetryID string
	// Warnings need a user's attention, but do not keep the manifests from being applied.
	Warnings []condition.Condition
	Notices  []condition.Condition
	Images   Images
	// Stopped is set if the cluster is scaled to zero as its manifests ask, and Deleted if it is deleted as they ask.
	Stopped, Deleted bool
	// Summary says what the reconcile did, if none of its steps waits or has failed.
	Summary string
}

// A Hold says that the repository's rules, or a missing confirmation by a user, block the plan. The zero value blocks
// nothing.
type Hold struct {
	Active bool
	Reason condition.Condition
	// Refused means that waiting does not end the hold.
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
	// Paths has, by resource, the paths of the plan's differences that correct drift.
	Paths map[topology.Ref][]string
	// Findings has one condition for each drifted field or resource that is left to a person.
	Findings []condition.Condition
}

// Build computes the status from the facts of a reconcile, or of an inspection by a CLI command. It is a pure function.
func Build(in Input) Status {
	in = in.withRestoreFirst()

	s := Status{
		Name:       in.Cluster.Name,
		Region:     in.Cluster.Region,
		Kubernetes: in.oldestRunningVersion(),
		Health:     in.Health,
		Conditions: in.listConditions(),
		Notices:    in.Notices,
		Applied:    in.isApplied(),
		Summary:    in.Summary,
		Layout:     in.describeLayout(),
	}
	s.Drifted = in.Drift.Findings
	s.NoUsablePlan = in.hasFailure() || in.isRefused()
	s.Converged = s.Applied && !in.Drift.Reported.IsSet()

	// The progress deadline reads the sync state, and may replace it.
	s.Sync = in.classifySync(s)
	s = in.withProgressDeadline(s)
	s.Operation = in.describeOperation(s)
	s.Reconcile = in.describeReconcile(s)
	return s
}

func (in Input) oldestRunningVersion() (oldest string) {
	for _, instance := range in.State.Instances {
		version := strings.TrimPrefix(instance.KubernetesVersion, "v")
		if version == "" || instance.IsGone() || instance.IsInWarmPool() {
			continue
		}
		if oldest == "" || semver.Compare("v"+version, "v"+oldest) < 0 {
			oldest = version
		}
	}
	return oldest
}

// withRestoreFirst puts a running restore before whatever holds the plan, because the restore continues regardless. That is not
// so if it may be waiting for a new request, which is part of the plan.
func (in Input) withRestoreFirst() Input {
	if !in.RestoreRuns {
		return in
	}

	switch {
	case in.RestoreRequested && in.isPaused():
		in.Report.Paused = in.Pause
	case !in.RestoreRequested && in.State.HasControlPlane():
		in.Hold = Hold{}
	}
	return in
}

// classifySync returns the sync state: whether AWS matches the manifests and, if not, whether progress is being made. The first
// case that matches wins. s must have its conditions and Applied set.
func (in Input) classifySync(s Status) Sync {
	why := s.SyncReason()
	switch {
	case in.Locked:
		return Waiting
	case in.hasFailure() && in.Failure.Who == condition.Author:
		return Blocked
	case in.hasFailure():
		return Failed
	case in.isRefused() && in.StaleRead.IsSet():
		return Waiting
	case in.isRefused(), why.Is(condition.EtcdLeaderStuck):
		return Blocked
	case in.Report.State() == apply.Failed:
		return Failed
	case why.Is(condition.Paused), in.isPaused() && in.Report.Superseded:
		return Paused
	case in.isBlocking(why), in.Hold.Refused:
		return Blocked
	case in.Hold.Active, in.isUnreachable(), why.Is(condition.KarpenterLags, condition.ChangesToCome):
		return Waiting
	case s.Applied:
		return Synced
	case why.HasKnownEnd() && in.Report.StalledFor == 0 && in.operationKind() != Repair:
		return Waiting
	}
	return Progressing
}

// isBlocking reports whether the condition stops all progress until a user acts.
func (in Input) isBlocking(c condition.Condition) bool {
	switch {
	case !c.NeedsPerson(), c.Is(condition.Paused):
		return false
	case in.Hold.Active && c.Is(in.Hold.Reason.MessageID):
		return true
	case in.isRollingBack(), in.Report.Superseded:
		return false // a halt blocks only after the rollback, and only if no fix is pending
	}
	return c.Until.IsZero() // with a deadline, Quorate acts by itself at that time
}

// listConditions returns the conditions of the status, without duplicates. The main reason comes first, unless another
// condition blocks progress until a user acts.
func (in Input) listConditions() []condition.Condition {
	all := slices.Concat(
		[]condition.Condition{in.mainReason()},
		in.Refusals,
		in.listOtherFailures(),
		[]condition.Condition{in.Pause},
		in.listWaits(),
	)
	if in.Hold.Active {
		all = append(all, in.Hold.Reason)
	}

	warnings := append(slices.Clip(in.Warnings), in.Drift.Reported)
	if in.isApplied() {
		return uniqueConditions(slices.Concat(all, warnings))
	}

	all = uniqueConditions(in.mergeUnobservable(all))
	failed := in.hasFailure() || in.Report.State() == apply.Failed
	keepMainReasonFirst := failed || in.isRefused() || in.isPaused()
	if i := slices.IndexFunc(all, in.isBlocking); i > 0 && !keepMainReasonFirst {
		all = slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}

	if len(all) == 0 {
		return nil // the next reconcile verifies the changes; drift does not block that
	}
	return uniqueConditions(slices.Concat(all, warnings))
}

// mergeUnobservable keeps only one "cannot be observed" condition per message, instead of one per etcd member. If the cluster is
// known to be down, it replaces them with WaitsForCluster, because their remedy is about access and does not apply.
func (in Input) mergeUnobservable(all []condition.Condition) (kept []condition.Condition) {
	isDown := in.Health.State == health.Down && !in.Health.Expected
	for _, c := range all {
		if c.IsUnobservable() && isDown {
			c = condition.Of(condition.WaitsForCluster)
		}
		if !c.IsUnobservable() || !hasMessage(kept, c.MessageID) {
			kept = append(kept, c)
		}
	}
	return kept
}

// listOtherFailures returns the first failed step with each message, except for the message of the main reason.
func (in Input) listOtherFailures() (failures []condition.Condition) {
	if in.isRefused() {
		return nil
	}

	listed := []condition.MessageID{in.mainReason().MessageID}
	for _, out := range in.Report.Outcomes {
		if out.State == apply.Failed && !out.Reason.Is(listed...) {
			listed = append(listed, out.Reason.MessageID)
			failures = append(failures, out.Reason.WithSubject(out.Ref).Prefix(out.Ref.String()+": "))
		}
	}
	return failures
}

// listWaits returns what the reconcile waited for, except for steps that only wait for a pause to end or for the rules.
func (in Input) listWaits() []condition.Condition {
	return slices.DeleteFunc(in.Report.WaitReasons(), in.isPauseWait)
}

// isPauseWait reports whether a condition is the one with which steps wait for a pause to end, or for the rules.
func (in Input) isPauseWait(c condition.Condition) bool { return c.Is(in.Report.Paused.MessageID) }

func hasMessage(all []condition.Condition, id condition.MessageID) bool {
	return slices.ContainsFunc(all, func(c condition.Condition) bool { return c.Is(id) })
}

// uniqueConditions returns the conditions without zero values and duplicates.
func uniqueConditions(all []condition.Condition) (kept []condition.Condition) {
	for _, c := range all {
		if c.IsSet() && !slices.ContainsFunc(kept, c.IsSame) {
			kept = append(kept, c)
		}
	}
	return kept
}

// mainReason returns the main condition that the reconcile waits for or failed with.
func (in Input) mainReason() condition.Condition {
	why := in.Report.MainCondition()
	switch {
	case in.hasFailure():
		return in.Failure
	case in.isRefused() && in.StaleRead.IsSet():
		return in.StaleRead
	case in.isRefused():
		return in.Refusals[0]
	case in.Hold.Active && in.Report.State() != apply.Failed:
		why = in.holdReason()
	case in.hasOnlyBlockedWork():
		return in.Plan.Blocked[0]
	case in.Report.State() == apply.Done && in.ExternalWait.IsSet():
		return in.ExternalWait
	}

	// AWS's error only says that a resource is still in use, so name what uses it.
	if blockers := in.deletionBlockers(); len(blockers) > 0 && in.Report.State() == apply.Waiting {
		return condition.Of(condition.DeletionBlocked, "leftovers", printable.JoinFirst(blockers, 3, "; "))
	}
	return why
}

// holdReason returns why the rules or a missing confirmation block the plan. It adds a note if the commit only loosens
// the limits on rollouts and repairs, and the reason for the first repair, if there is one.
func (in Input) holdReason() condition.Condition {
	why := in.Hold.Reason
	if in.Plan.Empty() && in.Plan.HasRelaxedSettings() {
		why = why.Suffix("; the commit relaxes the limits on rollouts and repairs")
	}
	if len(in.Report.Repairs) > 0 {
		why = why.Suffix("; " + in.Report.Repairs[0].Reason.String())
	}
	return why
}

// deletionBlockers describes the resources outside Quorate's control that block the deletion of a cluster. It returns none until
// the instances are gone.
func (in Input) deletionBlockers() (blockers []string) {
	if !in.Plan.IsTeardown() || len(in.Plan.Instances) > 0 {
		return nil
	}

	for _, leftover := range in.State.Leftovers {
		if leftover.BlocksDeletion {
			blockers = append(blockers, fmt.Sprintf("%s %s: %s", leftover.Kind, leftover.ID, leftover.Reason))
		}
	}
	return blockers
}

func (in Input) hasFailure() bool { return in.Failure.IsSet() }

func (in Input) isRefused() bool { return len(in.Refusals) > 0 }

// isPaused reports whether a pause is what keeps the plan from running. It is false if a failure or a refusal would do so
// anyway.
func (in Input) isPaused() bool { return in.Pause.IsSet() && !in.hasFailure() && !in.isRefused() }

// isPlanDone reports whether nothing is left to change, regardless of the cluster's health.
func (in Input) isPlanDone() bool {
	if in.hasFailure() || in.Hold.Active || in.isRefused() {
		return false
	}
	return in.Plan.Empty() && len(in.Plan.Blocked) == 0 && in.Plan.UpgradeStep.IsLast()
}

// isApplied reports whether nothing is left to change or to wait for.
func (in Input) isApplied() bool { return in.isPlanDone() && in.Report.State() == apply.Done }

// hasOnlyBlockedWork reports whether the only work left is that of [diff.Plan.Blocked].
func (in Input) hasOnlyBlockedWork() bool {
	if in.hasFailure() || in.Hold.Active {
		return false
	}
	return len(in.Plan.Blocked) > 0 && in.Plan.Empty() && in.Report.State() == apply.Done
}

// isHaltedAndRolledBack reports whether a rollout has halted and its rollback is finished.
func (in Input) isHaltedAndRolledBack() bool {
	return in.Report.IsHaltedForAuthor() && !in.Report.Acted()
}

func (in Input) isRollingBack() bool {
	return in.Report.Halted && slices.ContainsFunc(in.Report.Repairs, isActiveRepair)
}

// isIdle reports whether nothing more will happen before the next commit or drift check.
func (in Input) isIdle() bool {
	switch {
	case in.hasFailure():
		return false
	case in.isRefused() && !in.Report.Recovering:
		return true
	}
	return in.isApplied() || in.hasOnlyBlockedWork() || in.isHaltedAndRolledBack() || in.Report.AtLimit
}

// isInFlight reports whether work has started that the next reconcile must continue.
func (in Input) isInFlight() bool {
	switch {
	case in.Report.Recovering:
		return !slices.ContainsFunc(in.Report.Repairs, func(r apply.Repair) bool { return r.Err != nil })
	case in.isIdle(), in.hasFailure(), in.Report.State() == apply.Failed:
		return false
	case in.Hold.Active, in.isPaused():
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

func (in Input) describeOperation(s Status) Operation {
	operation := Operation{
		Kind:      in.operationKind(),
		InFlight:  in.isInFlight(),
		StepsDone: len(in.Report.CompletedRefs()),
		Steps:     len(in.Report.Outcomes),
		Restore:   in.Restore,
		Halted:    in.Report.Halted && !in.Report.Superseded,
	}

	if step := in.Plan.UpgradeStep; step != nil {
		operation.UpgradeStep = fmt.Sprintf("upgrade step %d of %d, to %s", step.Number, step.Total, step.Version)
	}
	if operation.Halted {
		operation.Halt = in.describeHalt(s.Conditions)
	}
	return operation
}

func (in Input) operationKind() OperationKind {
	switch {
	case in.Plan.IsTeardown() && !in.Deleted:
		return Teardown
	case in.Restore.IsSet():
		return Restore
	case in.Plan.Stops():
		return Stop
	case in.Drift.Correcting:
		return DriftCorrection
	case len(in.Rollout.Stages) > 0, in.Report.Rollout.RolloutActive, in.Report.Halted:
		return Rollout
	case !in.Plan.Empty():
		return Update
	case slices.ContainsFunc(in.Report.Repairs, isActiveRepair):
		return Repair
	}
	return ""
}

// isActiveRepair reports whether Quorate or AWS is working on the repair. It is false for a repair that only tells a user what
// to do.
func isActiveRepair(r apply.Repair) bool { return r.Acted || !r.Reason.Who.IsPerson() }

// explainsHalt reports whether a condition gives the cause and the remedy of a halted rollout.
func explainsHalt(c condition.Condition) bool {
	return c.Is(condition.RollHalted, condition.HealthRegressed, condition.RemovalHalted)
}

// describeHalt returns the condition that explains a halt. During a rollback it builds one, because the rollback's own
// conditions have no remedy.
func (in Input) describeHalt(conditions []condition.Condition) condition.Condition {
	for _, c := range conditions {
		if explainsHalt(c) {
			return c
		}
	}
	if in.RetryID == "" || len(in.Report.Repairs) == 0 {
		return condition.Condition{}
	}

	rollback := in.Report.Repairs[0].Reason
	return condition.Of(condition.RollHalted, "story", rollback, "state", "", "confirm", in.RetryID).WithSince(rollback.Since)
}
