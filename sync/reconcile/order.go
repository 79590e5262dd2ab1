package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Status checks the control plane of a cluster as it is now; [apply.Watcher] does.
type Status func(ctx context.Context, c desired.Cluster, ids topology.Bindings) (controlplane.Status, error)

// order puts the steps of a plan in their order. Only a plan that can disrupt control-plane nodes costs a check of them:
// any other has the same order whatever they are like.
func (p Planner) order(ctx context.Context, planned *Planned, known nodes) {
	controlPlane := 0
	for _, c := range planned.Plan.WithAddonRolls().Changes {
		if order.NeedsStatus(c) {
			controlPlane++
		}
	}
	now := order.Status{}
	if controlPlane > 0 && p.Status != nil && !planned.Plan.Stops() && !planned.Stopped() {
		seen, doubt := p.status(ctx, *planned)
		if doubt == "" {
			planned.Status, now = &seen, seen.Order()
		} else if controlPlane > 1 {
			planned.Warnings = append(planned.Warnings, "control-plane nodes are ordered by zone, and not unhealthy ones first and leaders last: "+doubt)
		}
	}
	// A group that is half-way stays first, whatever else a later commit adds.
	for _, c := range planned.Plan.Changes {
		place := now[c.Ref]
		place.Unfinished = repair.Read(planned.State.Facts.Marks[c.Ref]).From.Set()
		place.Begun = place.Begun || slices.ContainsFunc(c.Old, func(m diff.OldInstance) bool {
			return m.Role != topology.ControlPlane && (!m.Detached.IsZero() || !known.known[m.ID].Draining.IsZero())
		})
		now[c.Ref] = place
	}
	planned.Steps = order.Steps(planned.Plan, now)
	planned.orderedBy = now
}

// withAddonRolls adds the rollouts that the plan's addon updates will cause. The result is shown, and never applied.
func (p Planned) withAddonRolls() Planned {
	if !p.Plan.HasAddonRolls() {
		return p
	}
	p.Plan = p.Plan.WithAddonRolls()
	p.Steps = order.Steps(p.Plan, p.orderedBy)
	return p
}

// status says how the control-plane nodes are, or why that is unknown.
func (p Planner) status(ctx context.Context, planned Planned) (seen controlplane.Status, doubt string) {
	planned.Cluster.Topology = planned.Plan.BeforeReplacements(planned.Cluster.Topology)
	seen, err := p.Status(ctx, planned.Cluster, planned.State.Bindings)
	switch {
	case err != nil:
		return seen, fmt.Sprintf("the control plane cannot be observed: %v", err)
	case !seen.Reached():
		return seen, "no member of etcd can be reached from here; that needs --keys-from-state, and access to Kubernetes or a --proxy"
	}
	return seen, ""
}
