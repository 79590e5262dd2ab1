package diff

import (
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

const storeKept = "the cluster's folder in the state store stays, with its keys and the backups of etcd; kops delete cluster removes it"

// Teardown plans the end of a cluster: everything that it owns goes. What it was given
// stays, and so does a snapshot of each etcd volume: this is the only plan that takes
// such a volume away.
func Teardown(have topology.Topology, instances []topology.Instance) Plan {
	plan := Plan{Instances: instances, ends: true}
	for ref, h := range have.All() {
		if topology.Owner(h) == topology.Shared || plan.leavesStore(ref) {
			continue
		}
		c := Change{Ref: ref, Effect: Delete, Have: h, Reason: condition.Of(condition.ClusterEnds)}
		switch ref.Kind {
		case topology.KindVolume:
			c.Effect = Retire
			c.Reason = condition.Of(condition.ClusterEndsVolume)
		case topology.KindAutoScalingGroup:
			c.Reason = condition.Of(condition.ClusterEndsGroup)
		}
		plan.Changes = append(plan.Changes, c)
	}
	return plan
}

// leavesStore keeps the state store as it is, and says so once: who has the keys and the backups in it can read
// the snapshots.
func (p *Plan) leavesStore(ref topology.Ref) bool {
	stored := ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret
	if stored && len(p.Kept) == 0 {
		p.Kept = append(p.Kept, Kept{ref, storeKept})
	}
	return stored
}

// explainTakenBack says what becomes of etcd's data when a volume shows that a deletion
// had begun.
func (p *Plan) explainTakenBack(have topology.Topology) {
	begun := slices.ContainsFunc(topology.Of[topology.Volume](have), func(v topology.Volume) bool { return v.Tags[topology.TagRetired] != "" })
	for i := range p.Changes {
		c := &p.Changes[i]
		switch {
		case !begun || c.Ref.Kind != topology.KindVolume || c.Reason.Code != "":
		case c.Effect == Create:
			c.Reason = condition.Of(condition.VolumeMadeAgain, "tag", topology.TagRetired)
		case c.Effect == InPlace:
			c.Reason = condition.Of(condition.DeletionTakenBack)
		}
	}
}
