package rollout

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/condition"
)

// A Replacement is the instance of one control-plane group on its way out, as it is now. The zero value of
// every fact is the careful one.
type Replacement struct {
	// ID is empty if no instance of the group has to go: then only its settings are written.
	ID, Zone string
	// Open is the gate's answer about this instance, and Closed why it is not open.
	Open   bool
	Closed condition.Condition
	// OtherBroken says what another control-plane node lacks, but for what was taken from it to replace it.
	OtherBroken string
	// Unhealthy control-plane nodes do not work as they are; what was taken from one for its replacement does not count.
	Unhealthy bool
	// Repair is set if the instance goes because witnesses call it broken, and not for a roll.
	Repair bool
	// Down is set if its members are replaced, and none of them works. Nothing is asked of the instance then, which may be in a dead zone.
	Down bool
	// Downtime is set for the only control-plane node of a cluster. The gate is open for it only if the manifest allows
	// the cluster to be down meanwhile.
	Downtime bool
	// Leads is set while a member on the instance leads its etcd cluster.
	Leads bool
	// Transfer is what earlier attempts to move that leadership away allow.
	Transfer Transfer
	// Backups are one for each etcd cluster.
	Backups []Backup
	// Leaving means that the instance bears the mark of one that is being taken out of service.
	Leaving   bool
	Balancers []Balancer
	Node      Node

	// What this reconcile did already: none of it outlives the reconcile.
	Settled, HandedOver, Sure, Ended bool
}

// A Transfer is the state of moving etcd leadership off an instance. The zero value allows an attempt now.
type Transfer struct {
	// Backoff is set while the next attempt is not due, and Failure when no attempt is left.
	Backoff, Failure condition.Condition
}

// A Backup is the newest snapshot of one etcd cluster.
type Backup struct {
	Etcd string
	// Fresh: it is completed, and was begun a short while ago.
	Fresh bool
	// Pending says how far the one is that AWS takes now.
	Pending string
	// From is the member that one can be taken from; without any, Lack says why.
	From, Lack string
}

// A Balancer is a load balancer in front of the instance.
type Balancer struct {
	Name string
	State
	// Serves is set while the instance is healthy there.
	Serves bool
	// Others counts healthy instances in other zones.
	Others int
}

// State is what a load balancer does with an instance.
type State int

// The states. Whatever is not known to be over is Registered.
const (
	Registered State = iota
	Draining         // no new connections; those that are open may end
	Out              // the load balancer knows it no longer
)

// A Node is the instance in Kubernetes.
type Node struct {
	// Asked is false without access to Kubernetes.
	Asked bool
	// Error says why there was no answer.
	Error string
	// Ready is false for instances that never joined, too: from those no pod can be moved.
	Ready bool
	// Drained is set when this reconcile has taken a step in moving pods away; Left is what remains.
	Drained bool
	Left    condition.Condition
}

// A Verb is what is done with a control-plane node.
type Verb string

// The verbs of control-plane nodes, in the order in which they come.
const (
	// TakeBackup takes a snapshot of the etcd clusters that lack one.
	TakeBackup Verb = "snapshot"
	// Settle writes the settings of the group, and pins it to the template that is wanted.
	Settle Verb = "settle"
	// Begin marks the instance: from here on it counts as in progress, also for another process.
	Begin Verb = "begin"
	// Deregister takes the instance out of its load balancers.
	Deregister Verb = "deregister"
	// Drain takes one step in moving pods away.
	Drain Verb = "drain"
	// TransferLeadership moves leadership of etcd away.
	TransferLeadership Verb = "transfer leadership"
	// CheckAgain observes anew, and asks the gate right before the end.
	CheckAgain Verb = "check again"
	// Terminate ends the instance; its group makes another.
	Terminate Verb = "terminate"
	// Release undoes Begin, Deregister and Drain.
	Release Verb = "release"
)

// A Move is the next thing to do with a control-plane node. Without a verb there is something to wait for; with
// neither, nothing is left to do.
type Move struct {
	Verb Verb
	Wait condition.Condition
}

// Next decides. It is asked again after each move, with what the move changed. The process may die after any move: the
// next one decides from what AWS and Kubernetes say.
func (r Replacement) Next() Move {
	switch {
	case r.Ended:
		return Move{Wait: condition.Of(condition.InstanceReplaced, "instance", r.ID, "zone", r.Zone)}
	case r.Down:
		return r.abandon()
	case r.Leaving && (r.stranded() || r.LeaderStuck()):
		return Move{Verb: Release}
	case r.LeaderStuck():
		return Move{Wait: r.Transfer.Failure}
	case r.ID != "" && r.canBackUp():
		return Move{Verb: TakeBackup} // early: it costs no time while another zone boots
	case !r.Open:
		return Move{Wait: r.Closed}
	case r.ID == "" && !r.Settled:
		return Move{Verb: Settle}
	case r.ID == "":
		return Move{}
	case r.backupMissing().Code != "":
		return Move{Wait: r.backupMissing()}
	case !r.Settled:
		return Move{Verb: Settle}
	}
	return r.takeOut()
}

// abandon is the way of a node that is down: it has no clients to move, and no leadership.
func (r Replacement) abandon() Move {
	switch {
	case r.canBackUp():
		return Move{Verb: TakeBackup}
	case !r.Open:
		return Move{Wait: r.Closed}
	case r.backupMissing().Code != "":
		return Move{Wait: r.backupMissing()}
	case !r.Sure:
		return Move{Verb: CheckAgain}
	}
	return Move{Verb: Terminate}
}

// takeOut goes on when all agree that the instance may go.
func (r Replacement) takeOut() Move {
	lone := r.lone()
	switch {
	case lone != "" && !r.Leaving:
		return Move{Wait: condition.Of(condition.LastToServe, "instance", r.ID, "balancer", lone)}
	case !r.Leaving:
		return Move{Verb: Begin}
	case !r.Downtime && slices.ContainsFunc(r.Balancers, r.SentClientsBy):
		return Move{Verb: Deregister} // an only one serves to its end: it answers for the pods that are moved from it
	case r.Node.movable() && !r.Node.Drained:
		return Move{Verb: Drain}
	}
	if wait := r.unfinished(); wait.Code != "" {
		return Move{Wait: wait}
	}
	return r.finish()
}

// finish moves leadership away from an instance that is out of service, and terminates it. A broken one is terminated even if
// it cannot be relieved of leadership: an election costs less than a node that is never repaired.
func (r Replacement) finish() Move {
	if r.Transfer.Failure.Code != "" && r.Repair {
		r.HandedOver = true
		r.Leads = false
	}
	switch {
	case r.Transfer.Backoff.Code != "" && !r.HandedOver:
		return Move{Wait: r.Transfer.Backoff}
	case !r.HandedOver:
		return Move{Verb: TransferLeadership}
	case !r.Sure:
		return Move{Verb: CheckAgain}
	case r.Leads && !r.Downtime:
		return Move{Wait: condition.Of(condition.LeadershipReturned, "instance", r.ID, "zone", r.Zone)}
	}
	return Move{Verb: Terminate}
}

// LeaderStuck reports that a rollout gives up on the instance, because etcd leadership cannot be moved off it.
func (r Replacement) LeaderStuck() bool {
	return r.ID != "" && r.Transfer.Failure.Code != "" && !r.Repair
}

// stranded reports that an instance on its way out is needed again: another control-plane node is broken, which is
// repaired first and needs all the others, or no other node serves clients any more.
func (r Replacement) stranded() bool {
	if !r.Open && r.OtherBroken != "" {
		return true
	}
	return !r.Unhealthy && r.forsaken() && !(r.Downtime && r.Open)
}

// forsaken reports that some load balancer has no other healthy instance.
func (r Replacement) forsaken() bool {
	return slices.ContainsFunc(r.Balancers, func(b Balancer) bool { return b.Others == 0 })
}

// SentClientsBy reports whether a load balancer may send clients to the instance. In a roll every one may: an instance
// that is still booting becomes healthy at any moment. In a repair, one that finds it unhealthy stays a witness until the end.
func (r Replacement) SentClientsBy(b Balancer) bool {
	return b.State == Registered && (b.Serves || !r.Unhealthy || !r.Repair)
}

// lone is the load balancer that has no other node to serve its clients.
func (r Replacement) lone() string {
	for _, b := range r.Balancers {
		if b.Serves && b.Others == 0 && !r.Downtime {
			return b.Name
		}
	}
	return ""
}

func (r Replacement) at(s State) string {
	for _, b := range r.Balancers {
		if b.State == s {
			return b.Name
		}
	}
	return ""
}

func (r Replacement) canBackUp() bool {
	return slices.ContainsFunc(r.Backups, func(b Backup) bool { return !b.Fresh && b.Pending == "" && b.From != "" })
}

func (r Replacement) backupMissing() condition.Condition {
	for _, b := range r.Backups {
		switch {
		case b.Fresh:
		case b.Pending != "":
			return condition.Of(condition.WaitingForSnapshot, "what", "etcd "+b.Etcd+", before an instance is terminated", "progress", b.Pending)
		default:
			return condition.Of(condition.SnapshotImpossible, "etcd", b.Etcd, "why", b.Lack)
		}
	}
	return condition.Condition{}
}

// movable nodes have pods that can be moved: a kubelet that fell silent ends none.
func (n Node) movable() bool { return n.Asked && n.Error == "" && n.Ready }

// unfinished says what an instance that is out of service is still waited for.
func (r Replacement) unfinished() condition.Condition {
	var waits []condition.Condition
	if name := r.at(Draining); name != "" {
		waits = append(waits, condition.Of(condition.ConnectionsDraining, "what", fmt.Sprintf("instance %s in %s at %s", r.ID, r.Zone, name)))
	}
	switch {
	case r.Node.Left.Code == condition.DrainOverdue:
		return r.Node.Left
	case r.Node.Left.Code != "":
		waits = append(waits, r.Node.Left)
	case r.Node.Error != "" && !r.Unhealthy && !(r.Downtime && r.at(Out) != ""): // the instance itself may be why there is no answer
		waits = append(waits, condition.Of(condition.DrainUnknown, "instance", r.ID, "zone", r.Zone, "why", r.Node.Error))
	}
	return condition.Join(waits)
}
