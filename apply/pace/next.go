package pace

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Verb is an operation on an instance.
type Verb string

// The operations that a [Batch] can ask for.
const (
	// Surge makes the group launch a successor while the instance keeps serving: by detaching it, or by raising the group.
	Surge Verb = "surge"
	// Replace drains the instance and then terminates it. Repeating the action resumes it.
	Replace Verb = "replace"
	// Remove drains and terminates the instance without a replacement, so the group shrinks. Repeating the action resumes it.
	Remove Verb = "end"
	// PostponeDrain makes a blocked node schedulable again, and postpones it until the other instances are done.
	PostponeDrain Verb = "set aside"
)

// An Action is an operation to perform now on the instance with the given ID.
type Action struct {
	Verb     Verb
	Instance string
}

// A Batch lists the actions to perform now. If both of its fields are empty, the group is done.
type Batch struct {
	Actions []Action
	// Wait is the reason why the group cannot proceed further yet.
	Wait condition.Condition
}

// Next returns the next actions of a group's rolling update. It keeps at least the desired capacity minus maxUnavailable
// instances available. The first new instance is a canary: it must be ready before a second old instance is touched.
func Next(group Group) Batch {
	state := newGroupState(group.markRaised())
	if len(state.old) == 0 {
		return Batch{Wait: state.terminationWait()}
	}

	batch := Batch{Actions: state.continueDrains()}
	switch {
	case state.canaryReady:
		started := state.startReplacements(state.freeSlots(), len(state.old))
		detached := state.detachForSurge(state.freeSurge(), started)
		batch.Actions = slices.Concat(batch.Actions, started, detached)
	case state.isCanaryInFlight():
		batch.Wait = condition.Of(condition.CanaryFirst)
	default:
		batch.Actions = append(batch.Actions, state.startCanary()...)
	}

	if len(batch.Actions) == 0 && !batch.Wait.IsSet() {
		batch.Wait = state.waitReason()
	}
	return batch
}

// groupState is a group together with the limits and counts that decisions are based on.
type groupState struct {
	Group
	maxSurge, maxUnavailable int
	// old holds the instances to replace that are not terminating yet, in replacement order.
	old []Instance
	// canaryReady is true if at least one up-to-date instance is ready.
	canaryReady bool
	// available counts the instances that can run pods, whether attached or detached.
	available int
	// idle counts those of them that do not serve.
	idle int
	// validating counts those that will be available once they are validated.
	validating int
	// Every instance is counted in exactly one of these. Only attached instances count towards the group's size.
	attached, detached, terminating int
}

func newGroupState(group Group) groupState {
	if group.CannotSurge {
		group.Settings.MaxSurge = topology.Count{}
		group.NeedsRoom = false
		group.RunsQuorate = false
	}

	state := groupState{Group: group}
	state.maxSurge, state.maxUnavailable = group.Settings.SurgeAndUnavailable(group.Desired)
	if group.RunsQuorate && state.maxSurge == 0 {
		state.maxSurge = 1
		state.maxUnavailable-- // the size of a batch stays the same
	}

	for _, inst := range group.Instances {
		if inst.Leaving {
			state.terminating++
			continue
		}

		if inst.Detached {
			state.detached++
		} else {
			state.attached++
		}
		if inst.isAvailable() {
			state.available++
			state.idle += boolToInt(inst.Idle)
		}
		if inst.Validating && !inst.Draining {
			state.validating++
		}

		// An instance that waits is neither replaced nor a canary, unless its drain has already begun.
		if inst.Waits && !inst.Draining {
			continue
		}

		switch {
		case inst.Old:
			state.old = append(state.old, inst)
		case inst.Ready:
			state.canaryReady = true
		}
	}

	state.sortOldInstances()
	return state
}

// sortOldInstances sorts the old instances into replacement order. The criteria, by priority, are: unblocked before blocked,
// attached before detached (the surge capacity), not ready before ready, those with a failing pod first, zones with more old
// instances first, and oldest first.
func (s *groupState) sortOldInstances() {
	perZone := map[string]int{}
	for _, inst := range s.old {
		perZone[inst.Zone]++
	}

	slices.SortFunc(s.old, func(a, b Instance) int {
		return cmp.Or(
			cmp.Compare(boolToInt(a.Blocked), boolToInt(b.Blocked)),
			cmp.Compare(boolToInt(a.Detached), boolToInt(b.Detached)),
			cmp.Compare(boolToInt(a.Ready), boolToInt(b.Ready)), // replacing an instance that is not ready costs no capacity
			cmp.Compare(boolToInt(b.HasFailingPod), boolToInt(a.HasFailingPod)),
			cmp.Compare(perZone[b.Zone], perZone[a.Zone]),
			a.Launched.Compare(b.Launched),
			cmp.Compare(a.ID, b.ID),
		)
	})
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// startCanary starts with a single instance, whose replacement shows whether the new launch template works. It prefers to
// replace an instance that is not ready anyway. Failing that, it detaches one if maxSurge allows, and otherwise replaces a ready
// one.
func (s groupState) startCanary() []Action {
	if notReady := s.startReplacements(0, 1); len(notReady) > 0 {
		return notReady
	}

	// If the canary vanishes, the zones must still be balanced. Otherwise Auto Scaling rebalances them: it launches the unproven
	// template again, and terminates a working instance for it.
	balanced := s
	balanced.old = s.listCanaryCandidates()

	if s.mayDetachForCanary() {
		return balanced.detachForSurge(1, nil)
	}
	if s.CanarySpent {
		return nil
	}
	return balanced.startReplacements(s.freeSlots(), 1)
}

// mayDetachForCanary reports whether the group may get its canary by detaching an instance, which takes none out of service.
func (s groupState) mayDetachForCanary() bool {
	if s.detached < s.maxSurge {
		return true
	}
	if s.NeedsRoom && s.detached == s.maxSurge {
		return true
	}

	// An autoscaler that scales in can remove a good canary. Detaching gets another one at no loss, and only brings the group back
	// to the number of instances that it had. An attempt that was canceled before its launch does not count.
	return s.CanarySpent && (s.detached == 0 || s.Untried)
}

// listCanaryCandidates returns the unblocked old instances in the zones with the most attached instances. If there are none, it
// returns all old instances.
func (s groupState) listCanaryCandidates() []Instance {
	perZone := map[string]int{}
	most := 0
	for _, inst := range s.old {
		if !inst.Detached {
			perZone[inst.Zone]++
			most = max(most, perZone[inst.Zone])
		}
	}

	candidates := slices.DeleteFunc(slices.Clone(s.old), func(inst Instance) bool {
		return inst.Detached || inst.Blocked || perZone[inst.Zone] < most
	})
	if len(candidates) == 0 {
		return s.old
	}
	return candidates
}

// isCanaryInFlight reports whether a replacement has already started: an instance is terminating, draining or new, or the group
// is below its desired capacity. It is called only while no new instance is ready.
func (s groupState) isCanaryInFlight() bool {
	if s.terminating > 0 || s.attached < s.Desired {
		return true
	}
	return slices.ContainsFunc(s.Instances, func(inst Instance) bool {
		return !inst.Leaving && (inst.Draining || !inst.Old)
	})
}

// freeSlots returns how many more instances may become unavailable now.
func (s groupState) freeSlots() int {
	return max(0, s.available-(s.Desired-s.maxUnavailable))
}

// freeSurge returns how many more instances may be detached now. After a revert, each detached instance that is up to date again
// needs the place of an old one. Detaching that one would launch an instance which then has to make room.
func (s groupState) freeSurge() int {
	places := 0
	for _, inst := range s.old {
		places += boolToInt(!inst.Detached)
	}
	for _, inst := range s.Instances {
		places -= boolToInt(inst.Detached && !inst.Old && !inst.Leaving)
	}
	return min(s.maxSurge-s.detached, places)
}

// maxPostponedBatches limits the drains that are postponed. If that many nodes are blocked, the cause is probably on all of them, and
// trying each in turn would only keep it from the operator.
const maxPostponedBatches = 2

// continueDrains returns an action for each instance that is already draining. The drain of a blocked instance is postponed while
// there are others to replace, but only if it would serve. Any other adds no capacity, so it would be drained again at
// once, and its drain would never time out.
func (s groupState) continueDrains() []Action {
	postponed := 0
	for _, inst := range s.old {
		postponed += boolToInt(inst.Blocked && !inst.Draining)
	}
	othersWaiting := slices.ContainsFunc(s.old, func(inst Instance) bool { return !inst.Blocked && !inst.Draining })
	mayTryOthers := othersWaiting && postponed < maxPostponedBatches*(s.maxSurge+s.maxUnavailable)

	var actions []Action
	continued := 0
	for _, inst := range s.old {
		if !inst.Draining {
			continue
		}

		// A commit in the middle of a batch brings a template that has not worked yet. It may cost only one of the batch's nodes.
		isSecondCanary := !s.canaryReady && continued > 0
		makesWay := inst.Blocked && !inst.Idle && mayTryOthers
		if inst.Ready && (isSecondCanary || makesWay) {
			actions = append(actions, Action{Verb: PostponeDrain, Instance: inst.ID})
			continue
		}

		continued += boolToInt(inst.Ready)
		actions = append(actions, Action{Verb: Replace, Instance: inst.ID})
	}
	return actions
}

// detachForSurge detaches up to n available instances, except those in started. It picks the ones that are replaced last,
// because they serve longest as surge capacity.
func (s groupState) detachForSurge(n int, started []Action) []Action {
	var actions []Action
	for _, inst := range slices.Backward(s.old) {
		isStarted := slices.ContainsFunc(started, func(a Action) bool { return a.Instance == inst.ID })
		canDetach := !inst.Detached && inst.isAvailable() && !isStarted
		if canDetach && len(actions) < n {
			actions = append(actions, Action{Verb: Surge, Instance: inst.ID})
		}
	}
	return actions
}

// startReplacements starts replacing up to limit old instances. slots is how many instances may become unavailable, and each
// ready instance uses one. An instance that is not ready needs no slot. One that is validating has not earned a slot yet, but it
// serves pods, so it goes only if enough others do. An idle one needs a slot too, because its pods must move, but it stands in for no other.
func (s groupState) startReplacements(slots, limit int) []Action {
	dispensable := s.available + s.validating - (s.Desired - s.maxUnavailable)
	idle := s.idle

	var actions []Action
	for _, inst := range s.old {
		if len(actions) == limit {
			break
		}

		serves := inst.Ready || inst.Validating
		lacksSlot := inst.Ready && slots <= 0
		leavesOnlyIdle := dispensable <= idle && !inst.Idle
		isNeeded := serves && (dispensable <= 0 || leavesOnlyIdle)
		if inst.Draining || lacksSlot || isNeeded {
			continue
		}

		slots -= boolToInt(inst.Ready)
		dispensable -= boolToInt(serves)
		idle -= boolToInt(inst.Ready && inst.Idle)
		actions = append(actions, Action{Verb: Replace, Instance: inst.ID})
	}
	return actions
}

// waitReason explains why no action is possible although the group has old instances.
func (s groupState) waitReason() condition.Condition {
	if s.CanarySpent && !s.canaryReady {
		return condition.Of(condition.CanaryLost)
	}
	return condition.Of(condition.PaceWaits, "working", s.available-s.idle, "desired", s.Desired, "missing", s.maxUnavailable)
}

// terminationWait returns the reason to wait while instances are terminating, or the zero condition if none are.
func (s groupState) terminationWait() condition.Condition {
	switch s.terminating {
	case 0:
		return condition.Condition{}
	case 1:
		return condition.Of(condition.InstancesEnding, "instances", "1 instance")
	}
	return condition.Of(condition.InstancesEnding, "instances", fmt.Sprintf("%d instances", s.terminating))
}
