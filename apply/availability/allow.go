// Package availability decides whether a set of workers may leave service at the same time.
//
// It is for workers what apply/quorum is for the control plane. [Allow] asks only the present. It knows nothing of rollouts, and has
// no exemption by a node's age or by the reason for its removal. A [Gate] calls it for each permit. The status, the pace and the halts
// may all be wrong, and service must survive that. See docs/development/design.md#node-removal.
//
// A load balancer is owed the most healthy targets that it has had since the work began, and no more than the nodes that are
// wanted now. A surge does not raise that, nor does the successor of a renamed group. Where targets follow pods, it is no more
// than the nodes that those pods can make healthy. Groups that have never had a healthy target are counted on only if all others
// are deleted. A target that fails in another group holds up a rollout, if both groups share the load balancer.
package availability

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Allow returns the zero condition if these workers of one group may leave service now, and otherwise what they wait for. leaving has
// their instance IDs. The condition names the last.
func Allow(now Observation, owed Owed, leaving []string) condition.Condition {
	leaving = slices.DeleteFunc(slices.Clone(leaving), func(id string) bool { return now.Workers[id] == Worker{} })
	if len(leaving) == 0 {
		return condition.Condition{} // they are terminating already
	}

	request := request{Observation: now, instance: leaving[len(leaving)-1], leaves: map[string]bool{}}
	request.group = now.Workers[request.instance].Group
	for _, id := range leaving {
		request.leaves[id] = true
	}

	// Nodes are counted apart from targets. Say a group has 4 nodes and maxUnavailable 1, and the ingress pods behind its load
	// balancer are down. No node is a healthy target, so by the targets alone, all 4 could go at once, with every other pod on them.
	waits := []condition.Condition{request.checkNodes()}
	for _, balancer := range now.Balancers {
		waits = append(waits, request.checkTargets(balancer, owed))
	}
	waits = append(waits, request.checkZones())
	return condition.First(waits...)
}

// A request is one question to [Allow].
type request struct {
	Observation
	leaves map[string]bool
	// instance is the last of them, and group is theirs.
	instance string
	group    topology.Ref
}

// checkNodes returns a wait if the group would have fewer available nodes than it wants, less maxUnavailable.
func (r request) checkNodes() condition.Condition {
	left, lost := 0, 0
	cordoned := ""
	for id, worker := range r.Workers {
		switch {
		case worker.Group != r.group:
			continue
		case worker.IsAvailable() && r.leaves[id]:
			lost++
		case worker.IsAvailable():
			left++
		case worker.Ready && !worker.Draining:
			cordoned = max(cordoned, id)
		}
	}

	needed := r.Groups[r.group].Wanted - r.Groups[r.group].MaxUnavailable
	if lost == 0 || left >= needed {
		return condition.Condition{}
	}

	others := ""
	if cordoned != "" {
		others = "; the node of " + cordoned + " is cordoned, and counts once an operator uncordons it"
	}
	return condition.Of(condition.NodesNeeded, "instance", r.instance, "group", r.group, "needed", needed, "left", left, "others", others)
}

// checkTargets returns a wait if a load balancer would have fewer healthy targets than it is owed, less maxUnavailable.
func (r request) checkTargets(balancer Balancer, owed Owed) condition.Condition {
	wait := func(why string) condition.Condition {
		return condition.Of(condition.TargetsNeeded, "instance", r.instance, "balancer", balancer.Name(), "why", why, "id", IgnoreAs(balancer.Balancer))
	}

	// A node that Quorate has cordoned stays healthy until a Service's controller has reacted, but it must not be counted on.
	left, lost := 0, 0
	departures := 0 // the nodes with healthy targets that are on their way out
	unhealthy := ""
	for id, worker := range r.Workers {
		state, healthy := balancer.Targets[id], balancer.CountHealthy(id)
		mayServe := worker.Ready && !worker.Draining && balancer.MayTarget(r.group)
		isLost := r.leaves[id] && mayServe

		switch {
		case isLost && balancer.Err != nil:
			return wait("cannot be read: " + awscall.Explain(balancer.Err))
		case r.leaves[id] && healthy > 0, isLost && mayRecover(balancer, owed, id):
			lost += max(1, healthy)
			departures++
		case healthy > 0 && worker.Draining:
			departures++
		case healthy > 0:
			left += healthy
		case isFailing(state) && !worker.Draining:
			unhealthy = max(unhealthy, id)
		}
	}
	if lost == 0 || r.hasSuccessors(balancer) {
		return condition.Condition{}
	}
	if r.IsEmptied(balancer) {
		return r.checkEmptying(balancer)
	}

	owes := r.countOwed(balancer, owed)
	needed := owes - r.Groups[r.group].MaxUnavailable

	// Where targets follow pods, no new node becomes healthy until a drain has moved a pod to it. With 2 ingress pods on 2 nodes and
	// maxUnavailable 0, a drain would leave 1 of the 2 targets that are needed, however many nodes the surge adds, and the rollout
	// would never begin. So one may go while the load balancer has all that it is owed, and no other is on its way out.
	if balancer.FollowsPods() {
		isComplete := left+lost >= owes
		switch {
		case left == 0 && balancer.Pods > 1:
			return wait("would have no healthy target; move one of its pods to another node first")
		case isComplete && departures == 1:
			return condition.Condition{}
		}
	}
	if left >= needed || r.canSpareFailing(balancer, owed) {
		return condition.Condition{}
	}
	if unconfirmed := r.checkZonesOf(balancer); unconfirmed.IsSet() && r.hasUnusedTarget(balancer) {
		return unconfirmed
	}

	why := fmt.Sprintf("needs %d healthy targets and would have %d", needed, left)
	if unhealthy != "" && !balancer.FollowsPods() {
		why += fmt.Sprintf("; %s is %s", unhealthy, balancer.Targets[unhealthy])
	}
	return wait(why)
}

func (r request) hasUnusedTarget(balancer Balancer) bool {
	return slices.Contains(slices.Collect(maps.Values(balancer.Targets)), actual.TargetUnused)
}

// mayRecover reports whether a target has served during the change, and only fails its check just now. A restart of the ingress does
// that to one node after the other, and each would otherwise be free to go for good in that moment.
func mayRecover(balancer Balancer, owed Owed, id string) bool {
	_, hasServed := slices.BinarySearch(owed[balancer.Ref].Served, id)
	return hasServed && !balancer.FollowsPods() && isFailing(balancer.Targets[id])
}

// canSpareFailing reports whether only failing targets leave, and their group has enough others without them. Its old targets that
// fail too count among those: if the failure passes they serve, and if it lasts, nothing is lost.
//
// Say both nodes of a group have stopped passing the check for good, and a revert surges by one. The load balancer is owed 2 targets,
// and has 1 until an old node has made room for the next. If only healthy targets counted, neither could ever go.
func (r request) canSpareFailing(balancer Balancer, owed Owed) bool {
	group := r.Groups[r.group]
	shrinks := group.Wanted < max(1, group.Size)

	kept := 0
	for id, worker := range r.Workers {
		isHealthy := balancer.CountHealthy(id) > 0
		switch {
		case r.leaves[id] && isHealthy:
			return false
		case r.leaves[id], worker.Draining, worker.Group != r.group:
			continue
		case isHealthy, worker.IsOld && mayRecover(balancer, owed, id):
			kept++
		case worker.IsOld && isFailing(balancer.Targets[id]) && !shrinks:
			kept++ // it has never served, but holds the place of a successor
		}
	}

	// A group that shrinks launches no successors, so it cannot make up later for what other groups lack.
	if shrinks {
		return kept >= max(1, r.countOwed(balancer, owed)-group.MaxUnavailable)
	}
	return kept >= group.Size-group.MaxUnavailable
}

// isFailing reports whether a target is checked, and does not pass yet or any more.
func isFailing(state actual.TargetState) bool {
	isChecked := state != "" && state != actual.TargetUnused && !state.IsDraining()
	return isChecked && state != actual.TargetHealthy
}

// hasSuccessors reports whether a healthy target stands in for each worker that leaves. Their group then still gives the load balancer
// all that it can, whatever other groups lack.
func (r request) hasSuccessors(balancer Balancer) bool {
	if balancer.TargetsPods && balancer.FollowsPods() {
		return false // a node may have many of its targets
	}

	left := 0
	for id, worker := range r.Workers {
		stays := !worker.Draining && !r.leaves[id]
		if worker.Group == r.group && stays && balancer.CountHealthy(id) > 0 {
			left++
		}
	}

	group := r.Groups[r.group]
	return group.Size > 0 && group.Wanted >= group.Size && left >= group.Size
}

// checkZones returns a wait if Auto Scaling would rebalance the zones. It then terminates an instance of its own choice, without a
// drain, in a zone that has two more than another.
func (r request) checkZones() condition.Condition {
	group := r.Groups[r.group]
	perZone := map[string]int{}
	for _, zone := range group.Zones {
		perZone[zone] = 0
	}

	var staying []string
	for id, worker := range r.Workers {
		if worker.Group == r.group && !worker.Detached && !r.leaves[id] {
			staying = append(staying, id)
			perZone[worker.Zone]++
		}
	}

	// A group that is left short launches the successors in its smallest zones.
	if len(group.Zones) == 0 || len(staying) < group.Wanted || r.Workers[r.instance].Detached {
		return condition.Condition{}
	}

	fewest := slices.Min(slices.Collect(maps.Values(perZone)))
	slices.Sort(staying)
	for _, id := range staying {
		if worker := r.Workers[id]; perZone[worker.Zone] >= fewest+2 && !worker.Protected {
			return condition.Of(condition.ZonesUnbalanced, "instance", r.instance, "other", id)
		}
	}
	return condition.Condition{}
}
