package availability

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

// Owed has the most healthy targets that each load balancer has had since the work on the cluster began. It belongs to the load
// balancer, so a rename, a revert or a new commit does not reset it.
type Owed = map[topology.Ref]int

// UpdateOwed returns a copy of owed that includes an observation.
func UpdateOwed(owed Owed, now Observation) Owed {
	updated := Owed{}
	maps.Copy(updated, owed)

	for _, balancer := range now.Balancers {
		if most := now.mostHealthy(balancer, owed); most > 0 {
			updated[balancer.Ref] = most
		}
	}
	return updated
}

// mostHealthy returns the recorded number of healthy targets, or the present one if that is higher.
//
// A surge does not count. Otherwise a load balancer with five healthy targets and a broken sixth in another group would be owed six
// as soon as the first new node served, and no old node could ever leave.
func (now Observation) mostHealthy(balancer Balancer, owed Owed) int {
	present := 0
	for group, healthy := range now.countHealthy(balancer) {
		present += min(healthy, now.Groups[group].Size)
	}
	return max(owed[balancer.Ref], present)
}

// countHealthy counts the healthy targets in each group that has any. Instances of other clusters are left out.
func (now Observation) countHealthy(balancer Balancer) map[topology.Ref]int {
	counts := map[topology.Ref]int{}
	for id, worker := range now.Workers {
		if balancer.Targets[id] == actual.TargetHealthy {
			counts[worker.Group]++
		}
	}
	return counts
}

// countOwed returns how many healthy targets a load balancer must keep: the most that it has had, and no more than the nodes, or the
// pods, that are wanted now.
func (now Observation) countOwed(balancer Balancer, owed Owed) int {
	healthy := now.countHealthy(balancer)

	// A Service has all workers as targets, although its DaemonSet may run in only one group. The others cannot make up for a
	// scale-down of that group. If it goes altogether, though, any of them may be its successor.
	isTakenOver := false
	for group := range healthy {
		isTakenOver = isTakenOver || (balancer.IsOfService() && now.Groups[group].Wanted == 0)
	}

	wanted := 0
	for ref, group := range now.Groups {
		isAttached := slices.Contains(balancer.Groups, ref) || slices.Contains(group.Balancers, balancer.Ref)
		mayTakeOver := isTakenOver && group.Role == topology.Worker
		if healthy[ref] > 0 || isAttached || mayTakeOver {
			wanted += group.Wanted
		}
	}

	if balancer.FollowsPods() {
		wanted = balancer.Nodes
	}
	return min(now.mostHealthy(balancer, owed), wanted)
}

// ListServing returns the groups whose nodes should be healthy in a load balancer: those that have a healthy target. If it has fewer
// than it once had, the missing ones may have been the last of their group, so all groups with a target count.
func (now Observation) ListServing(balancer Balancer, owed Owed) map[topology.Ref]bool {
	serving := map[topology.Ref]bool{}
	total := 0
	for group, healthy := range now.countHealthy(balancer) {
		serving[group] = true
		total += healthy
	}

	isShort := total < now.countOwed(balancer, owed) || (total == 0 && owed[balancer.Ref] > 0)
	for id, worker := range now.Workers {
		isTarget := balancer.Targets[id] != "" || slices.Contains(balancer.Groups, worker.Group)
		if isShort && isTarget {
			serving[worker.Group] = true
		}
	}
	return serving
}
