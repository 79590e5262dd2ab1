package planning

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// findEmptiedBalancers returns the names of the load balancers that the plan leaves without a target. It makes no request unless workers
// go for good, or leave a load balancer. A stop and a teardown have confirmations of their own.
func (p Planner) findEmptiedBalancers(ctx context.Context, planned *draft) (names []string) {
	takesTargets := slices.ContainsFunc(planned.Plan.Changes, func(change diff.Change) bool {
		return len(change.Surplus()) > 0 || len(change.ListDetachments()) > 0
	})
	if !takesTargets || planned.Plan.IsTeardown() || planned.manifests.Policy.Stopped {
		return nil
	}

	// Any worker may take over the targets of a Service, so those are searched for only if none is left.
	in := planned.Input(planned.manifests)
	in.Kubernetes.Nodes = planned.nodes.Nodes
	for _, group := range availability.Observe(in).Groups {
		if group.Role == topology.Worker && group.Wanted > 0 {
			in.Facts.ServiceTargetGroups = nil
		}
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

// confirmEmptied makes the plan wait for a confirmation if it leaves load balancers without a target.
func (d *draft) confirmEmptied(names []string) {
	if len(names) == 0 {
		return
	}

	balancers := condition.Long{Whole: printable.List(names), Short: names[0]}
	request := d.Confirmations.RequestOnce(confirm.EmptyBalancer, "leave load balancer "+balancers.Whole+" without a target", names...)
	if !request.Confirmed {
		d.stranded = condition.Of(condition.BalancersEmptied, "balancers", balancers, "confirm", request.Value)
	}
}
