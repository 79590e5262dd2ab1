package planning

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// volumesToReplace returns the IDs of the etcd volumes that quorate.dev/replace-volume lists and that are still in use.
func volumesToReplace(cluster desired.Cluster, state actual.State) map[topology.Ref]string {
	ids := map[topology.Ref]string{}
	for _, volume := range topology.EtcdVolumes(state.Topology) {
		if id := state.Bindings[volume.Ref()]; slices.Contains(cluster.Policy.ReplaceVolumes, id) {
			ids[volume.Ref()] = id
		}
	}
	return ids
}

// warnOfUnknownVolumes returns a warning for each ID in quorate.dev/replace-volume that is neither a current etcd volume nor a retired
// one, which Quorate has replaced and kept. Either the ID is mistyped, or the retired volume has been deleted.
func warnOfUnknownVolumes(cluster desired.Cluster, state actual.State) (warnings []string) {
	known := slices.Collect(maps.Values(volumesToReplace(cluster, state)))
	for _, volume := range state.Facts.RetiredVolumes {
		known = append(known, volume.ID)
	}

	for _, id := range cluster.Policy.ReplaceVolumes {
		if !slices.Contains(known, id) {
			warnings = append(warnings,
				"quorate.dev/replace-volume names "+id+", which is not an etcd volume of this cluster; correct the ID, or remove it")
		}
	}
	return warnings
}

// findEnlargedVolumes returns which etcd volumes were enlarged outside Git. Operators do that in emergencies, and the next unrelated
// commit must not replace etcd members to undo it.
func findEnlargedVolumes(state actual.State, accepted desired.Settings) map[topology.Ref]bool {
	enlarged := map[topology.Ref]bool{}
	for _, volume := range topology.EtcdVolumes(state.Topology) {
		size, recorded := accepted.VolumeSizes[state.Bindings[volume.Ref()]]
		enlarged[volume.Ref()] = recorded && volume.SizeGiB > size
	}
	return enlarged
}

// nextVolumeSizes returns the size of each etcd volume, in GiB by volume ID, to store before the plan is applied. findEnlargedVolumes
// later compares AWS with these sizes.
func nextVolumeSizes(planned Planned) map[string]int {
	sizes := map[string]int{}
	for _, volume := range topology.EtcdVolumes(planned.State.Topology) {
		id := planned.State.Bindings[volume.Ref()]
		want, _ := topology.Find[topology.Volume](planned.Cluster.Topology, volume.Ref())

		// A recorded size is not replaced by the observed one, or an enlargement outside Git would be forgotten.
		known := cmp.Or(planned.Accepted.VolumeSizes[id], volume.SizeGiB)
		sizes[id] = max(known, want.SizeGiB)
	}
	return sizes
}

// resolveKeyAliases resolves the KMS key aliases of the existing etcd volumes to ARNs, so that the plan can compare them with the
// keys that AWS reports. A failed lookup becomes a warning.
func resolveKeyAliases(
	ctx context.Context, keyARN func(context.Context, string) (string, error), want, have topology.Topology,
) (arns map[string]string, warnings []string) {
	arns = map[string]string{}
	for _, volume := range topology.EtcdVolumes(want) {
		_, exists := have.Get(volume.Ref())
		_, isResolved := arns[volume.KMSKey]
		if isResolved || !exists || !volume.HasKeyAlias() {
			continue
		}

		arn, err := keyARN(ctx, volume.KMSKey)
		if err != nil {
			warnings = append(warnings, "whether the etcd volumes are encrypted with "+volume.KMSKey+" is unknown: "+awscall.Explain(err))
		}
		arns[volume.KMSKey] = arn // also after a failure, so that each alias is looked up once
	}
	return arns, warnings
}
