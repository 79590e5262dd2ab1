package availability

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Owed has what each load balancer has had since the work on the cluster began. It belongs to the load balancer, so a rename, a revert
// or a new commit does not reset it.
type Owed = map[topology.Ref]input.Owed

// UpdateOwed returns a copy of owed that includes an observation. A load balancer that the plan empties is owed nothing.
func UpdateOwed(owed Owed, now Observation) Owed {
	updated := Owed{}
	maps.Copy(updated, owed)

	for _, balancer := range now.Balancers {
		// Once it is detached, it looks like that of a Service, and any new worker would be expected to serve it.
		if !balancer.IsOfService() && !now.KeepsNodes(balancer) {
			delete(updated, balancer.Ref)
			continue
		}

		if entry := now.advanceOwed(balancer, owed); entry.Targets > 0 {
			updated[balancer.Ref] = entry
		}
	}
	return updated
}

// advanceOwed returns the entry of a load balancer, with the present included.
func (now Observation) advanceOwed(balancer Balancer, owed Owed) input.Owed {
	recorded := owed[balancer.Ref]
	isFirst := recorded.Targets == 0
	healthy := now.countHealthy(balancer)

	// A node and its successor count once, in a surge and in a rename. Otherwise a load balancer with five healthy targets and a broken
	// sixth in another group would be owed six as soon as the first new node served, and no old node could ever leave.
	present := 0
	for ref, count := range healthy {
		switch group := now.Groups[ref]; {
		case balancer.TargetsPods && balancer.FollowsPods():
			present += count
		case isFirst, group.Wanted > 0:
			present += min(count, group.Size)
		}
	}

	// A group that is yet to be created may be the successor of another, so it is expected to serve.
	var neverHealthy []topology.Ref
	for ref, group := range now.Groups {
		isNew := group.Size == 0 && group.Wanted > 0
		wasNeverHealthy := (isFirst && !isNew) || slices.Contains(recorded.NeverHealthy, ref)
		isRegistered := balancer.IsOfService() && group.Role == topology.Worker
		if isRegistered && wasNeverHealthy && healthy[ref] == 0 {
			neverHealthy = append(neverHealthy, ref)
		}
	}

	var served []string
	for id := range now.Workers {
		_, hasServed := slices.BinarySearch(recorded.Served, id)
		if !balancer.FollowsPods() && (hasServed || balancer.Targets[id] == actual.TargetHealthy) {
			served = append(served, id)
		}
	}
	slices.Sort(served)

	return input.Owed{
		Targets:      max(recorded.Targets, present),
		NeverHealthy: topology.SortRefs(neverHealthy),
		Served:       served,
		Workloads:    lists.Union(recorded.Workloads, balancer.Workloads),
	}
}

// countHealthy counts the healthy targets in each group that has any. Instances of other clusters are left out.
func (now Observation) countHealthy(balancer Balancer) map[topology.Ref]int {
	counts := map[topology.Ref]int{}
	for id, worker := range now.Workers {
		if healthy := balancer.CountHealthy(id); healthy > 0 {
			counts[worker.Group] += healthy
		}
	}
	return counts
}

// countOwed returns how many healthy targets a load balancer must keep: the most that it has had, and no more than the nodes, or the
// pods, that are wanted now.
func (now Observation) countOwed(balancer Balancer, owed Owed) int {
	entry := now.advanceOwed(balancer, owed)
	if balancer.FollowsPods() {
		return min(entry.Targets, balancer.MaxTargets)
	}

	// A Service has all workers as targets, although its DaemonSet may run in only some groups. The others cannot make up for a
	// scale-down of those.
	wanted, others := 0, 0
	for ref, group := range now.Groups {
		switch {
		case slices.Contains(entry.NeverHealthy, ref):
			others += group.Wanted
		case now.keeps(ref, balancer):
			wanted += group.Wanted
		}
	}

	// If all of those go, the others must take over.
	wanted = cmp.Or(wanted, others)

	if now.checkZonesOf(balancer).IsSet() {
		return min(entry.Targets, wanted)
	}

	// Auto Scaling chooses the zone of a surge. If the load balancer is not in that zone, the node can never stand in for an old one, and
	// would keep all of them in service. So it is not among those that are wanted, unless it is the last. The watch judges where that ends.
	usable := wanted
	for id, worker := range now.Workers {
		if worker.IsAvailable() && now.Groups[worker.Group].Wanted > 0 && balancer.Targets[id] == actual.TargetUnused {
			usable--
		}
	}
	return min(entry.Targets, wanted, max(1, usable))
}

// keeps reports whether the nodes of a group are registered with a load balancer once the plan is applied.
func (now Observation) keeps(ref topology.Ref, balancer Balancer) bool {
	group := now.Groups[ref]
	if balancer.IsOfService() {
		return group.Role == topology.Worker
	}

	// A target group has another kind of reference once the manifests name it.
	isSame := func(other topology.Ref) bool { return other.Name == balancer.Ref.Name }
	staysAttached := slices.Contains(balancer.Groups, ref) && !slices.Contains(group.Detaches, balancer.Ref.Name)
	return staysAttached || slices.ContainsFunc(group.Balancers, isSame)
}

// ListFailing returns the IDs of the workers that should be healthy in a load balancer, and are not.
func (now Observation) ListFailing(balancer Balancer, owed Owed) (ids []string) {
	for id, worker := range now.Workers {
		shouldServe := !slices.Contains(owed[balancer.Ref].NeverHealthy, worker.Group)
		if balancer.FollowsPods() {
			shouldServe = balancer.Hosts[id]
		}

		isCandidate := balancer.MayTarget(worker.Group) && worker.IsAvailable() && now.Groups[worker.Group].Role == topology.Worker
		isFine := balancer.Targets[id] == actual.TargetHealthy || balancer.Targets[id] == actual.TargetUnused
		if isCandidate && shouldServe && !isFine {
			ids = append(ids, id)
		}
	}

	slices.Sort(ids)
	return ids
}

// ListServing returns the groups whose nodes should be healthy in a load balancer: those that have a healthy target. If it has fewer
// than it is owed, the missing ones may have been the last of their group, so all count that may have had one.
func (now Observation) ListServing(balancer Balancer, owed Owed) map[topology.Ref]bool {
	serving := map[topology.Ref]bool{}
	total := 0
	for group, healthy := range now.countHealthy(balancer) {
		serving[group] = true
		total += healthy
	}

	isShort := total < now.countOwed(balancer, owed) || (total == 0 && owed[balancer.Ref].Targets > 0)
	for id, worker := range now.Workers {
		isTarget := balancer.Targets[id] != "" || slices.Contains(balancer.Groups, worker.Group)
		if isShort && isTarget && !slices.Contains(owed[balancer.Ref].NeverHealthy, worker.Group) {
			serving[worker.Group] = true
		}
	}
	return serving
}
