package eviction

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
)

// A Request asks which pods a drain may take from a node.
type Request struct {
	// Node is the name of the node.
	Node string
	// IsRemoval is set for a scale-down or a rollback.
	IsRemoval bool
	// IsYetToFix reports whether this drain is part of a fix that has yet to reach a node. It does not wait for the pods that fail there.
	IsYetToFix func(Node) bool
	// CannotWait reports whether the successors of a pod need room that only the end of this drain can bring.
	CannotWait func(kube.Pod) bool
}

// Claim returns the pods that a drain must keep for now, because nothing has shown yet that their successors can run. The other drains
// of this reconcile count the rest as evicted.
func (l *Ledger) Claim(drain Request) (keep kube.KeptPods) {
	for _, pod := range l.ListReadyPods(drain.Node) {
		canWait := !drain.CannotWait(pod)
		if canWait && l.isLastReplica(pod) {
			keep.LastReplicas = append(keep.LastReplicas, pod.Name)
			continue
		}
		if canWait && l.exceedsWave(pod, drain) {
			keep.LaterWaves = append(keep.LaterWaves, pod.Name)
		}

		// A pod of a later wave counts too, because it goes now if a disruption budget allows that.
		l.evicting[pod.Name] = true
	}
	return keep
}

// ListHeldBack names the pods that a drain would keep because others of their workloads fail on their nodes. It leaves out a workload
// with a pod that has no node: uncordoning this one would attract that pod, only to evict it again.
func (l *Ledger) ListHeldBack(drain Request) (names []string) {
	for _, pod := range l.ListReadyPods(drain.Node) {
		mustStay := l.isLastReplica(pod) || l.exceedsWave(pod, drain)
		if mustStay && !l.HasUnscheduledPod(pod.Workload) {
			names = append(names, pod.Name)
		}
	}
	return names
}

// isLastReplica reports whether evicting a pod would leave a replicated workload without a ready one.
func (l *Ledger) isLastReplica(pod kube.Pod) bool {
	id := pod.Workload
	entry := l.entries[id]

	// A workload that has lost its other pods during the rollout keeps its last one, whatever the cause.
	before := max(entry.Ready, entry.ReadyAtRemoval, l.Best[id])
	hadOtherPods := before > 1 || entry.WaveSize > 0 || l.IsIncomplete

	isReplicated := hadOtherPods && l.Workloads[id].Wanted > 1
	return isReplicated && !l.isIgnored(id) && l.countStaying(pod) == 0
}

// ListReadyPods returns the ready, movable pods of a node, oldest first. The newest is the one to keep: it may be a successor
// that tolerates the cordon, and then the drain does not wait for it.
func (l *Ledger) ListReadyPods(node string) []kube.Pod {
	var pods []kube.Pod
	for _, pod := range l.podsByNode[node] {
		if pod.Ready {
			pods = append(pods, *pod)
		}
	}
	slices.SortStableFunc(pods, func(a, b kube.Pod) int { return a.Created.Compare(b.Created) })
	return pods
}

// countStaying returns how many ready pods the pod's workload has without it, and without those that this reconcile evicts.
func (l *Ledger) countStaying(pod kube.Pod) (count int) {
	for _, other := range l.Workloads[pod.Workload].Ready {
		if other.Name != pod.Name && !l.evicting[other.Name] {
			count++
		}
	}
	return count
}

// HasUnscheduledPod reports whether a pod of the workload waits for a node.
func (l *Ledger) HasUnscheduledPod(workload string) bool {
	return slices.ContainsFunc(l.Workloads[workload].Failing, func(pod kube.Pod) bool { return pod.Node == "" })
}

// wavesPerWorkload makes a wave a quarter of the replicas, which is the default maxUnavailable of a Deployment.
const wavesPerWorkload = 4

// exceedsWave reports whether evicting a pod would leave its workload short of more than one wave of pods. A wave is what one node had
// or a quarter of the replicas, whichever is more.
//
// Say a Deployment without a disruption budget has 12 replicas on 12 nodes, and the pace drains 6 nodes at once. If its pods crash on
// the new nodes, half of it would be gone before the first failure shows. In waves of 3, the other 9 keep running until successors are
// ready.
func (l *Ledger) exceedsWave(pod kube.Pod, drain Request) bool {
	id := pod.Workload
	if l.isIgnored(id) {
		return false
	}

	entry := l.entries[id]
	before := entry.Ready
	if drain.IsRemoval {
		before = entry.ReadyAtRemoval
	}

	pods := l.Workloads[id]
	needed := min(before, pods.Wanted)
	staying := l.countStaying(pod)
	leaving := len(pods.Ready) - staying

	missing := min(needed-staying, l.countOwed(id, before)+leaving)
	for _, failing := range pods.Failing {
		if drain.IsYetToFix(l.Nodes[failing.Node]) {
			missing--
		}
	}
	return missing > max(1, entry.WaveSize, needed/wavesPerWorkload)
}

func countMostPerNode(pods health.Workload) (most int) {
	perNode := map[string]int{}
	for _, pod := range slices.Concat(pods.Ready, pods.Failing) {
		if pod.Node != "" {
			perNode[pod.Node]++
			most = max(most, perNode[pod.Node])
		}
	}
	return most
}
