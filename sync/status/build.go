package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
)

// Build computes the status from the facts of a reconcile, or of an inspection by a CLI command. It is a pure function.
func Build(in Input) Status {
	in = in.withRestoreFirst()

	s := Status{
		Name:         in.Cluster.Name,
		Region:       in.Cluster.Region,
		Kubernetes:   in.oldestRunningVersion(),
		Health:       in.Health,
		Conditions:   in.listConditions(),
		Notices:      slices.Concat(in.listRotationNotices(), in.Upkeep.Notices(), in.Notices),
		Upkeep:       in.Upkeep,
		Applied:      in.IsSuccess(),
		Summary:      in.Summary,
		Layout:       in.describeLayout(),
		Drifted:      in.Drift.Findings,
		NoUsablePlan: in.hasFailure() || in.isRefused(),
	}
	s.Converged = s.Applied && !in.Drift.Reported.IsSet()

	if in.Irreversible {
		s.Conditions = condition.WithoutReverts(s.Conditions)
		s.Notices = condition.WithoutReverts(s.Notices)
	}

	// The progress deadline reads the sync state, and may replace it.
	s.Sync = in.classifySync(s)
	s = in.withProgressDeadline(s)
	s.Operation = in.describeOperation()
	s.Outlook = in.describeOutlook(s)
	s.Reconcile = in.describeReconcile(s)
	return s.mapRemedies(func(c condition.Condition) condition.Condition { return c.For(s.Target.commands) })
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
		in.Blocker = Blocker{}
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
	case in.isBlocking(why), in.Blocker.Refused:
		return Blocked
	case in.Blocker.Active, in.isUnreachable(), why.Is(condition.ChangesToCome):
		return Waiting
	case s.Applied:
		return Synced
	case in.IsFinished():
		return Waiting // for the watch
	case in.Report.StalledFor > 0:
		return Progressing // the progress deadline applies, whatever the wait has promised
	case why.Is(condition.KarpenterLags), why.HasKnownEnd() && in.operationKind() != Repair:
		return Waiting
	}
	return Progressing
}

// isBlocking reports whether the condition stops all progress until a user acts.
func (in Input) isBlocking(c condition.Condition) bool {
	switch {
	case !c.NeedsPerson(), c.Is(condition.Paused):
		return false
	case in.Blocker.Active && c.Is(in.Blocker.Reason.MessageID):
		return true
	case in.isRollingBack(), in.Report.Superseded:
		return false // a halt blocks only after the rollback, and only if no fix is pending
	}
	return c.Until.IsZero() // with a deadline, Quorate acts by itself at that time
}

func (in Input) describeOperation() Operation {
	operation := Operation{
		Kind:      in.operationKind(),
		InFlight:  in.isInFlight(),
		StepsDone: len(in.Report.CompletedRefs()),
		Steps:     len(in.Report.Outcomes),
		Restore:   in.Restore,
		Halted:    in.Report.Halted() && !in.Report.Superseded,
	}

	if step := in.Plan.UpgradeStep; step != nil {
		operation.UpgradeStep = fmt.Sprintf("upgrade step %d of %d, to %s", step.Number, step.Total, step.Version)
	}
	if operation.Halted {
		operation.Halt = in.Report.Halts[0].Reason
	}
	if in.Irreversible {
		operation.Halt = operation.Halt.WithoutRevert()
	}
	return operation
}

// operationKind returns the first kind that applies, in order of precedence.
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
	case len(in.Rollout.Stages) > 0, in.Report.Rollout.RolloutActive, in.Report.Halted():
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

// withProgressDeadline makes a status Blocked once its work has exceeded the progress deadline. A status that already says why
// nothing moves stays as it is.
func (in Input) withProgressDeadline(s Status) Status {
	if in.Report.StalledFor == 0 {
		return s
	}

	// A resource that has reached a limit does not explain why the others wait.
	var wait condition.Condition
	if i := slices.IndexFunc(s.Conditions, func(c condition.Condition) bool { return !c.IsLimit() }); i >= 0 {
		wait = s.Conditions[i]
	}
	isOnlyLimited := s.Sync == Blocked && s.SyncReason().IsLimit() && wait.IsSet() && !in.isBlocking(wait)
	if s.Sync != Progressing && !isOnlyLimited {
		return s
	}

	cause := "each reconcile finds the same changes to make"
	if wait.IsSet() {
		cause = wait.Cause()
	}
	remedy := cmp.Or(wait.Remedy(), "remove the cause of that wait")

	exceeded := condition.Of(condition.ProgressDeadlineExceeded,
		"time", in.Report.StalledFor.Truncate(time.Minute),
		"wait", cause,
		"remedy", remedy,
	)
	s.Conditions = slices.Insert(s.Conditions, 0, exceeded.WithSince(in.Report.QuietSince))
	s.Sync = Blocked
	return s
}
