package pace

import "slices"

// roundingError is what the shares of the room may lose when they are added up.
const roundingError = 1e-9

// shareRoom returns the largest surge of each member. An instance takes 1/Room of what is free, so groups of large and small instances
// share it by what they use. If there is room for none, one group at a time surges by one, as kops does.
func shareRoom(members []Member) []int {
	limits := make([]int, len(members))
	left := make([]int, len(members))
	for i, member := range members {
		for _, inst := range member.Instances {
			left[i] += boolToInt(inst.Old && !inst.Waits && !inst.Leaving && !inst.Empty && !member.IsStopped)
		}
		left[i] = min(left[i], max(1, member.Desired))
	}

	free := 1 + roundingError
	for hasGiven := true; hasGiven; {
		hasGiven = false
		for i, member := range members {
			if limits[i] < left[i] && free*float64(member.Room) >= 1 {
				limits[i]++
				free -= 1 / float64(member.Room)
				hasGiven = true
			}
		}
	}

	// A group keeps what it has launched until it has drained as many nodes. No other may take that meanwhile.
	free = 1 + roundingError
	for _, member := range members {
		free -= float64(member.CurrentSurge) / float64(max(1, member.Room))
	}
	for i, member := range members {
		if more := limits[i] - member.CurrentSurge; more > 0 {
			more = max(0, min(more, int(free*float64(member.Room))))
			limits[i] = member.CurrentSurge + more
			free -= float64(more) / float64(member.Room)
		}
	}

	first := slices.IndexFunc(members, func(member Member) bool { return member.CurrentSurge > 0 && !member.IsStopped })
	if first < 0 {
		first = slices.IndexFunc(left, func(count int) bool { return count > 0 })
	}
	if first >= 0 {
		limits[first] = max(1, limits[first])
	}
	return limits
}

// SelectIdle returns the instances that a group gives back while its rollout stands still: those of its surge that run no pod. With
// keepsProof, one working new node stays, because a template without any counts as failed.
//
// Each leaves a zone that is then the largest. Auto Scaling would otherwise balance the zones later, without a drain.
func SelectIdle(group Group, keepsProof bool) (ids []string) {
	state := newGroupState(group)
	extra := min(group.CurrentSurge, state.members-group.Desired)
	spare := state.available + state.validating - group.Desired

	var idle []Instance
	working := 0
	for _, inst := range group.Instances {
		switch {
		case !inst.isMember():
			continue
		case inst.Draining:
			extra--
			state.perZone[inst.Zone]--
			if inst.Idle && !inst.Old {
				ids = append(ids, inst.ID)
			}
		case !inst.Old:
			working += boolToInt(inst.isValidated())
			if inst.Idle {
				idle = append(idle, inst)
			}
		}
	}
	if keepsProof && working == 0 {
		return nil
	}

	slices.SortStableFunc(idle, compareDrainOrder)
	for ; extra > 0; extra-- {
		i := slices.IndexFunc(idle, func(inst Instance) bool {
			isProof := keepsProof && inst.isValidated() && working == 1
			return state.isLargest(inst.Zone) && !isProof && (spare > 0 || !inst.Ready)
		})
		if i < 0 {
			break
		}

		ids = append(ids, idle[i].ID)
		state.perZone[idle[i].Zone]--
		spare -= boolToInt(idle[i].Ready)
		working -= boolToInt(idle[i].isValidated())
		idle = slices.Delete(idle, i, i+1)
	}
	return ids
}

func (s groupState) isLargest(zone string) bool {
	for _, size := range s.perZone {
		if size > s.perZone[zone] {
			return false
		}
	}
	return true
}
