package planning

import (
	"context"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
)

// findEmptiedBalancers returns the names of the load balancers that the plan leaves without a target. It makes no request unless one
// loses its last group. A stop and a teardown have confirmations of their own.
func (p Planner) findEmptiedBalancers(ctx context.Context, planned *draft) (names []string) {
	takesTargets := slices.ContainsFunc(planned.Plan.Changes, func(change diff.Change) bool {
		return len(change.Surplus()) > 0 || len(change.ListDetachments()) > 0
	})
	if !takesTargets || planned.Plan.IsTeardown() || planned.manifests.Policy.Stopped {
		return nil
	}

	in := planned.Input(planned.manifests)
	in.Kubernetes.Nodes = planned.nodes.Nodes
	groups := availability.Observe(in)

	// Any worker may take over the targets of a Service, so those are searched for only if none is left.
	servicesKeepNodes := groups.KeepsNodes(availability.Balancer{})
	losesGroups := slices.ContainsFunc(discovery.ListAttachedBalancers(in.State), func(attached actual.Balancer) bool {
		return !groups.KeepsNodes(availability.Balancer{Balancer: attached})
	})
	if servicesKeepNodes && !losesGroups {
		return nil
	}
	if servicesKeepNodes {
		in.Facts.ServiceTargetGroups = nil
	}
	in.Balancers = in.LocateTargets(p.Observer.AWS.WorkerBalancers(ctx, in.State))

	now := availability.Observe(in)
	for _, balancer := range now.Balancers {
		if now.IsEmptied(balancer) {
			names = append(names, balancer.Name())
		}
	}
	slices.Sort(names)
	return names
}

// confirmEmptied asks for the confirmation without which the worker gate keeps the targets of these load balancers. The rest of the plan
// need not wait for it: the successor of a renamed group can then be attached to them instead.
func (d *draft) confirmEmptied(names []string) {
	if len(names) > 0 {
		effect := "leave " + printable.List(names) + " without a target, unless you list it under externalLoadBalancers of another group"
		d.emptying = d.Confirmations.RequestOnce(confirm.EmptyBalancer, effect, names...)
	}
}
