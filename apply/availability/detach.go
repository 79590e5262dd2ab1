package availability

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// AllowDetachment returns the zero condition if a group may be detached from the load balancers that the plan takes from it, and
// otherwise what that waits for. Auto Scaling deregisters all its instances at once, so the other groups must serve without them.
func AllowDetachment(now Observation, owed Owed, group topology.Ref) condition.Condition {
	for _, balancer := range now.Balancers {
		if !slices.Contains(now.Groups[group].Detaches, balancer.Ref.Name) {
			continue
		}
		wait := func(why string) condition.Condition {
			return condition.Of(condition.DetachmentWaits, "group", group, "balancer", balancer.Name(), "why", why, "id", IgnoreAs(balancer.Balancer))
		}

		left, lost := 0, 0
		for id, worker := range now.Workers {
			switch {
			case worker.Group == group && (balancer.CountHealthy(id) > 0 || mayRecover(balancer, owed, id)):
				lost++
			case !worker.Draining && now.keeps(worker.Group, balancer):
				left += balancer.CountHealthy(id)
			}
		}

		switch needed := now.countOwed(balancer, owed); {
		case now.IsEmptied(balancer) && now.checkEmptying(balancer).IsSet():
			return now.checkEmptying(balancer)
		case balancer.Err != nil && !now.IsEmptied(balancer):
			return wait("cannot be read: " + awscall.Explain(balancer.Err))
		case lost > 0 && left < needed:
			return wait(fmt.Sprintf("needs %d healthy targets and would have %d", needed, left))
		}
	}
	return condition.Condition{}
}

// IsEmptied reports whether a load balancer may serve now, and has no node once the plan is applied. Its targets
// then leave only with a confirmation.
func (now Observation) IsEmptied(balancer Balancer) bool {
	if now.KeepsNodes(balancer) {
		return false
	}

	for ref := range now.countHealthy(balancer) {
		if now.Groups[ref].Role == topology.Worker {
			return true
		}
	}
	return balancer.Err != nil && slices.ContainsFunc(balancer.Groups, func(ref topology.Ref) bool { return now.Groups[ref].Role == topology.Worker })
}

// checkEmptying returns a wait until a user has agreed that a load balancer loses its last target.
func (now Observation) checkEmptying(balancer Balancer) condition.Condition {
	switch {
	case now.Emptying.Confirmed:
		return condition.Condition{}
	case now.Emptying.ID == "":
		return condition.Of(condition.LeftToNext, "why", "load balancer "+balancer.Name()+" has got a healthy target since the plan was made")
	}
	return condition.Of(condition.BalancersEmptied, "balancers", balancer.Name(), "confirm", now.Emptying.Value)
}

// checkZonesOf returns a wait until a user has agreed that the plan moves workers to zones which a load balancer lacks.
func (now Observation) checkZonesOf(balancer Balancer) condition.Condition {
	zones := now.LosingBalancers[balancer.Name()]
	if len(zones) == 0 || now.Emptying.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.BalancerLacksZone, "balancer", balancer.Name(), "zones", printable.List(zones), "confirm", now.Emptying.Value)
}

// ListMissingZones returns the zones that a load balancer with healthy targets lacks, and in which the plan wants workers for it.
func (now Observation) ListMissingZones(balancer Balancer, want topology.Topology) (zones []string) {
	if len(balancer.Zones) == 0 || len(now.countHealthy(balancer)) == 0 {
		return nil
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if now.keeps(group.Ref(), balancer) && now.Groups[group.Ref()].Wanted > 0 {
			zones = lists.Union(zones, lists.Subtract(group.Zones, balancer.Zones))
		}
	}
	return zones
}

// KeepsNodes reports whether a load balancer can have a target once the plan is applied.
func (now Observation) KeepsNodes(balancer Balancer) bool {
	for ref, group := range now.Groups {
		growsForPods := ref.Kind == topology.KindNodePool && !group.IsDeleted
		if now.keeps(ref, balancer) && (group.Wanted > 0 || growsForPods) {
			return true
		}
	}
	return false
}
