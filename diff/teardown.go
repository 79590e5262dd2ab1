package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const storeKeptReason = "the cluster's folder in the state store stays, with its keys and the backups of etcd; " +
	"kops delete cluster removes it"

// Teardown returns the plan that deletes a cluster with all the resources that it owns. Resources that it does not own, the state
// store and a snapshot of each etcd volume are kept. No other plan deletes an etcd volume.
func Teardown(have topology.Topology, instances []topology.Instance) Plan {
	plan := Plan{Instances: instances, isTeardown: true}
	for ref, resource := range have.All() {
		if topology.OwnershipOf(resource) == topology.Shared {
			continue
		}

		// The state store has the keys and backups needed to use the snapshots. Its first file stands for all of them.
		if ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret {
			if len(plan.Kept) == 0 {
				plan.Kept = []Kept{{Ref: ref, Reason: storeKeptReason}}
			}
			continue
		}

		change := Change{Ref: ref, Effect: Delete, Have: resource, Reason: condition.Of(condition.ClusterEnds)}
		switch ref.Kind {
		case topology.KindVolume:
			change.Effect = Retire
			change.Reason = change.Reason.Suffix("; the volume is deleted last, after a final snapshot, which is kept")
		case topology.KindAutoScalingGroup:
			change.Reason = change.Reason.Suffix(" with all its instances; etcd quorum is no longer protected")
		}
		plan.Changes = append(plan.Changes, change)
	}
	return plan
}

// explainCancelledTeardown adds a message to the changes of etcd volumes if a volume's tag shows that Quorate had started to
// delete the cluster, which the manifests now keep. The message tells the user what happens to the data.
func (p *Plan) explainCancelledTeardown(have topology.Topology) {
	teardownStarted := slices.ContainsFunc(topology.Of[topology.Volume](have), func(v topology.Volume) bool {
		return v.Tags[topology.TagRetired] != ""
	})
	if !teardownStarted {
		return
	}

	for i := range p.Changes {
		change := &p.Changes[i]
		if change.Ref.Kind != topology.KindVolume || change.Reason.IsSet() {
			continue
		}

		if change.Effect == Create {
			change.Reason = condition.Of(condition.VolumeRecreated, "tag", topology.TagRetired)
		} else if change.Effect == InPlace {
			change.Reason = condition.Of(condition.DeletionTakenBack)
		}
	}
}
