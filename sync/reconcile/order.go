package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// orderSteps sorts the plan's changes into steps. It observes the control plane only if the plan can disrupt control-plane nodes,
// because no other order depends on their status.
func (p Planner) orderSteps(ctx context.Context, planned *draft, nodeInfo nodeList) {
	controlPlaneChanges := 0
	for _, change := range planned.Plan.WithAddonRolls().Changes {
		if order.NeedsStatus(change) {
			controlPlaneChanges++
		}
	}

	statuses := order.Status{}
	staysRunning := !planned.Plan.Stops() && !planned.Stopped()
	if controlPlaneChanges > 0 && p.ControlPlane != nil && staysRunning {
		seen, problem := p.observeStatus(ctx, planned.Planned)
		planned.probed = &seen
		if problem == "" {
			planned.ControlPlane = &seen
			statuses = order.StatusOf(seen)
		} else if controlPlaneChanges > 1 {
			planned.Warnings = append(planned.Warnings,
				"control-plane nodes are ordered by zone, and not unhealthy ones first and leaders last: "+problem)
		}
	}

	// A group whose rollout has started stays first, whatever a later commit adds.
	for _, change := range planned.Plan.Changes {
		group := statuses[change.Ref]
		group.RolloutInProgress = topology.ParseMarks(planned.State.Facts.Marks[change.Ref]).RolledFrom.IsSet()
		group.Leaving = group.Leaving || slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool {
			return old.Role != topology.ControlPlane && (!old.Detached.IsZero() || !nodeInfo.byInstance[old.ID].Draining.IsZero())
		})
		statuses[change.Ref] = group
	}

	planned.Steps = order.Steps(planned.Plan, statuses)
	planned.orderedBy = statuses
}

// withAddonRolls adds the rollouts that will follow when the plan's updated addons mark nodes for replacement. The result is for
// display only, and is never applied.
func (p Planned) withAddonRolls() Planned {
	if !p.Plan.HasAddonRolls() {
		return p
	}
	p.Plan = p.Plan.WithAddonRolls()
	p.Steps = order.Steps(p.Plan, p.orderedBy)
	return p
}

// observeStatus returns the status of the control plane. If the status is unknown, problem says why.
func (p Planner) observeStatus(ctx context.Context, planned Planned) (seen health.ControlPlane, problem string) {
	planned.Cluster.Topology = planned.Plan.BeforeReplacements(planned.Cluster.Topology)
	seen, err := p.ControlPlane(ctx, planned.Cluster, planned.State.Bindings)
	switch {
	case err != nil:
		return seen, fmt.Sprintf("the control plane cannot be observed: %v", err)
	case !seen.HasHealthyMember() && seen.FindOutage().APIDown:
		return seen, "neither the Kubernetes API nor etcd answers"
	case !seen.HasHealthyMember():
		return seen, "no member of etcd can be reached from here; that needs --keys-from-state, and access to Kubernetes or a --proxy"
	}
	return seen, ""
}
