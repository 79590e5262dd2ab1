package pace

import (
	"cmp"
	"slices"
)

// Retire returns the next batch for removing a group's old instances without replacing them. Up to maxSurge plus
// maxUnavailable instances, and at least one, are drained and terminated at a time. An empty one no longer counts.
func Retire(group Group) (batch Batch) {
	state := newGroupState(group)
	free := max(1, state.maxSurge+state.maxUnavailable) - state.terminating

	// Drains that have begun always continue, and count against the limit before any new one starts.
	for _, inst := range state.old {
		if inst.Draining {
			batch.Continue = append(batch.Continue, inst.ID)
			free -= boolToInt(!inst.Empty)
			state.perZone[inst.Zone] -= boolToInt(inst.isMember())
		}
	}

	// Each instance leaves the zone that is then the largest. A pause or a correction can end a scale-down at any size, and with zones
	// of 0, 1 and 2 instances, Auto Scaling would terminate a node without a drain.
	waiting := slices.DeleteFunc(state.old, func(inst Instance) bool { return inst.Draining })
	zoneSize := map[string]int{}
	for _, inst := range waiting {
		zoneSize[inst.ID] = state.perZone[inst.Zone]
		state.perZone[inst.Zone] -= boolToInt(inst.isMember())
	}

	// A cordoned node need not go first here, because the group does not count on any of these. Its drain might wait for ever for the
	// budget that a crashing pod on another has used up.
	slices.SortStableFunc(waiting, func(a, b Instance) int {
		return cmp.Or(
			cmp.Compare(boolToInt(b.HasFailingPod && !b.Blocked), boolToInt(a.HasFailingPod && !a.Blocked)),
			compareUsefulness(a, b),
			cmp.Compare(zoneSize[b.ID], zoneSize[a.ID]),
		)
	})
	for _, inst := range waiting {
		if len(batch.Start) < free {
			batch.Start = append(batch.Start, inst.ID)
		}
	}

	if len(batch.Start)+len(batch.Continue) == 0 {
		batch.Wait = state.terminationWait()
	}
	return batch
}
