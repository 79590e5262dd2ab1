package node

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

// A Replacement holds the current facts about the instance of one control-plane group that is being replaced. The zero value of
// every field is the safe one.
type Replacement struct {
	// ID is the instance ID. It is empty if no instance has to be replaced, and only the group's settings are updated.
	ID, Zone string

	// GateOpen is set if the quorum gate allows the instance's removal: all other nodes are ready, and etcd keeps its quorum
	// without it. Otherwise GateReason is the reason.
	GateOpen   bool
	GateReason condition.Condition

	// OtherNodeFault describes a fault of another control-plane node; empty if there is none. Being out of service for a
	// replacement is not a fault.
	OtherNodeFault string
	// Unhealthy is set if this node has a fault.
	Unhealthy bool
	// Repair is set if the instance is terminated because it is broken, and not for a rollout.
	Repair bool
	// Down is set if the node's etcd members get new volumes, and none of them works. The instance may be in a dead zone, so it
	// is not deregistered or drained.
	Down bool
	// Downtime is set for the only control-plane node of a cluster. The gate is open for it only if the manifest allows
	// the cluster to be down meanwhile.
	Downtime bool
	// Stalled is set if the work on the cluster has made no progress in time. The instance then serves clients while it waits.
	Stalled bool

	// HostsLeader is set while a member on the instance leads its etcd cluster.
	HostsLeader bool
	// LeaderCutOff is set if that member does not answer and the node is not Ready. The route to a member leads through its kubelet,
	// and only the leader can transfer leadership.
	LeaderCutOff bool
	// Transfer is the backoff or failure that results from earlier attempts to transfer that leadership.
	Transfer Transfer

	// Backups has one entry for each etcd cluster.
	Backups []health.Backup
	// Leaving is set if the instance is tagged as being taken out of service.
	Leaving   bool
	Balancers []health.Balancer
	Node      Node

	// The actions that this reconcile has executed: UpdateGroup, TransferLeadership, CheckAgain and Terminate. They are not persisted.
	GroupUpdated, TransferAttempted, CheckedAgain, Terminated bool
}

// A Transfer is the state of moving etcd leadership off an instance. The zero value allows an attempt now.
type Transfer struct {
	// Backoff is set while the next attempt is not due, and Failure when no attempt is left.
	Backoff, Failure condition.Condition
}

// A Node is the instance in Kubernetes.
type Node struct {
	// HasAccess is false without access to Kubernetes.
	HasAccess bool
	// Error is set if Kubernetes did not answer.
	Error string
	// Ready is set if the node is Ready. It is also false for an instance that never joined.
	Ready bool
	// Drained is set once this reconcile has performed a drain step. RemainingPods describes the pods that remain.
	Drained       bool
	RemainingPods condition.Condition
}

// A Verb names an action on one node.
type Verb string

// The verbs, in the order in which they are used.
const (
	// TakeSnapshot takes a snapshot of the etcd clusters that lack one.
	TakeSnapshot Verb = "snapshot"
	// UpdateGroup writes the settings of the group, and sets it to the desired launch template version.
	UpdateGroup Verb = "update group"
	// MarkLeaving tags the instance as leaving. From then on no process takes a node in another zone out of service.
	MarkLeaving Verb = "mark leaving"
	// Deregister takes the instance out of its load balancers.
	Deregister Verb = "deregister"
	// Drain performs one step of draining the node.
	Drain Verb = "drain"
	// TransferLeadership moves etcd leadership to a member on another instance.
	TransferLeadership Verb = "transfer leadership"
	// CheckAgain observes the control plane and checks the quorum gate again, just before the termination.
	CheckAgain Verb = "check again"
	// Terminate terminates the instance. Its group launches a replacement.
	Terminate Verb = "terminate"
	// Register undoes Deregister, for as long as a drain is stuck.
	Register Verb = "register"
	// Release undoes MarkLeaving, Deregister and Drain.
	Release Verb = "release"
)

// A Decision is the next action for a node. If Verb is empty, Wait is the reason to wait. If both are empty, nothing
// is left to do.
type Decision struct {
	Verb Verb
	Wait condition.Condition
}

// Next decides the next action. The caller executes it, updates the facts, and calls Next again. The process may die
// after any action: the next one continues from what AWS and Kubernetes report.
func (r Replacement) Next() Decision {
	switch {
	case r.Terminated:
		return Decision{Wait: condition.Of(condition.InstanceReplaced, "instance", r.ID, "zone", r.Zone)}
	case r.Down:
		return r.nextForDownNode()
	case r.Leaving && (r.mustReturnToService() || r.LeaderStuck()):
		return Decision{Verb: Release}
	case r.LeaderStuck():
		return Decision{Wait: r.Transfer.Failure}
	case r.ID != "" && r.canBackUp():
		return Decision{Verb: TakeSnapshot} // early: it costs no time while another zone boots
	case !r.GateOpen:
		return Decision{Wait: r.GateReason}
	case r.ID == "" && !r.GroupUpdated:
		return Decision{Verb: UpdateGroup}
	case r.ID == "":
		return Decision{}
	case r.missingBackup().IsSet():
		return Decision{Wait: r.missingBackup()}
	case !r.GroupUpdated:
		return Decision{Verb: UpdateGroup}
	}
	return r.nextToTakeOutOfService()
}

// nextForDownNode returns the next action for a node whose etcd members are all down. It has no clients to move, and no
// leadership.
func (r Replacement) nextForDownNode() Decision {
	switch {
	case r.canBackUp():
		return Decision{Verb: TakeSnapshot}
	case !r.GateOpen:
		return Decision{Wait: r.GateReason}
	case r.missingBackup().IsSet():
		return Decision{Wait: r.missingBackup()}
	case !r.CheckedAgain:
		return Decision{Verb: CheckAgain}
	}
	return Decision{Verb: Terminate}
}

// nextToTakeOutOfService returns the next action once the gate is open, the snapshots are fresh and the group is updated. It tags,
// deregisters and drains the instance.
func (r Replacement) nextToTakeOutOfService() Decision {
	dependentBalancer := r.findDependentBalancer()
	switch {
	case dependentBalancer != "" && !r.Leaving:
		return Decision{Wait: condition.Of(condition.LastToServe, "instance", r.ID, "balancer", dependentBalancer)}
	case !r.Leaving:
		return Decision{Verb: MarkLeaving}
	case r.Stalled && r.Node.isDrainable() && !r.Node.Drained:
		return Decision{Verb: Drain} // first, because the result decides whether the instance stays registered
	case r.Stalled && r.Node.RemainingPods.IsSet():
		return r.nextForStuckDrain()
	case !r.Downtime && slices.ContainsFunc(r.Balancers, r.NeedsDeregistration):
		return Decision{Verb: Deregister} // a single node stays registered: its own drain needs its API server
	case r.Node.isDrainable() && !r.Node.Drained:
		return Decision{Verb: Drain}
	}

	if wait := r.pendingDrains(); wait.IsSet() {
		return Decision{Wait: wait}
	}
	return r.nextToTerminate()
}

// nextForStuckDrain gives the API server back to its clients. The node stays cordoned, so that its drain can continue.
func (r Replacement) nextForStuckDrain() Decision {
	if r.findBalancerInState(health.Deregistered) != "" {
		return Decision{Verb: Register}
	}
	return Decision{Wait: r.Node.RemainingPods}
}

// nextToTerminate returns the next action for an instance that is out of service: transfer leadership, check again, terminate. A
// broken instance is terminated even if the transfer fails, because an election costs less than a node that is never repaired.
func (r Replacement) nextToTerminate() Decision {
	if r.Transfer.Failure.IsSet() && r.mayCauseElection() {
		if !r.CheckedAgain {
			return Decision{Verb: CheckAgain}
		}
		return Decision{Verb: Terminate}
	}

	switch {
	case r.Transfer.Backoff.IsSet() && !r.TransferAttempted:
		return Decision{Wait: r.Transfer.Backoff}
	case !r.TransferAttempted:
		return Decision{Verb: TransferLeadership}
	case !r.CheckedAgain:
		return Decision{Verb: CheckAgain}
	case r.HostsLeader && !r.Downtime:
		return Decision{Wait: condition.Of(condition.LeadershipReturned, "instance", r.ID, "zone", r.Zone)}
	}
	return Decision{Verb: Terminate}
}

// LeaderStuck reports that a rollout leaves the instance in service, because all attempts to move etcd leadership off it have
// failed.
func (r Replacement) LeaderStuck() bool {
	return r.ID != "" && r.Transfer.Failure.IsSet() && !r.mayCauseElection()
}

// mayCauseElection reports whether the instance is terminated even if it still leads after the last attempt at a transfer.
func (r Replacement) mayCauseElection() bool { return r.Repair || r.LeaderCutOff }

// mustReturnToService reports whether a leaving instance is needed again. Either another control-plane node is broken, and its
// repair needs all other nodes, or the gate has stayed closed for too long, or no other node serves clients any more.
func (r Replacement) mustReturnToService() bool {
	if !r.GateOpen && r.OtherNodeFault != "" {
		return true
	}
	if !r.GateOpen && r.Stalled {
		return true
	}

	downtimeAllowed := r.Downtime && r.GateOpen
	noOtherServes := slices.ContainsFunc(r.Balancers, func(b health.Balancer) bool { return b.HealthyInOtherZones == 0 })
	return !r.Unhealthy && noOtherServes && !downtimeAllowed
}

// NeedsDeregistration reports whether the load balancer may send clients to the instance, which then has to be deregistered. In a
// rollout every registration counts, because a booting instance can become healthy at any moment. In a repair, an unhealthy
// target stays registered, so that its health check remains available as evidence.
func (r Replacement) NeedsDeregistration(b health.Balancer) bool {
	keepsHealthCheck := r.Repair && r.Unhealthy && !b.Healthy
	return b.State == health.Registered && !keepsHealthCheck
}

// findDependentBalancer returns the name of a load balancer whose only healthy target is this instance, or "". It returns "" for
// a single-node control plane.
func (r Replacement) findDependentBalancer() string {
	for _, b := range r.Balancers {
		if b.Healthy && b.HealthyInOtherZones == 0 && !r.Downtime {
			return b.Name
		}
	}
	return ""
}

// findBalancerInState returns the name of the first load balancer at which the instance has the given state, or "".
func (r Replacement) findBalancerInState(s health.Registration) string {
	for _, b := range r.Balancers {
		if b.State == s {
			return b.Name
		}
	}
	return ""
}

// canBackUp reports whether some etcd cluster needs a snapshot that can be started now.
func (r Replacement) canBackUp() bool { return slices.ContainsFunc(r.Backups, canStart) }

// canStart reports whether a snapshot is needed, and has a member to be taken from.
func canStart(backup health.Backup) bool {
	return !backup.Fresh && backup.Pending == "" && backup.SourceMember != ""
}

// missingBackup returns the reason to wait for the first etcd cluster without a fresh snapshot, or the zero condition.
func (r Replacement) missingBackup() condition.Condition {
	for _, backup := range r.Backups {
		if backup.Fresh {
			continue
		}
		if backup.Pending == "" {
			return condition.Of(condition.SnapshotImpossible, "etcd", backup.Etcd, "why", backup.NoSourceReason)
		}
		return condition.Of(condition.WaitingForSnapshot,
			"what", "etcd "+backup.Etcd+", before an instance is terminated",
			"progress", backup.Pending,
		)
	}
	return condition.Condition{}
}

// isDrainable reports whether the node's pods can be evicted. That needs Kubernetes to answer, and a kubelet that can stop them.
func (n Node) isDrainable() bool { return n.HasAccess && n.Error == "" && n.Ready }

// pendingDrains returns what must still drain before the termination: load balancer connections and pods. It is zero if nothing
// must.
func (r Replacement) pendingDrains() condition.Condition {
	var waits []condition.Condition
	if name := r.findBalancerInState(health.Draining); name != "" {
		target := fmt.Sprintf("instance %s in %s (%s)", r.ID, r.Zone, name)
		waits = append(waits, condition.Of(condition.ConnectionsDraining, "what", target))
	}

	// Do not wait for Kubernetes to answer if this instance may be the reason that it does not.
	isOnlyNodeDeregistered := r.Downtime && r.findBalancerInState(health.Deregistered) != ""
	mayCauseAPIOutage := r.Unhealthy || isOnlyNodeDeregistered
	switch {
	case r.Node.RemainingPods.Is(condition.DrainOverdue):
		return r.Node.RemainingPods
	case r.Node.RemainingPods.IsSet():
		waits = append(waits, r.Node.RemainingPods)
	case r.Node.Error != "" && !mayCauseAPIOutage:
		waits = append(waits, condition.Of(condition.DrainUnknown, "instance", r.ID, "zone", r.Zone, "why", r.Node.Error))
	}
	return condition.Join(waits)
}
