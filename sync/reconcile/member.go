package reconcile

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// volumesToReplace returns the IDs of the etcd volumes that quorate.dev/replace-volume lists and that are still in use.
func volumesToReplace(c desired.Cluster, state actual.State) map[topology.Ref]string {
	ids := map[topology.Ref]string{}
	for _, v := range topology.EtcdVolumes(state.Topology) {
		if id := state.Bindings[v.Ref()]; slices.Contains(c.Policy.ReplaceVolumes, id) {
			ids[v.Ref()] = id
		}
	}
	return ids
}

// unknownVolumes returns a warning for each ID in quorate.dev/replace-volume that is neither a current etcd volume nor a retired
// one, which Quorate has replaced and kept. Either the ID is mistyped, or the retired volume has been deleted.
func unknownVolumes(c desired.Cluster, state actual.State) (warnings []string) {
	known := slices.Collect(maps.Values(volumesToReplace(c, state)))
	for _, v := range state.Facts.RetiredVolumes {
		known = append(known, v.ID)
	}

	for _, id := range c.Policy.ReplaceVolumes {
		if !slices.Contains(known, id) {
			warnings = append(warnings,
				"quorate.dev/replace-volume names "+id+", which is not an etcd volume of this cluster; correct the ID, or remove it")
		}
	}
	return warnings
}

// findEnlarged returns which etcd volumes were enlarged outside Git. Operators do that in emergencies, and the next unrelated
// commit must not replace etcd members to undo it.
func findEnlarged(state actual.State, accepted desired.Settings) map[topology.Ref]bool {
	enlarged := map[topology.Ref]bool{}
	for _, v := range topology.EtcdVolumes(state.Topology) {
		size, recorded := accepted.VolumeSizes[state.Bindings[v.Ref()]]
		enlarged[v.Ref()] = recorded && v.SizeGiB > size
	}
	return enlarged
}

// nextVolumeSizes returns the size of each etcd volume, in GiB by volume ID, to store before the plan is applied. findEnlarged
// later compares AWS with these sizes.
func (p Planned) nextVolumeSizes() map[string]int {
	sizes := map[string]int{}
	for _, v := range topology.EtcdVolumes(p.State.Topology) {
		id := p.State.Bindings[v.Ref()]
		want, _ := topology.Find[topology.Volume](p.Cluster.Topology, v.Ref())
		sizes[id] = max(cmp.Or(p.accepted.VolumeSizes[id], v.SizeGiB), want.SizeGiB)
	}
	return sizes
}

// resolveKeyAliases resolves the KMS key aliases of the existing etcd volumes to ARNs, so that the plan can compare them with the
// keys that AWS reports. A failed lookup becomes a warning.
func (p Planner) resolveKeyAliases(ctx context.Context, want, have topology.Topology) (arns map[string]string, warnings []string) {
	arns = map[string]string{}
	for _, v := range topology.EtcdVolumes(want) {
		_, exists := have.Get(v.Ref())
		if _, resolved := arns[v.KMSKey]; resolved || !exists || !v.HasKeyAlias() {
			continue
		}

		var err error
		if arns[v.KMSKey], err = p.KeyARN(ctx, v.KMSKey); err != nil {
			warnings = append(warnings, "whether the etcd volumes are encrypted with "+v.KMSKey+" is unknown: "+awsapi.Explain(err))
		}
	}
	return arns, warnings
}
