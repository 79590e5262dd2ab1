package pace

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// An Instance is one instance of a group, or one that was detached from it.
type Instance struct {
	ID, Zone string
	Launched time.Time
	// Old is true if the instance has to go.
	Old bool
	// Waits is true for an old instance that stays in service for now, because others are replaced ahead of their turn.
	Waits bool

	// Ready is true if the instance is InService in AWS and, if Kubernetes is checked, its node is Ready.
	Ready bool
	// Validating is true for a Ready instance that has not worked for long enough to count as capacity.
	Validating bool
	// Cordoned is true if another client has cordoned the node.
	Cordoned bool
	// Targets counts the load balancers in which it is healthy.
	Targets int
	// HasFailingPod is true if a pod crashes on the node. It goes first, because that pod may use up a disruption budget.
	HasFailingPod bool

	// Draining is true from Quorate's cordon on. Deregistering is true while no pod is evicted yet, because a load balancer of the
	// group still has connections to the instance. Empty is true once its pods are gone.
	Draining, Deregistering, Empty bool
	// Blocked is true if its drain was postponed, because some of its pods could not be evicted.
	Blocked bool
	// Detached is true if the instance has left the group, as for the surge of kops rolling-update.
	Detached bool
	// Leaving is true once the instance has been told to terminate.
	Leaving bool

	// Only [Share] and [SelectIdle] need the other fields. Pods counts the pods that a drain would move, by workload.
	Pods map[string]int
	// Idle is true if the rollout has launched it, and no workload uses it yet. Failing is true for a new node that fails a check.
	Idle, Failing bool
	// Evicting is true once its drain has got as far as its pods. NeedsTrial is true if those move to nodes that may harm them.
	Evicting, NeedsTrial bool
	// IsAttached is true if it is registered with a load balancer of its group. HasLocalTarget is true if it serves a load balancer only
	// through its own pods, so that no successor stands in for it until they have moved.
	IsAttached, HasLocalTarget bool
}

// costsService reports whether a drain of the instance takes pods that may work.
func (inst Instance) costsService() bool { return inst.Ready && !inst.Empty && !inst.Idle }

// isValidated reports whether the instance is Ready, and has been so for long enough.
func (inst Instance) isValidated() bool { return inst.Ready && !inst.Validating }

// hasMadeRoom reports whether the instance is empty, and has left its group so that its successor could launch.
func (inst Instance) hasMadeRoom() bool { return inst.Empty && inst.Detached }

// isMember reports whether Auto Scaling counts the instance towards the group's desired capacity.
func (inst Instance) isMember() bool { return !inst.Detached && !inst.Leaving }

// A Group is the current state of a worker group.
type Group struct {
	// Desired is the group's desired capacity without its surge, and with the failed launches that an autoscaler has canceled.
	Desired int
	// CurrentSurge is how many instances the group has, or launches, beyond Desired.
	CurrentSurge int
	Instances    []Instance
	Settings     topology.RollingUpdate
	// Allowance replaces the limits of Settings. [Share] sets it.
	Allowance *Allowance

	// ExceedsCapacity is true if the group has more members than Auto Scaling wants, and only scale-in protection keeps them.
	ExceedsCapacity bool
	// CanaryLost is true if the group has given up a working instance, and no new one has been ready since.
	CanaryLost bool
	// NeedsRoom is true if the old instances take no pods, as after a restore of etcd. The first drain might then never end, so
	// the canary is launched before it, even if maxSurge is zero.
	NeedsRoom bool
	// RunsQuorate is true if the service has a pod in the group. The group then surges by one even if maxSurge is zero: an evicted
	// service cannot terminate the instance whose replacement it needs to run again.
	RunsQuorate bool
	// CannotSurge is true for a node pool of Karpenter. It overrides maxSurge, CanaryLost, NeedsRoom and RunsQuorate.
	CannotSurge bool
}

// An Allowance is one group's part of the cluster's pace.
type Allowance struct {
	// Surge is its largest surge. Drains is how many nodes all groups together may drain at once.
	Surge, Drains int
}

// groupState is a group together with the limits and counts that decisions are based on.
type groupState struct {
	Group
	maxSurge, maxUnavailable int
	// batchSize is how many nodes are drained at once. If isShared is true, that is the cluster's budget, which [Share] keeps to.
	batchSize int
	isShared  bool
	// old holds the instances to replace that are not terminating yet, in replacement order.
	old []Instance
	// canaryReady is true if at least one up-to-date instance is validated.
	canaryReady bool
	// available counts the validated instances that can run pods, and validating the others that can.
	available, validating int
	// perZone counts the members of each zone.
	perZone              map[string]int
	members, terminating int
}

func newGroupState(group Group) groupState {
	if group.CannotSurge {
		group.Settings.MaxSurge = topology.Count{}
		group.RunsQuorate = false
	}

	state := groupState{Group: group, perZone: map[string]int{}}
	state.maxSurge, state.maxUnavailable = group.Settings.SurgeAndUnavailable(group.Desired)
	if group.RunsQuorate && state.maxSurge == 0 {
		state.maxSurge = 1
		state.maxUnavailable-- // the size of a batch stays the same
	}

	working := 0
	for _, inst := range group.Instances {
		if inst.Leaving {
			state.terminating++
			continue
		}

		if inst.isMember() {
			state.members++
			state.perZone[inst.Zone]++
		}
		if inst.Ready && !inst.Draining {
			state.available += boolToInt(!inst.Validating)
			state.validating += boolToInt(inst.Validating)
		}

		// An instance that waits is neither replaced nor a canary, unless its drain has already begun.
		switch {
		case inst.Waits && !inst.Draining:
			continue
		case inst.Old:
			state.old = append(state.old, inst)
		case inst.isValidated():
			working++
		}
	}

	state.canaryReady = working > 0
	state.batchSize = state.maxSurge + state.maxUnavailable
	if group.Allowance != nil {
		state.maxSurge, state.batchSize, state.isShared = group.Allowance.Surge, group.Allowance.Drains, true
	}

	state.sortOldInstances()
	return state
}

// sortOldInstances sorts the old instances into replacement order. Those that serve least go first, because the gate lets them go
// when it would keep another.
//
// The last criteria leave an old instance in each zone until the end, and then the one in the largest zone. With zones of 2, 1 and 1
// instances, the two small ones get their successors in place, and the last old instance ends without one.
func (s *groupState) sortOldInstances() {
	oldPerZone := map[string]int{}
	for _, inst := range s.old {
		oldPerZone[inst.Zone] += boolToInt(!inst.Draining)
	}

	// A detached instance goes last, as in kops, unless Auto Scaling has deregistered it from load balancers that others serve. Say an
	// interrupted kops rolling-update has detached 1 of 2 workers. It and its successor have used up the surge, and only the successor
	// and the other old worker are targets. The gate would keep that one for ever.
	hasTargets := slices.ContainsFunc(s.Instances, func(inst Instance) bool { return inst.Targets > 0 })
	isDeregistered := func(inst Instance) bool {
		servesNothing := hasTargets && inst.Targets == 0
		return servesNothing && inst.Detached && !inst.Blocked
	}

	slices.SortFunc(s.old, func(a, b Instance) int {
		return cmp.Or(
			cmp.Compare(boolToInt(isDeregistered(b)), boolToInt(isDeregistered(a))),
			compareDrainOrder(a, b),
			cmp.Compare(oldPerZone[b.Zone], oldPerZone[a.Zone]),
			cmp.Compare(s.perZone[a.Zone], s.perZone[b.Zone]),
			cmp.Compare(len(b.Pods), len(a.Pods)),
			a.Launched.Compare(b.Launched),
			cmp.Compare(a.ID, b.ID),
		)
	})
}

// compareDrainOrder sorts the instances that serve least first, and those whose drain is blocked last.
func compareDrainOrder(a, b Instance) int {
	return cmp.Or(
		cmp.Compare(boolToInt(b.Cordoned), boolToInt(a.Cordoned)),
		cmp.Compare(boolToInt(a.Blocked), boolToInt(b.Blocked)),
		cmp.Compare(boolToInt(a.Detached), boolToInt(b.Detached)),
		cmp.Compare(boolToInt(a.isValidated()), boolToInt(b.isValidated())),
		cmp.Compare(boolToInt(b.HasFailingPod), boolToInt(a.HasFailingPod)),
		cmp.Compare(boolToInt(b.Idle), boolToInt(a.Idle)),
		cmp.Compare(a.Targets, b.Targets),
	)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
