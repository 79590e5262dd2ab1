package diff

import (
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
