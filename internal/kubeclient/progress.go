package kubeclient

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
)

// Progress describes what a drain is still waiting for.
type Progress struct {
	// Terminating lists the terminating pods, as NAMESPACE/NAME.
	Terminating []string
	// Evicted counts those of them that this step has evicted.
	Evicted int
	// Lingering lists those of them whose grace period is over.
	Lingering []string
	// GraceEnds is when the last grace period ends, of the pods that were terminating already.
	GraceEnds time.Time
	// Kept lists the pods of [DrainOptions.Keep] that are still to be evicted.
	Kept kube.KeptPods
	// Blocked lists the pods that cannot be evicted now.
	Blocked []BlockedPod

	// Balancer names a load balancer that the instance must leave before any pod is evicted. The caller of Drain sets it.
	Balancer string
	// DrainedAt is when the drain of a worker that serves was first found complete. The caller of Drain sets it.
	DrainedAt time.Time
	// Overdue is set by the caller of Drain once the drain has exceeded its group's time limit and will not be forced.
	Overdue bool
	// EndsBy is set by the caller of Drain instead of Overdue, if the drain will end without an operator.
	EndsBy time.Time
	// BlockedForever is set if a blocked pod can never be evicted, and the drain is never forced.
	BlockedForever bool
}

// addTerminating records a pod that was terminating before this step of the drain.
func (p *Progress) addTerminating(pod corev1.Pod, now time.Time) {
	name := namespacedName(pod)
	p.Terminating = append(p.Terminating, name)

	if pod.DeletionTimestamp.After(p.GraceEnds) {
		p.GraceEnds = pod.DeletionTimestamp.Time
	}
	if !isInGracePeriod(pod, now) {
		p.Lingering = append(p.Lingering, name)
	}
}

// WaitCondition returns the status message that describes what the drain of an instance waits for. If the drain is overdue or
// blocked forever, it includes a remedy for an operator.
func (p Progress) WaitCondition(instance, zone string) condition.Condition {
	if p.Overdue {
		return condition.Of(condition.DrainOverdue,
			"instance", instance,
			"zone", zone,
			"left", p.Describe(),
			"remedy", p.remedy(),
		)
	}

	if p.BlockedForever {
		return condition.Of(condition.InstanceDraining,
			"instance", instance,
			"zone", zone,
			"left", p.Describe(),
			"remedy", p.remedy(),
		).WithActor(condition.Operator)
	}

	return condition.Of(condition.InstanceDraining,
		"instance", instance,
		"zone", zone,
		"left", p.Describe(),
		"remedy", "",
	).WithPeriod(time.Time{}, p.EndsBy)
}

// remedy returns what an operator can do to unblock the drain, or "" if nothing is left.
func (p Progress) remedy() string {
	deletePod := func(pod string) string {
		namespace, name, _ := strings.Cut(pod, "/")
		return "kubectl -n " + namespace + " delete pod " + name
	}

	switch {
	case p.Balancer != "":
		return "shorten the deregistration delay of " + p.Balancer
	case p.BlockedForever && len(p.Blocked) > 0:
		return "give its workload more replicas, a laxer budget or a controller; " +
			"to free only this node, run " + deletePod(p.Blocked[0].Pod)
	case len(p.Blocked) > 0:
		return "make the pod evictable, or run " + deletePod(p.Blocked[0].Pod)
	case len(p.Kept.All()) > 0:
		return "find out why its workload's other pods do not run, or run " + deletePod(p.Kept.All()[0])
	case len(p.Lingering) > 0:
		return "remove the pod's finalizers, if any, and run " + deletePod(p.Lingering[0]) + " --force"
	}
	return ""
}

// EndsByItself reports whether all that is left are pods within their grace period.
func (p Progress) EndsByItself() bool { return p.remedy() == "" }

// IsStuck reports whether the drain is overdue or has a blocked pod, so that it might not finish by itself.
func (p Progress) IsStuck() bool { return p.Overdue || len(p.Blocked) > 0 }

// IsDrained reports whether the drain is complete: no pod is left to evict, and no load balancer is draining connections.
func (p Progress) IsDrained() bool {
	podsLeft := len(p.Terminating) + len(p.Blocked) + len(p.Kept.All())
	return podsLeft == 0 && p.Balancer == ""
}

// Describe says what the drain waits for. It returns "" if the drain is complete.
func (p Progress) Describe() string {
	switch {
	case p.Balancer != "":
		return "connections from " + p.Balancer + " are draining"
	case len(p.Blocked) > 0:
		return printable.JoinFirst(p.Blocked, 1, "; ")
	case len(p.Kept.LaterWaves) > 0:
		return "pod " + p.Kept.LaterWaves[0] + " has no disruption budget, and stays until the evicted pods of its workload run again"
	case len(p.Kept.LastReplicas) > 0:
		return "pod " + p.Kept.LastReplicas[0] + " is the last ready pod of its workload, and stays until another one is ready"
	case len(p.Terminating) > 1:
		return "pod " + printable.JoinFirst(p.Terminating, 1, ", ") + " are terminating"
	case len(p.Terminating) == 1:
		return "pod " + p.Terminating[0] + " is terminating"
	}
	return ""
}

// BlockedPod is a pod that cannot be evicted now.
type BlockedPod struct {
	// Pod is NAMESPACE/NAME. Owner is KIND/NAME of the controller that would recreate the pod, or empty if there is none.
	Pod, Owner string
	// Reason says why the pod cannot be evicted and, if possible, how to fix that.
	Reason string
}

func (b BlockedPod) String() string {
	owner := ""
	if b.Owner != "" {
		owner = " of " + b.Owner
	}
	return "pod " + b.Pod + owner + ": " + b.Reason
}
