package rollout

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
)

// A halt without a rollback leaves its failed instance running. That instance has had its time, and would halt a retry at once. So
// the retry begins by replacing it.

// replaceFailedWorker terminates a worker of the halted attempt that has never joined, or that still fails its validation.
func replaceFailedWorker(group input.WorkerGroup) action.Remediation {
	if !group.ControlPlaneHealthy {
		return action.Remediation{} // its successor could not join either
	}

	for _, worker := range group.ActiveInstances() {
		hasFailed := !worker.Joined || worker.ID == group.Health.Instance
		if worker.New && hasFailed && isLeftFromHalt(group.Group, worker.Launched) {
			return replaceForRetry(group.Group, worker.ID)
		}
	}
	return action.Remediation{}
}

// replaceFailedControlPlaneNode is [replaceFailedWorker] for the control plane. The quorum gate still has to agree.
func replaceFailedControlPlaneNode(group input.ControlPlaneGroup) action.Remediation {
	instance := group.OnlyInstance()
	if group.RolloutPending || !group.RunsUnprovenTemplate(instance) || !isLeftFromHalt(group.Group, instance.Launched) {
		return action.Remediation{}
	}

	isFailing := len(group.Problems) > 0
	mayBeInnocent := group.WaitsToJoin || group.HasExternalFault() || group.IsUnobservable()
	hasOtherCause := isFailing && mayBeInnocent
	neverJoined := isFailing && !instance.HasReadyAfterTag
	if hasOtherCause || (!neverJoined && instance.ID != group.Health.Instance) {
		return action.Remediation{}
	}
	return replaceForRetry(group.Group, instance.ID)
}

// isLeftFromHalt reports whether an instance of the new template was launched before the retry, and has had its time to boot.
func isLeftFromHalt(group input.Group, launched time.Time) bool {
	isRetried := group.IsTemplateUnproven() && !group.HasNewerTemplate && launched.Before(group.BootCanary.RetriedAt)
	return isRetried && groupstatus.IsLate(launched, group.ReadyLimit(), group.Now)
}

func replaceForRetry(group input.Group, instance string) action.Remediation {
	failure := fmt.Sprintf("instance %s of %s failed before the retry", instance, group.Ref)
	reason := condition.Of(condition.NodeEnded, "failure", failure, "group", group.Ref)
	return action.Remediation{Verb: action.VerbTerminate, Instance: instance, Reason: reason.WithSince(group.BootCanary.RetriedAt)}
}
