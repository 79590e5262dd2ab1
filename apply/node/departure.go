package node

import (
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
func (r *removal) awaitDeparture(w worker) condition.Condition {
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

	var waits []condition.Condition
	for _, balancer := range r.in.Balancers {
		switch state := balancer.Targets[w.ID]; {
		case !balancer.IsOfService():
			continue
		case balancer.Err != nil:
			waits = append(waits, waitUpTo(deregistrationLimit, "cannot read the load balancers of Services: "+awscall.Explain(balancer.Err)))
		case state.IsDraining():
			waits = append(waits, waitUpTo(settings.RecoveryLimit(), "its connections from "+balancer.Name()+" are draining"))
		case state != "" && state != actual.TargetUnused:
			waits = append(waits, waitUpTo(deregistrationLimit, "it is still a target of "+balancer.Name()))
		}
	}

	waits = append(waits, waitUpTo(postDrainDelay, "Quorate waits "+printable.Duration(postDrainDelay)+" after a drain, as kops does"))
	return condition.First(waits...)
}
