package reconcile

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/topology"
)

// ZoneLoss returns the impact of losing each availability zone on the cluster as it is in AWS. It returns nil if the cluster has
// no etcd volumes yet.
func (p Planned) ZoneLoss() []zoneloss.Impact {
	if len(topology.EtcdVolumes(p.State.Topology)) == 0 {
		return nil
	}
	return zoneloss.Assess(p.State.Topology, p.State.Facts.Desired)
}

// warnOfZoneLoss warns if the plan makes the cluster less resilient to the loss of a zone. It applies the changes to the observed
// topology, so that resources which the plan keeps count both before and after.
func (p *draft) warnOfZoneLoss() {
	if p.Plan.Empty() || p.Plan.IsTeardown() {
		return
	}

	resources := maps.Collect(p.State.Topology.All())
	for _, c := range p.Plan.Changes {
		switch {
		case c.Effect == diff.Forbid:
			return // nothing of the plan is applied
		case c.Want != nil:
			resources[c.Ref] = c.Want
		default:
			delete(resources, c.Ref)
		}
	}
	after, err := topology.New(slices.Collect(maps.Values(resources))...)
	if err != nil { // a kept resource refers to one that the plan deletes
		after = p.Cluster.Topology
	}

	if warning := zoneloss.Regressions(p.ZoneLoss(), zoneloss.Assess(after, p.State.Facts.Desired)); warning != "" {
		p.Warnings = append(p.Warnings, warning)
	}
}
