package planning

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// findLosingBalancers returns [input.Target.LosingBalancers], and warns of each zone that one lacks. It makes no request unless a load
// balancer loses its last group, or workers get a zone. A stop and a teardown have confirmations of their own.
func (p Planner) findLosingBalancers(ctx context.Context, planned *draft) map[string][]string {
	takesTargets := slices.ContainsFunc(planned.Plan.Changes, func(change diff.Change) bool {
		return len(change.Surplus()) > 0 || len(change.ListDetachments()) > 0
	})
	movesWorkers := slices.ContainsFunc(planned.Plan.Changes, leavesZone)
	addsZones := slices.ContainsFunc(planned.Plan.Changes, addsZone) && planned.State.HasControlPlane()
	if !(takesTargets || movesWorkers || addsZones) || planned.Plan.IsTeardown() || planned.manifests.Policy.Stopped {
		return nil
	}

	in := planned.Input(planned.manifests)
	in.Kubernetes.Nodes = planned.nodes.Nodes
	groups := availability.Observe(in)

	// Any worker may take over the targets of a Service, so those are searched for only if none is left, or if zones change.
	needsServices := !groups.KeepsNodes(availability.Balancer{}) || movesWorkers || addsZones
	losesGroups := slices.ContainsFunc(discovery.ListAttachedBalancers(in.State), func(attached actual.Balancer) bool {
		return !groups.KeepsNodes(availability.Balancer{Balancer: attached})
	})
	if !needsServices && !losesGroups {
		return nil
	}
	if !needsServices {
		in.Facts.ServiceTargetGroups = nil
	}
	in.Balancers = in.LocateTargets(p.Observer.AWS.WorkerBalancers(ctx, in.State))

	now := availability.Observe(in)
	losing := map[string][]string{}
	for _, balancer := range now.Balancers {
		zones := now.ListMissingZones(balancer, in.Want)
		if len(zones) > 0 {
			planned.Plan.Warnf("load balancer %s is not in %s, so workers there get no traffic from it", balancer.Name(), printable.List(zones))
		}

		if now.IsEmptied(balancer) {
			losing[balancer.Name()] = nil
		} else if len(zones) > 0 && movesWorkers {
			losing[balancer.Name()] = zones
		}
	}
	return losing
}

// leavesZone reports whether a change takes a worker out of a zone in which its group gets no other.
func leavesZone(change diff.Change) bool {
	have, _ := change.Have.(topology.AutoScalingGroup)
	want, _ := change.Want.(topology.AutoScalingGroup)
	return have.Role == topology.Worker && slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool {
		return !slices.Contains(want.Zones, old.Zone)
	})
}

// addsZone reports whether a change gives a group of workers a zone, which includes its creation.
func addsZone(change diff.Change) bool {
	have, _ := change.Have.(topology.AutoScalingGroup)
	want, _ := change.Want.(topology.AutoScalingGroup)
	return want.Role == topology.Worker && len(lists.Subtract(want.Zones, have.Zones)) > 0
}

// confirmLosses asks for the confirmation without which the worker gate keeps the targets of these load balancers. The rest of the plan
// need not wait for it: the successor of a renamed group can then be attached to them instead.
func (d *draft) confirmLosses(losing map[string][]string) {
	var emptied, items, effects []string
	for _, name := range slices.Sorted(maps.Keys(losing)) {
		zones := losing[name]
		items = append(items, strings.Join(append([]string{name}, zones...), " "))
		if len(zones) == 0 {
			emptied = append(emptied, name)
		} else {
			effects = append(effects, "leave "+name+" with fewer targets, unless you add "+printable.List(zones)+" to it")
		}
	}
	if len(emptied) > 0 {
		effects = append(effects, "leave "+printable.List(emptied)+" without a target, unless you list it under externalLoadBalancers of another group")
	}

	if len(items) > 0 {
		d.losing = losing
		d.emptying = d.Confirmations.RequestOnce(confirm.EmptyBalancer, strings.Join(effects, ", and "), items...)
	}
}
