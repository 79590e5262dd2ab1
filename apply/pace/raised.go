package pace

import (
	"cmp"
	"maps"
	"slices"
)

// markRaised treats one old instance as detached for each instance by which the group was raised, so that both kinds of surge have the
// same pace. It picks them from the largest zones, where they can go last without a replacement.
func (g Group) markRaised() Group {
	g.Instances = slices.Clone(g.Instances)
	perZone := g.countByZone()

	var candidates []*Instance
	for i, inst := range g.Instances {
		if inst.isDue() {
			candidates = append(candidates, &g.Instances[i])
		}
	}

	for range min(g.Raised, len(candidates)) {
		last := slices.MinFunc(candidates, func(a, b *Instance) int {
			return cmp.Or(
				cmp.Compare(boolToInt(a.Detached), boolToInt(b.Detached)),
				cmp.Compare(boolToInt(b.isAvailable()), boolToInt(a.isAvailable())),
				cmp.Compare(perZone[b.Zone], perZone[a.Zone]),
				b.Launched.Compare(a.Launched),
			)
		})
		last.Detached = true
		perZone[last.Zone]--
	}
	return g
}

// SelectUnreplaced returns those of the drained instances that end without a replacement, because a raised group has launched their
// successors already. The surge is kept while other old instances need it.
//
// Only an instance of a largest zone qualifies. Otherwise Auto Scaling would rebalance the zones, and terminate a node without a
// drain. Any other instance is replaced, and the next plan removes one from the zone that is too large.
func SelectUnreplaced(group Group, drained []string) (ids []string) {
	var candidates []Instance
	spare := group.Raised
	for _, inst := range group.Instances {
		switch {
		case inst.isDue() && slices.Contains(drained, inst.ID):
			candidates = append(candidates, inst)
		case inst.isDue():
			spare--
		}
	}

	perZone := group.countByZone()
	for len(ids) < spare && len(candidates) > 0 {
		largest := slices.Max(slices.Collect(maps.Values(perZone)))
		i := slices.IndexFunc(candidates, func(inst Instance) bool { return perZone[inst.Zone] == largest })
		if i < 0 {
			break
		}

		ids = append(ids, candidates[i].ID)
		perZone[candidates[i].Zone]--
		candidates = slices.Delete(candidates, i, i+1)
	}
	return ids
}

// countByZone counts the instances that are in the group.
func (g Group) countByZone() map[string]int {
	perZone := map[string]int{}
	for _, inst := range g.Instances {
		if !inst.Leaving && !inst.Detached {
			perZone[inst.Zone]++
		}
	}
	return perZone
}

// isDue reports whether the instance is in the group, and is to be replaced now.
func (inst Instance) isDue() bool {
	isMember := !inst.Leaving && !inst.Detached
	return isMember && inst.Old && (!inst.Waits || inst.Draining)
}
