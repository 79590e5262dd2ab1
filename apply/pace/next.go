package pace

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// A Batch says what a group does now. Its lists have instance IDs. If it is zero, the group is done.
type Batch struct {
	// Surge is how many instances the group is to have beyond its size. It is zero unless that is more than [Group.Raised].
	Surge int
	// Start has the instances whose drain begins, and Continue those whose drain has begun.
	Start, Continue []string
	// Return has those of Continue that return to service. MayPostpone has those that do so if their drain is blocked.
	Return, MayPostpone []string
	// Held has those of Start and Continue that only leave their load balancers for now. They lose no pod, and do not end.
	Held []string
	// Wait is the reason why the group cannot proceed further yet.
	Wait condition.Condition
}

// Next returns the next batch of a group's rolling update. It keeps at least the desired capacity minus maxUnavailable
// instances available. The first new instance is a canary: it must be ready before a second old instance is touched.
//
// Otherwise a group of 10 with maxUnavailable 3 and no surge would terminate 3 working nodes for an image that does not boot. With a
// canary it loses 1.
func Next(group Group) Batch { return newGroupState(group).next() }

func (s groupState) next() Batch {
	if len(s.old) == 0 {
		return Batch{Wait: s.terminationWait()}
	}

	batch := s.continueDrains()
	switch {
	case s.canaryReady:
		batch.Start = s.startReplacements(s.freeSlots(), len(s.old))
		if surge := s.wantedSurge(nil); surge > s.CurrentSurge {
			batch.Surge = surge
		}
	case s.isCanaryInFlight():
		batch.Wait = condition.Of(condition.CanaryFirst)
	default:
		batch.Start, batch.Surge = s.startCanary()
	}

	doesNothing := len(batch.Start)+len(batch.Continue)+batch.Surge == 0
	if doesNothing && !batch.Wait.IsSet() {
		batch.Wait = s.waitReason()
	}
	return batch
}

// startCanary gets the group a single new instance, which shows whether the new launch template works. It prefers to replace an
// instance that is no capacity anyway, and then to launch one more. Only if neither is possible does it replace a working one.
func (s groupState) startCanary() (start []string, surge int) {
	if notReady := s.startReplacements(0, 1); len(notReady) > 0 {
		return notReady, 0
	}

	// The canary may exceed maxSurge by one. Say a group of 4 with maxSurge 1 has 5 nodes, because a budget has blocked a drain for an
	// earlier commit. Within maxSurge, the next commit would have to terminate a working node to find out that its template does not
	// boot. It launches a sixth instead.
	//
	// At the cluster's pace, an earlier commit may have booted a successor for each node.
	limit := s.maxSurge
	if s.Settings.SlowStart {
		limit = max(limit, s.Desired)
	}

	maySurge := s.maxSurge > 0 || s.NeedsRoom || s.CanaryLost
	if maySurge && !s.CannotSurge && s.CurrentSurge <= limit {
		return nil, s.CurrentSurge + 1
	}

	// If someone lowers the desired capacity from 7 to 3, scale-in protection keeps six old nodes. No canary launches until three have
	// gone, and they are no loss.
	if s.CanaryLost && !s.ExceedsCapacity {
		return nil, 0
	}
	return s.startReplacements(s.freeSlots(), 1), 0
}

// isCanaryInFlight reports whether a replacement has already started: an instance is draining or new, or the group
// has yet to launch one. It is called only while no new instance is ready.
func (s groupState) isCanaryInFlight() bool {
	if s.members < s.Desired+s.CurrentSurge {
		return true
	}
	return slices.ContainsFunc(s.Instances, func(inst Instance) bool {
		return !inst.Leaving && ((inst.Draining && !inst.hasMadeRoom()) || !inst.Old)
	})
}

// freeSlots returns how many more instances may become unavailable now. As in kops, no more than maxSurge plus maxUnavailable are
// drained at once, even if the group has nodes to spare.
func (s groupState) freeSlots() int {
	spare := max(0, s.available-(s.Desired-s.maxUnavailable))
	if s.isShared {
		return spare
	}

	batchSize := s.batchSize
	for _, inst := range s.old {
		batchSize -= boolToInt(inst.Draining && inst.Ready && !inst.Empty && !inst.Deregistering)
	}
	return max(0, min(batchSize, spare))
}

// maxPostponedBatches limits the drains that are postponed. If that many nodes are blocked, the cause is probably on all of them, and
// trying each in turn would only keep it from the operator.
const maxPostponedBatches = 2

// continueDrains returns a batch with the instances that are already draining. A blocked one makes way while there are others to
// replace, but only if it would serve. Any other adds no capacity, so it would be drained again at once, and its drain would never
// time out.
func (s groupState) continueDrains() (batch Batch) {
	postponed := 0
	for _, inst := range s.old {
		postponed += boolToInt(inst.Blocked && !inst.Draining)
	}
	othersWaiting := slices.ContainsFunc(s.old, func(inst Instance) bool {
		return !inst.Blocked && (!inst.Draining || (s.isShared && !inst.Evicting && !inst.Empty))
	})
	mayTryOthers := othersWaiting && postponed < maxPostponedBatches*s.batchSize

	// A commit in the middle of a batch brings a template that has not worked yet. It may cost only one of the batch's nodes, even if
	// the others are empty: they can still take pods, and their successors may never boot.
	canary := ""
	for _, inst := range s.old {
		if inst.Draining && inst.isValidated() && !inst.hasMadeRoom() && (canary == "" || inst.Empty) {
			canary = inst.ID
		}
	}

	for _, inst := range s.old {
		if !inst.Draining {
			continue
		}

		batch.Continue = append(batch.Continue, inst.ID)
		if !inst.isValidated() {
			continue
		}

		// One whose successor has launched already only waits. Back in service, it would exceed the surge.
		switch {
		case s.canaryReady, inst.ID == canary:
		case inst.hasMadeRoom():
			batch.Held = append(batch.Held, inst.ID)
			batch.Wait = condition.Of(condition.CanaryFirst)
		default:
			batch.Return = append(batch.Return, inst.ID)
		}
		if mayTryOthers && !inst.Cordoned && !inst.Empty {
			batch.MayPostpone = append(batch.MayPostpone, inst.ID)
		}
	}
	return batch
}

// startReplacements starts replacing up to limit old instances. slots is how many instances may become unavailable, and each
// validated instance uses one. One that is validating has not earned a slot yet, but it serves pods, so it goes only if enough others do.
func (s groupState) startReplacements(slots, limit int) (ids []string) {
	dispensable := s.available + s.validating - (s.Desired - s.maxUnavailable)

	for _, inst := range s.old {
		if len(ids) == limit {
			break
		}

		lacksSlot := inst.isValidated() && slots <= 0
		isNeeded := inst.Ready && dispensable <= 0
		if inst.Draining || lacksSlot || isNeeded {
			continue
		}

		slots -= boolToInt(inst.isValidated())
		dispensable -= boolToInt(inst.Ready)
		ids = append(ids, inst.ID)
	}
	return ids
}

// waitReason explains why nothing can be done although the group has old instances.
func (s groupState) waitReason() condition.Condition {
	if s.CanaryLost && !s.canaryReady {
		return condition.Of(condition.CanaryLost)
	}
	return condition.Of(condition.PaceWaits, "ready", s.available, "needed", s.Desired-s.maxUnavailable)
}

// terminationWait returns the reason to wait while instances are terminating, or the zero condition if none are.
func (s groupState) terminationWait() condition.Condition {
	if s.terminating == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.InstancesEnding, "instances", printable.Count(s.terminating, "instance", "instances"))
}

// Retire returns the next batch for removing a group's old instances without replacing them. Up to maxSurge plus
// maxUnavailable instances, and at least one, are drained and terminated at a time. An empty one no longer counts.
func Retire(group Group) (batch Batch) {
	state := newGroupState(group)
	free := max(1, state.batchSize) - state.terminating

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
			compareDrainOrder(a, b),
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
