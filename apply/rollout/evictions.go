package rollout

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// ClaimEvictions is [eviction.Ledger.Claim] for the drain of a worker.
func (t *Tracker) ClaimEvictions(id string) kube.KeptPods {
	if t.acceptsPendingPods() {
		return kube.KeptPods{}
	}
	return t.ledger.Claim(t.describeDrain(id))
}

func (t *Tracker) describeDrain(id string) eviction.Request {
	instance := t.instances[id]
	return eviction.Request{
		Node:      t.node(id).Name,
		IsRemoval: t.Record.Removal.Drains[id] != nil,
		AwaitsFix: func(node eviction.Node) bool {
			return t.isFromEarlierCommit(instance) && t.isFromEarlierCommit(t.instances[node.Instance]) && node.Draining.IsZero()
		},
		CannotWait: func(pod kube.Pod) bool { return t.needsReplacementNode(pod, instance) },
	}
}

// AwaitOtherReplicas returns a condition if the drain of an instance must keep a pod of a workload whose other pods fail on their
// nodes.
func (t *Tracker) AwaitOtherReplicas(id string) condition.Condition {
	if t.acceptsPendingPods() {
		return condition.Condition{}
	}
	return t.ExplainKept(id, t.ledger.ListHeldBack(t.describeDrain(id)))
}

// ExplainKept returns why the workloads of the pods that the drain of an instance keeps have not recovered, or zero.
func (t *Tracker) ExplainKept(id string, kept []string) condition.Condition {
	if _, isStranded := t.stranded[id]; isStranded && len(kept) > 0 {
		return t.AwaitEvictedPods(id)
	}

	var waits []condition.Condition
	for _, pod := range t.ledger.PodsOn(t.node(id).Name) {
		if _, isFailing := t.problems[evictedPrefix+pod.Workload]; isFailing && slices.Contains(kept, pod.Name) {
			waits = append(waits, t.describeWatch(evictedPrefix+pod.Workload))
		}
	}
	return condition.First(sortByUrgency(waits)...)
}

// AwaitsFix reports whether a later commit replaces the nodes that were to take the pods of an instance. Those must go first.
func (t *Tracker) AwaitsFix(id string) bool {
	return !t.isFromEarlierCommit(t.instances[id]) && slices.ContainsFunc(t.cluster().Members(), t.isFromEarlierCommit)
}

// needsReplacementNode reports whether the pod's workload waits for room that only the termination of the instance can bring.
func (t *Tracker) needsReplacementNode(pod kube.Pod, instance topology.Instance) bool {
	group := t.findGroup(cmp.Or(instance.Group, instance.Pool))
	isReplacedOnlyOnceGone := !group.Ref.IsZero() && !group.GrowsForPods
	if !isReplacedOnlyOnceGone || t.plan.surplus[instance.ID] || !t.ledger.HasUnscheduledPod(pod.Workload) {
		return false
	}

	// Another node helps only if a node of the new template accepts the pod, or if there is no such node yet to judge by.
	hasNewNode := false
	for _, other := range topology.ActiveInstances(group.Ref, t.in.Instances) {
		node := t.node(other.ID)
		if !instance.Pool.IsZero() && !node.Ready && t.isBootingWorker(other.ID) {
			return false // Karpenter has filled the pool with a node for the pending pod
		}
		if node.Ready && other.Template == group.Template {
			if pod.Placement.RejectionReason(node.InZone(instance.Zone)) == "" {
				return true
			}
			hasNewNode = true
		}
	}
	return !hasNewNode
}
