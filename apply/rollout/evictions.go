package rollout

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// recordWaveSizes adds the replicated workloads that the rollout sees for the first time to [Record.WaveSizes].
func (t *Tracker) recordWaveSizes() {
	for id, pods := range t.workloads {
		if t.Record.WaveSizes[id] > 0 || len(pods.Ready) < 2 {
			continue
		}

		perNode := map[string]int{}
		for _, pod := range slices.Concat(pods.Ready, pods.Failing) {
			if pod.Node != "" {
				perNode[pod.Node]++
				t.Record.WaveSizes[id] = max(t.Record.WaveSizes[id], perNode[pod.Node])
			}
		}
	}
}

// ClaimEvictions returns the pods that the drain of a worker must keep for now, because nothing has shown yet that their
// successors can run. The other drains of this reconcile count the rest as evicted.
func (t *Tracker) ClaimEvictions(id string) (keep kube.KeptPods) {
	if t.acceptsPendingPods() {
		return keep
	}

	for _, pod := range t.listReadyPods(id) {
		canWait := !t.needsReplacementNode(pod, t.instances[id])
		if canWait && t.isLastReplica(pod) {
			keep.LastReplicas = append(keep.LastReplicas, pod.Name)
			continue
		}
		if canWait && t.exceedsWave(pod, id) {
			keep.LaterWaves = append(keep.LaterWaves, pod.Name)
		}

		// A pod of a later wave counts too, because it goes now if a disruption budget allows that.
		t.evicting[pod.Name] = true
	}
	return keep
}

// listReadyPods returns the ready, movable pods of an instance, oldest first. The newest is the one to keep: it may be a successor
// that tolerates the cordon, and then the drain does not wait for it.
func (t *Tracker) listReadyPods(id string) []kube.Pod {
	var pods []kube.Pod
	for _, pod := range t.podsByNode[t.node(id).Name] {
		if pod.Ready {
			pods = append(pods, *pod)
		}
	}
	slices.SortStableFunc(pods, func(a, b kube.Pod) int { return a.Created.Compare(b.Created) })
	return pods
}

// countStaying returns how many ready pods the pod's workload has without it, and without those that this reconcile evicts.
func (t *Tracker) countStaying(pod kube.Pod) (count int) {
	for _, other := range t.workloads[pod.Workload].Ready {
		if other.Name != pod.Name && !t.evicting[other.Name] {
			count++
		}
	}
	return count
}

// isLastReplica reports whether evicting a pod would leave a replicated workload without a ready one.
func (t *Tracker) isLastReplica(pod kube.Pod) bool {
	id := pod.Workload
	before := max(t.Record.Evicted[id], t.Record.Removal.Ready[id], t.Record.Unrecovered[id].Ready)
	if !t.Record.Active || t.Record.Baseline.Rebuilt {
		before = t.workloads[id].Wanted // the record of the drain is lost
	}

	// A workload that has lost its other pods during the rollout keeps its last one, whatever the cause.
	hadOtherPods := before > 1 || t.Record.WaveSizes[id] > 0

	isReplicated := hadOtherPods && t.workloads[id].Wanted > 1
	return isReplicated && !t.isIgnored(id) && t.countStaying(pod) == 0
}

// hasUnscheduledPod reports whether a pod of the workload waits for a node.
func (t *Tracker) hasUnscheduledPod(workload string) bool {
	return slices.ContainsFunc(t.workloads[workload].Failing, func(pod kube.Pod) bool { return pod.Node == "" })
}

// wavesPerWorkload makes a wave a quarter of the replicas, which is the default maxUnavailable of a Deployment.
const wavesPerWorkload = 4

// exceedsWave reports whether evicting a pod from an instance would leave its workload short of more than one wave of pods. A wave
// is what one node had or a quarter of the replicas, whichever is more.
func (t *Tracker) exceedsWave(pod kube.Pod, instance string) bool {
	id := pod.Workload
	if t.isIgnored(id) {
		return false
	}

	// A removal may be what brings back the pods that the rollout has lost, so it counts only the pods missing since its own drains.
	before := t.Record.Evicted[id]
	if t.Record.Removal.Drains[instance] != nil {
		before = t.Record.Removal.Ready[id]
	}
	needed := min(before, t.workloads[id].Wanted)
	staying := t.countStaying(pod)
	leaving := len(t.workloads[id].Ready) - staying

	missing := min(needed-staying, t.countOwed(id, before)+leaving)
	if t.isFromEarlierCommit(t.instances[instance]) {
		missing -= t.countAwaitingFix(id)
	}
	return missing > max(1, t.Record.WaveSizes[id], needed/wavesPerWorkload)
}

// countAwaitingFix counts the pods of a workload that fail on nodes of an earlier commit whose drains have yet to begin. A fix that
// waited for them would wait for itself.
func (t *Tracker) countAwaitingFix(workload string) (count int) {
	for _, pod := range t.workloads[workload].Failing {
		node := t.nodesByName[pod.Node]
		if node.Draining.IsZero() && t.isFromEarlierCommit(t.instances[node.Instance]) {
			count++
		}
	}
	return count
}

// AwaitOtherReplicas returns a condition if the drain of an instance must keep a pod of a workload whose other pods fail on their
// nodes. It is zero if one of those has no node: uncordoning the instance would attract that pod, only to evict it again.
func (t *Tracker) AwaitOtherReplicas(id string) condition.Condition {
	if t.acceptsPendingPods() {
		return condition.Condition{}
	}

	var kept []string
	for _, pod := range t.listReadyPods(id) {
		mustStay := t.isLastReplica(pod) || t.exceedsWave(pod, id)
		if mustStay && !t.hasUnscheduledPod(pod.Workload) {
			kept = append(kept, pod.Name)
		}
	}
	return t.ExplainKept(id, kept)
}

// ExplainKept returns why the workloads of the pods that the drain of an instance keeps have not recovered, or zero.
func (t *Tracker) ExplainKept(id string, kept []string) condition.Condition {
	if _, isStranded := t.stranded[id]; isStranded && len(kept) > 0 {
		return t.AwaitEvictedPods(id)
	}

	var waits []condition.Condition
	for _, pod := range t.podsByNode[t.node(id).Name] {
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
	if !isReplacedOnlyOnceGone || t.plan.surplus[instance.ID] || !t.hasUnscheduledPod(pod.Workload) {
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
