package pace

import (
	"cmp"
	"maps"
	"slices"
)

// wantedSurge returns how many instances the group should have beyond its size, once those in ending are gone.
//
// An instance that waits for its connections does not count against maxSurge, so that the next successor boots meanwhile. With the
// defaults of AWS, each takes five minutes. A share of the cluster's room has no such exception, unless it is only kops's surge of one.
func (s groupState) wantedSurge(ending []string) int {
	due := s.listDue(ending)

	surge := s.maxSurge
	for _, inst := range s.old {
		surge -= boolToInt(inst.Detached && !inst.Empty)
	}
	for _, inst := range due {
		surge += boolToInt(inst.Deregistering && s.maxSurge > 0 && (!s.isShared || s.maxSurge == 1))
	}
	surge = max(0, min(surge, len(due)))

	// Without any surge, the rollout might never go on.
	return max(min(surge, 1), surge-s.countRiskyLaunches(surge, ending))
}

// countRiskyLaunches returns how many of the launches for a surge should wait, because they could leave the zones unbalanced.
//
// Auto Scaling launches in any of the smallest zones. Say zone b has its new instance, and zone c still its old one. The last successor
// may then launch in b, and a healthy node there must be drained to get one in c. Once the old one has left c, only c is the smallest.
func (s groupState) countRiskyLaunches(surge int, ending []string) int {
	members, upToDate := map[string]int{}, map[string]int{}
	launches := s.Desired + surge
	missing := s.Desired
	for _, inst := range s.Instances {
		if inst.isMember() && !slices.Contains(ending, inst.ID) {
			members[inst.Zone]++
			upToDate[inst.Zone] += boolToInt(!inst.Old)
			launches--
			missing -= boolToInt(!inst.Old)
		}
	}

	zones := slices.Sorted(maps.Keys(s.perZone))
	for ; launches > 0 && len(zones) > 0; launches-- {
		worst := slices.MinFunc(zones, func(a, b string) int {
			return cmp.Or(cmp.Compare(members[a], members[b]), cmp.Compare(upToDate[b], upToDate[a]))
		})

		// The other zones need this many more to come within one of it. Only the last launches cannot be made up for.
		needed := 0
		for _, zone := range zones {
			needed += max(0, upToDate[worst]-upToDate[zone])
		}
		if missing <= len(zones) && needed >= missing {
			return launches
		}

		members[worst]++
		upToDate[worst]++
		missing--
	}
	return 0
}

// listDue returns the old members that still run pods, and so need a successor before they go. It leaves out those in ending.
func (s groupState) listDue(ending []string) []Instance {
	return slices.DeleteFunc(slices.Clone(s.old), func(inst Instance) bool {
		return !inst.isMember() || !inst.Ready || inst.Empty || slices.Contains(ending, inst.ID)
	})
}

// SelectUnreplaced returns those of the instances in ending that get no replacement, because the surge has launched their successors
// already. The surge is kept while other old instances need it.
//
// Only an instance in a largest zone qualifies. Say a group of 3 has surged in zone a, so that a, b and c have 2, 1 and 1 instances.
// If the one in b ended without a replacement, they would have 2, 0 and 1. Auto Scaling would rebalance that, and terminate a node in
// a without a drain. So the instance in b is replaced, and one in a goes later.
func SelectUnreplaced(group Group, ending []string) (ids []string) {
	state := newGroupState(group)
	spare := state.CurrentSurge - state.wantedSurge(ending)

	// At the end of a rollout no old instance gets a replacement, so only the zones of the others matter.
	perZone := maps.Clone(state.perZone)
	if due := state.listDue(ending); state.CurrentSurge > len(due) {
		for _, inst := range due {
			perZone[inst.Zone]--
		}
	}

	candidates := slices.DeleteFunc(slices.Clone(state.old), func(inst Instance) bool {
		return !inst.isMember() || !slices.Contains(ending, inst.ID)
	})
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

// SelectEarly returns those of the unreplaced instances that must wait for an old one in a larger zone, which is still being drained.
//
// Say the zones have 5 instances each, and both old ones in zone a are empty while those in b and c wait five minutes for a load
// balancer. With 3, 5 and 5, Auto Scaling would launch an instance in a, find all others protected, terminate it, and begin again.
func SelectEarly(group Group, unreplaced []string) (ids []string) {
	state := newGroupState(group)
	perZone := state.perZone

	ending := slices.DeleteFunc(slices.Clone(state.old), func(inst Instance) bool { return !slices.Contains(unreplaced, inst.ID) })
	for len(ending) > 0 {
		next := slices.MaxFunc(ending, func(a, b Instance) int { return cmp.Compare(perZone[a.Zone], perZone[b.Zone]) })
		ending = slices.DeleteFunc(ending, func(inst Instance) bool { return inst.ID == next.ID })

		goesFirst := func(inst Instance) bool {
			return inst.Draining && !inst.Blocked && perZone[inst.Zone] > perZone[next.Zone]
		}
		if next.Ready && slices.ContainsFunc(state.listDue(unreplaced), goesFirst) {
			ids = append(ids, next.ID)
			continue
		}
		perZone[next.Zone]--
	}
	return ids
}
