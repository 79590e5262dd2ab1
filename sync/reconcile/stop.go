package reconcile

import (
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Stopped reports whether the control plane is scaled to zero because the current manifests, or the last ones that were allowed
// to proceed, ask for that.
func (p Planned) Stopped() bool {
	return (p.Cluster.Policy.Stopped || p.accepted.Stopped) && p.State.IsScaledToZero()
}

// checkStop adds a warning if the plan scales the cluster to zero. It refuses to stop a group in blocked, because its AMI is
// deregistered and it could not be started again.
func (p *draft) checkStop(blocked map[topology.Ref]condition.Condition) {
	if !p.Plan.Stops() {
		return
	}

	p.Cluster.Warnings = append(slices.Clip(p.Cluster.Warnings), condition.Of(condition.ClusterStops).String())
	for _, c := range slices.Clone(p.Plan.Changes) {
		if why := blocked[c.Ref]; why.IsSet() && c.Stops() && c.Has("max") {
			p.Plan.Refuse(c.Ref, why)
		}
	}
}

// refuseUpgrade refuses version changes and new etcd members if the control plane cannot be rolled, because the cluster is
// stopped or an API server's AMI is deregistered. Workers would otherwise be upgraded before the control plane.
func (p *draft) refuseUpgrade(blocked map[topology.Ref]condition.Condition) {
	changesEtcd := slices.ContainsFunc(p.Plan.Changes, func(c diff.Change) bool {
		return disruption.ChangesEtcdVersion(c) || disruption.AddsEtcdMembers(c)
	})

	for _, want := range topology.Of[topology.AutoScalingGroup](p.Cluster.Topology) {
		have, exists := p.State.Topology.Get(want.Ref())
		if !exists || (want.Role != topology.ControlPlane && want.Role != topology.APIServer) {
			continue
		}
		if !changesEtcd && p.Plan.UpgradeStep.IsLast() && !disruption.ChangesKubernetesVersion(diff.Change{Want: want, Have: have}) {
			continue
		}

		if why := blocked[want.Ref()]; why.IsSet() {
			p.Plan.Refuse(want.Ref(), why)
		} else if p.Cluster.Policy.Stopped {
			p.Plan.Refuse(want.Ref(), condition.Of(condition.StoppedCannotChange))
		}
	}
}
