package planning

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// orderSteps sorts the plan's changes into steps.
func (p Planner) orderSteps(ctx context.Context, planned *draft) {
	statuses := p.observeStatuses(ctx, planned)

	// A group whose rollout has started stays first, whatever a later commit adds.
	isLeaving := func(old diff.OldInstance) bool {
		isDraining := !planned.nodes.ByInstance[old.ID].Draining.IsZero()
		return old.Role != topology.ControlPlane && (isDraining || !old.Detached.IsZero())
	}
	for _, change := range planned.Plan.Changes {
		group := statuses[change.Ref]
		group.RolloutInProgress = planned.State.Facts.Marks[change.Ref].RolledFrom.IsSet()
		hasSurge := planned.State.CountSurge(change.Ref) > 0
		group.Leaving = group.Leaving || hasSurge || slices.ContainsFunc(change.Old, isLeaving)
		statuses[change.Ref] = group
	}

	planned.Steps = order.Steps(planned.Plan, statuses)
	planned.orderedBy = statuses
}

// observeStatuses returns the statuses of the control-plane groups, and adds what it has seen to the draft. It observes the control
// plane only if the plan can disrupt its nodes, because no other order depends on their status.
func (p Planner) observeStatuses(ctx context.Context, planned *draft) order.Status {
	controlPlaneChanges := 0
	for _, change := range planned.Plan.WithLaterRolls().Changes {
		if order.NeedsStatus(change) {
			controlPlaneChanges++
		}
	}

	staysRunning := !planned.Plan.Stops() && !planned.Stopped()
	if controlPlaneChanges == 0 || p.ControlPlane == nil || !staysRunning {
		return order.Status{}
	}

	cluster := planned.Cluster
	cluster.Topology = planned.Plan.BeforeReplacements(cluster.Topology)
	seen, err := p.ControlPlane(ctx, cluster, planned.State.Bindings, planned.Nodes)
	planned.probed = &seen

	if problem := explainUnknownStatus(seen, err); problem != "" {
		if controlPlaneChanges > 1 {
			planned.warnf("control-plane nodes are ordered by zone, and not unhealthy ones first and leaders last: %s", problem)
		}
		return order.Status{}
	}

	planned.ControlPlane = &seen
	return order.StatusOf(seen)
}

// explainUnknownStatus says why an observation of the control plane is of no use for the order. It returns "" for a usable one.
func explainUnknownStatus(seen health.ControlPlane, err error) string {
	switch {
	case err != nil:
		return fmt.Sprintf("the control plane cannot be observed: %v", err)
	case seen.HasHealthyMember():
		return ""
	case seen.FindOutage().APIDown:
		return "neither the Kubernetes API nor etcd answers"
	}
	return "no member of etcd can be reached from here; that needs --keys-from-state, and access to Kubernetes or a --proxy"
}

// withLaterRolls adds the rollouts that will follow from the plan's updated addons and new keys. The result is for
// display only, and is never applied.
func (p Planned) withLaterRolls() Planned {
	if !p.Plan.HasLaterRolls() {
		return p
	}

	p.Plan = p.Plan.WithLaterRolls()
	p.Steps = order.Steps(p.Plan, p.orderedBy)
	return p
}

// withPart returns a copy with the steps and the rollout of one part of the plan.
func (p Planned) withPart(part diff.Plan) Planned {
	p.Plan = part
	p.Steps = order.Steps(part, p.orderedBy)
	p.Rollout = describeRollout(p)
	return p
}

// withOnlyChanges returns the plan for changes that go ahead of their manifests. It starts from what AWS has, and uses the rolling
// update settings that were last accepted.
func (p Planned) withOnlyChanges(changes []diff.Change) Planned {
	p.Cluster.Rolling = p.Accepted.Rolling
	p.Cluster.Topology = p.State.Topology
	for _, change := range changes {
		p.Cluster.Topology = p.Cluster.Topology.Swap(change.Ref, change.Want)
	}

	return p.withPart(diff.Plan{Cluster: p.Plan.Cluster, Region: p.Plan.Region, Changes: changes})
}
