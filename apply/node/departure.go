package node

import (
	"context"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/printable"
)

const (
	// postDrainDelay is the default of kops rolling-update --post-drain-delay.
	postDrainDelay = 5 * time.Second
	// deregistrationLimit is how long after a drain a controller may take to deregister the node. The cloud controller reacts to the
	// node's label at once, and retries at least every 100 seconds.
	deregistrationLimit = 2 * time.Minute
)

// awaitDeparture returns what a drained worker waits for before its instance ends, or zero. The drain has labeled the node, so that the
// controllers of Services deregister it. Quorate only watches that, for a limited time.
func (r *removal) awaitDeparture(ctx context.Context, w worker) condition.Condition {
	settings := r.in.Rolling[r.group.Ref()]
	if !w.node.Ready || r.hasDrainedFor(w.node, settings.ForceAfter) {
		return condition.Condition{} // a node that does not work answers no request
	}

	drainedAt := w.progress.DrainedAt
	waitUpTo := func(limit time.Duration, why string) condition.Condition {
		if r.cfg.Now().Sub(drainedAt) >= limit {
			return condition.Condition{}
		}
		wait := condition.Of(condition.InstanceDeregistering, "instance", w.ID, "why", why)
		return wait.WithPeriod(drainedAt, drainedAt.Add(limit))
	}

	r.readServiceTargets.Do(func() { r.serviceTargets, r.serviceTargetsErr = r.listServiceTargets(ctx) })

	var waits []condition.Condition
	for _, balancer := range sortedRefs(r.serviceTargets) {
		switch r.serviceTargets[balancer][w.ID] {
		case "", actual.TargetUnused:
			continue
		case actual.TargetDraining, actual.TargetUnhealthyDraining:
			waits = append(waits, waitUpTo(settings.RecoveryLimit(), "its connections from "+actual.BalancerName(balancer)+" are draining"))
		default:
			waits = append(waits, waitUpTo(deregistrationLimit, "it is still a target of "+actual.BalancerName(balancer)))
		}
	}

	delay := printable.Duration(postDrainDelay)
	switch err := r.serviceTargetsErr; {
	case isDenied(err):
		waits = append(waits, waitUpTo(postDrainDelay, "Quorate may not read the load balancers of Services, so it waits "+delay+" as kops does"))
	case err != nil:
		waits = append(waits, waitUpTo(deregistrationLimit, "cannot read the load balancers of Services: "+awscall.Explain(err)))
	default:
		waits = append(waits, waitUpTo(postDrainDelay, "Quorate waits "+delay+" after a drain, as kops does"))
	}
	return condition.First(waits...)
}

// listServiceTargets reads the load balancers that have the cluster's nodes as targets without being attached to their groups.
func (r *removal) listServiceTargets(ctx context.Context) (actual.Targets, error) {
	targets, err := r.cfg.Reader.ServiceTargets(ctx, r.in.State)
	if err != nil {
		r.cfg.Log.Warn("cannot read the load balancers of Services, so a drained node may end while they still use it", "error", err)
	}
	return targets, err
}
