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
	// The state store has the keys and backups needed to use the snapshots. A deletion does not read it, so have may lack its
	// files. The cluster's manifest stands for all of them.
	store := Kept{Ref: topology.StoreFile{Path: "config"}.Ref(), Reason: storeKeptReason}

	plan := Plan{Instances: instances, Kept: []Kept{store}, isTeardown: true}
	for ref, resource := range have.All() {
		isInStore := ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret
		if isInStore || topology.OwnershipOf(resource) == topology.Shared {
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
