package repair

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
)

// workers carries the rules for a group without etcd members.
type workers struct{ input.WorkerGroup }

// workerRepairRules are applied in order, and the first that returns a remediation decides.
var workerRepairRules = []repairRule[workers]{
	workers.skipIfTemplateFailed,
	workers.checkLaunches,
	workers.skipUntilCanaryIsReady,
	workers.handleHealthyGroup,
	workers.skipIfControlPlaneDown,
	workers.terminateUnjoined,
}

// skipIfTemplateFailed repairs nothing in a halted group until it is rolled back. A successor would fail too.
func (w workers) skipIfTemplateFailed() action.Remediation {
	return noActionIf(w.Marks.IsHalted && w.Version != w.Marks.Halt.LastGoodVersion)
}

// checkLaunches reports failed launches of a group that is below its desired capacity.
func (w workers) checkLaunches() action.Remediation {
	if !w.CannotLaunch() {
		return action.Remediation{}
	}

	canHalt := w.ControlPlaneHealthy && !w.HasReadyNewInstance()
	return reportLaunchFailure(w.Group, canHalt)
}

// skipUntilCanaryIsReady repairs nothing until an instance of a new launch template is ready.
func (w workers) skipUntilCanaryIsReady() action.Remediation {
	return noActionIf(w.IsTemplateUnproven() && !w.HasReadyNewInstance())
}

func (w workers) handleHealthyGroup() action.Remediation {
	if !w.IsFull() {
		return action.Remediation{}
	}
	return clearRepairMarks(w.Group)
}

// skipIfControlPlaneDown terminates no worker while none can join.
func (w workers) skipIfControlPlaneDown() action.Remediation {
	return noActionIf(!w.ControlPlaneHealthy)
}

// establishedAgeFactor times the time limit for becoming ready is the age from which an instance has probably joined at some
// time. It may then have pods that cannot be drained.
const establishedAgeFactor = 4

// mayTerminate reports whether an instance that has failed to join in time may be terminated. A much older instance is exempt, unless
// its termination has already begun.
func (w workers) mayTerminate(worker health.Worker) bool {
	isEstablished := w.Now.Sub(worker.Launched) > establishedAgeFactor*w.ReadyLimit()
	return !isEstablished || w.Marks.Terminated.Instance == worker.ID
}

// maxConsecutiveTerminations is how many workers of a group are terminated in a row before an operator must act.
const maxConsecutiveTerminations = 3

// exceedsTerminationLimit reports whether terminating the instance would be one too many in a row.
func (w workers) exceedsTerminationLimit(worker health.Worker) bool {
	return w.Marks.Terminated.Count >= maxConsecutiveTerminations && w.Marks.Terminated.Instance != worker.ID
}

// terminateUnjoined terminates the oldest instance that never joined the cluster, fails at least two health checks, and
// succeeds in none. It does so only while no other instance is booting. After maxConsecutiveTerminations it waits for an
// operator: more instances do not fix a problem that keeps every new one from joining.
func (w workers) terminateUnjoined() action.Remediation {
	var late []health.Worker
	fallback := action.Remediation{Verb: noAction}
	for _, worker := range w.ActiveInstances() {
		isLeftToRollout := w.RolloutPending && !worker.New // it replaces broken old instances first
		if worker.Joined || isLeftToRollout {
			continue
		}

		switch {
		case !groupstatus.IsLate(worker.Launched, w.ReadyLimit(), w.Now):
			return action.Remediation{Verb: noAction} // still booting: wait to see whether it joins
		case w.mayTerminate(worker) && health.IsConfirmedBroken(worker.HealthChecks), w.exceedsTerminationLimit(worker):
			late = append(late, worker)
		default:
			fallback = w.reportUnconfirmed(worker)
		}
	}
	if len(late) == 0 {
		return fallback
	}

	oldest := slices.MinFunc(late, func(a, b health.Worker) int { return a.Launched.Compare(b.Launched) })
	return w.terminateWithinLimit(oldest)
}

// RemoveWorker returns the action that terminates a worker which never joined. A node that was briefly ready may have pods, so it is
// drained like any other.
func RemoveWorker(group input.Group, instance string) action.RemoveWorkers {
	return action.RemoveWorkers{
		Group:     group.Want,
		Reason:    action.ForRepair,
		Instances: []string{instance},
		Before:    RecordTermination(group, instance).Actions,
	}
}

// terminateWithinLimit terminates an instance that has not joined, or waits for an operator if that is one too many.
func (w workers) terminateWithinLimit(worker health.Worker) action.Remediation {
	if w.exceedsTerminationLimit(worker) {
		failures := fmt.Sprintf("instance %s of %s never joined (it %s), nor did %d before it",
			worker.ID, w.Ref, worker.NotReadyReason, w.Marks.Terminated.Count)
		reason := condition.Of(condition.ReplacementsFailing, "failures", failures)
		return action.Remediation{Verb: action.VerbWait, Instance: worker.ID, Reason: reason.WithSince(worker.Launched)}
	}

	failure := fmt.Sprintf("instance %s of %s did not join within %s (it %s)",
		worker.ID, w.Ref, printable.Duration(w.ReadyLimit()), worker.NotReadyReason)
	reason := condition.Of(condition.NodeEnded, "failure", failure, "group", w.Ref)
	return action.Remediation{Verb: action.VerbTerminate, Instance: worker.ID, Reason: reason.WithSince(worker.Launched)}
}

// reportUnconfirmed reports an instance that has not joined, but that Quorate may not terminate.
func (w workers) reportUnconfirmed(worker health.Worker) action.Remediation {
	reason := condition.Of(condition.WorkerNotReady,
		"instance", worker.ID,
		"group", w.Ref,
		"why", worker.NotReadyReason,
		"doubt", health.DescribeDoubt(worker.HealthChecks),
	)
	return action.Remediation{Verb: action.VerbWait, Instance: worker.ID, Advisory: true, Reason: reason}
}
