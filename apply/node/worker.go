package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// postDrainDelay is the default of kops rolling-update --post-drain-delay.
	postDrainDelay = 5 * time.Second
	// deregistrationLimit is how long a controller may take to deregister a node. The cloud controller reacts to the node's label at
	// once, and retries at least every 100 seconds.
	deregistrationLimit = 2 * time.Minute
	// detachmentLimit is how long the volumes of a drained node may take to detach. It is half of the six minutes that the next pod
	// would wait otherwise (maxWaitForUnmountDuration of kube-controller-manager). The volume of a DaemonSet never detaches.
	detachmentLimit = 3 * time.Minute
)

// A Worker holds the current facts about one instance that leaves a group without etcd members. Rollouts, rollbacks, scale-downs,
// deletions and repairs differ only in these facts.
type Worker struct {
	topology.Instance
	// Node is zero if the instance has not joined, and without access to Kubernetes.
	Node     kube.Node
	Settings topology.RollingUpdate
	Now      time.Time
	// Targets has its registrations with load balancers.
	Targets []Target
	// IsDeregistered is set if a load balancer of its group does not have it.
	IsDeregistered bool

	// Held is why it only leaves its load balancers for now. It loses no pod, and does not end.
	Held condition.Condition
	// Unreplaced is set if the group launches no successor for it. Surplus is also set if that is because the group shrinks.
	Unreplaced, Surplus bool
	// IsEarly is set if its termination now would make Auto Scaling rebalance the zones.
	IsEarly bool

	// MustReturn is set if the node returns to service, and Stall if that is because the work has made no progress in time.
	MustReturn bool
	Stall      condition.Condition
	// MayPostpone is set if other nodes go first in case its drain is blocked.
	MayPostpone bool
	// Paused is set if no further node may be taken out, so that a drain which is stuck would stay so.
	Paused bool

	// UnknownPods is why the cluster's pods are unknown. Any pod on the node might then be a last replica.
	UnknownPods condition.Condition
	// Keep has the pods that its drain must leave for now. KeptFor is the failure of their workloads that they wait for, if any.
	Keep    kube.KeptPods
	KeptFor condition.Condition
	// NeedsFixFirst is set if a later commit replaces the nodes that were to take its pods.
	NeedsFixFirst bool
	// EvictedPods is set until the pods that a scale-down or a rollback has evicted from it run again.
	EvictedPods condition.Condition
	// LastAdvance is how long after the start of its drain a pod last left the node.
	LastAdvance time.Duration

	// Progress is what this reconcile's step of the drain has left on the node. Drained is set once that step has been made.
	Progress kubeclient.Progress
	Drained  bool
	// The other actions that this reconcile has executed. Refused is why the gate, or AWS, has put one off.
	Released, Terminated bool
	Refused              condition.Condition
}

// A Target is the registration of a worker with a load balancer.
type Target struct {
	Balancer actual.Balancer
	// State is empty if the load balancer cannot be read.
	State actual.TargetState
}

// The verbs that only workers have. They also use [Deregister], [Register], [Drain], [Terminate] and [Release].
const (
	// Cordon keeps new pods off the node, and tells the controllers of Services to deregister it.
	Cordon Verb = "cordon"
	// Restart begins a stuck drain anew, so that the node's connections have their full time to leave it again.
	Restart Verb = "restart the drain of"
	// MakeRoom detaches an empty instance, so that its group launches the successor before the termination.
	MakeRoom Verb = "make room"
)

// Next decides the next action. The caller executes it, which updates the facts, and calls Next again. The process may die after any
// action: the next one continues from what AWS and Kubernetes report.
func (w Worker) Next() Decision {
	switch {
	case w.Refused.IsSet():
		return Decision{Wait: w.Refused}
	case w.Terminated && w.Surplus:
		return Decision{Wait: condition.Of(condition.InstanceRetired, "instance", w.ID, "zone", w.Zone, "group", w.Owner())}
	case w.Terminated:
		return Decision{Wait: condition.Of(condition.InstanceReplaced, "instance", w.ID, "zone", w.Zone)}
	case w.Released && w.Held.IsSet():
		return Decision{Wait: w.Held}
	case w.Released:
		why := cmp.Or(w.Progress.Describe(), "it is schedulable again")
		return Decision{Wait: condition.First(w.Stall, condition.Of(condition.DrainPostponed, "what", "instance "+w.ID, "why", why))}
	case w.MustReturn, w.Paused && w.EvictedPods.Is(condition.HealthPending):
		return Decision{Verb: Release}
	case w.Node.Name == "":
		return Decision{Verb: Terminate}
	case w.Node.Draining.IsZero() || w.Node.Schedulable:
		return Decision{Verb: Cordon} // first, because that is how a later reconcile finds the node to register it again
	case w.isRegistered() && w.servesWhileStuck():
		return w.nextForStuckDrain()
	case w.isRegistered():
		return Decision{Verb: Deregister}
	case !w.Node.IsEmpty():
		return w.nextToDrain()
	case w.Held.IsSet():
		return Decision{Wait: w.Held}
	}
	return w.nextToTerminate()
}

// servesWhileStuck reports whether the drain has stalled, will never be forced, and is of a node that can answer requests.
//
// Say a budget refuses the eviction of an ingress pod for a weekend. Outside its load balancer, the very pod that the budget protects
// would get no request for all that time.
func (w Worker) servesWhileStuck() bool {
	hasStoodStill := !w.Node.IsEmpty() && hasDrainedFor(w.Node, w.LastAdvance+w.Settings.RecoveryLimit(), w.Now)
	return hasStoodStill && w.Node.Ready && w.Settings.ForceAfter == 0
}

// nextForStuckDrain returns the next action for such a node while it is registered. It leaves its load balancers again only once a dry
// run shows that its drain can continue.
func (w Worker) nextForStuckDrain() Decision {
	if w.Drained && !w.isStuck() {
		return Decision{Verb: Restart}
	}
	return w.nextToDrain()
}

// isStuck reports whether this reconcile's step of a stalled drain has found pods, and none that could go.
func (w Worker) isStuck() bool {
	return w.Drained && w.HasStalled() && !w.Progress.IsDrained() && w.Progress.Evicted == 0
}

func (w Worker) isRegistered() bool {
	return slices.ContainsFunc(w.Targets, Target.needsDeregistration)
}

// nextToDrain returns the next action for a cordoned node that may still have pods.
func (w Worker) nextToDrain() Decision {
	// As in kops, no pod is evicted while a load balancer of the group may still send it requests.
	progress := w.Progress
	for _, target := range w.Targets {
		switch {
		case target.Balancer.IsOfService(), w.isForced():
			continue
		case target.Balancer.Err != nil && !hasDrainedFor(w.Node, deregistrationLimit, w.Now):
			left := "cannot read its connections from " + target.Balancer.Name() + ": " + awscall.Explain(target.Balancer.Err)
			return Decision{Wait: condition.Of(condition.InstanceDraining, "instance", w.ID, "zone", w.Zone, "left", left, "remedy", "")}
		case target.State.IsDraining():
			progress.Balancer = target.Balancer.Name()
		}
	}

	if progress.Balancer == "" && !w.Drained {
		if w.Held.IsSet() {
			return Decision{Wait: w.Held}
		}
		if w.UnknownPods.IsSet() && w.ProtectsPods() {
			return Decision{Wait: w.UnknownPods}
		}
		return Decision{Verb: Drain}
	}

	// A node that is not Ready answers no request, and unmounts no volume.
	switch {
	case progress.IsDrained() && !w.Node.Ready:
		return w.nextToTerminate()
	case progress.IsDrained():
		return Decision{Wait: w.describePostDrainDelay(progress.DrainedAt, w.Now.Add(postDrainDelay))}
	}
	return w.nextForRemainingPods(progress)
}

// nextForRemainingPods returns the next action for a node whose drain cannot finish in this reconcile.
func (w Worker) nextForRemainingPods(progress kubeclient.Progress) Decision {
	isStalled := w.HasStalled()
	if isStalled {
		progress = flagOverdue(progress, w.Node, w.Settings)
	}

	// A budget that only spaces evictions out is no reason to try another node.
	keepsPods := len(progress.Kept.All()) > 0
	isRefused := keepsPods || len(progress.Blocked) > 0
	isBlocked := progress.BlockedForever || (isRefused && isStalled) || (keepsPods && w.NeedsFixFirst)
	letsOthersGoFirst := w.MayPostpone && isBlocked
	isStuckInPause := w.Paused && progress.IsStuck()
	switch {
	case letsOthersGoFirst, isStuckInPause:
		return Decision{Verb: Release}
	case w.IsDeregistered && progress.Overdue && w.servesWhileStuck() && w.isStuck():
		return Decision{Verb: Register}
	}
	return Decision{Wait: condition.First(w.KeptFor, progress.WaitCondition(w.ID, w.Zone))}
}

// nextToTerminate returns the next action for a node without pods. It ends once its connections and its volumes have left it.
func (w Worker) nextToTerminate() Decision {
	if w.Node.Ready && !w.isForced() {
		wait := w.checkConnectionsAndVolumes()

		// Like a terminating pod of a Deployment, it no longer counts. Its successor boots while it waits.
		if wait.IsSet() && !w.Unreplaced && !w.Group.IsZero() {
			return Decision{Verb: MakeRoom}
		}
		if wait.IsSet() {
			return Decision{Wait: wait}
		}
		if end := w.Node.DrainedAt.Add(postDrainDelay); w.Now.Before(end) {
			return Decision{Wait: w.describePostDrainDelay(w.Node.DrainedAt, end)}
		}
	}

	// A surplus node stays until its pods run elsewhere, so that they can return to it. A rollout cannot wait like that, because a pod
	// may need the node's successor.
	if w.Surplus && w.EvictedPods.IsSet() {
		return Decision{Wait: w.EvictedPods}
	}
	if w.IsEarly && !w.Surplus {
		return Decision{Wait: condition.Of(condition.LargerZoneFirst, "instance", w.ID)}
	}
	return Decision{Verb: Terminate}
}

// checkConnectionsAndVolumes returns what has yet to leave an empty node, or zero. Its cordon has told the controllers of Services to
// deregister it, and Kubernetes detaches the volumes. Quorate only watches both, for a limited time.
func (w Worker) checkConnectionsAndVolumes() condition.Condition {
	var waits []condition.Condition
	waitUpTo := func(limit time.Duration, why string) {
		if end := w.Node.DrainedAt.Add(limit); w.Now.Before(end) {
			waits = append(waits, condition.Of(condition.InstanceDeregistering, "instance", w.ID, "why", why).WithPeriod(w.Node.DrainedAt, end))
		}
	}

	for _, target := range w.Targets {
		switch {
		case !target.Balancer.IsOfService(), target.State == actual.TargetUnused:
			continue
		case target.Balancer.Err != nil:
			waitUpTo(deregistrationLimit, "cannot read the load balancers of Services: "+awscall.Explain(target.Balancer.Err))
		case target.State.IsDraining():
			waitUpTo(w.Settings.RecoveryLimit(), "its connections from "+target.Balancer.Name()+" are draining")
		default:
			waitUpTo(deregistrationLimit, "it is still a target of "+target.Balancer.Name())
		}
	}

	if w.Node.Volumes > 0 {
		waitUpTo(detachmentLimit, "it still has "+printable.Count(w.Node.Volumes, "attached volume", "attached volumes"))
	}
	return condition.First(waits...)
}

func (w Worker) describePostDrainDelay(since, until time.Time) condition.Condition {
	why := "Quorate waits " + printable.Duration(postDrainDelay) + " after a drain, as kops does"
	return condition.Of(condition.InstanceDeregistering, "instance", w.ID, "why", why).WithPeriod(since, until)
}

// ProtectsPods reports whether its drain may keep pods until others are ready. The kubelet of any other node may never stop an evicted
// pod, so waiting for the successor could take for ever.
func (w Worker) ProtectsPods() bool { return w.Node.Ready && !w.Node.Stale }

// HasStalled reports whether no pod has left the draining node for quorate.dev/ready-within. The nodes of a batch share the waves of
// their workloads, so one that only waits for those can stand still for long while all is well.
func (w Worker) HasStalled() bool {
	progress := w.Progress
	onlyAwaitsWave := len(progress.Kept.LaterWaves) > 0 && len(progress.Blocked)+len(progress.Lingering) == 0
	if w.Node.IsEmpty() || (onlyAwaitsWave && !w.KeptFor.Is(condition.HealthRegressed)) {
		return false
	}
	return hasDrainedFor(w.Node, w.LastAdvance+w.Settings.RecoveryLimit(), w.Now)
}

func (w Worker) isForced() bool { return hasDrainedFor(w.Node, w.Settings.ForceAfter, w.Now) }

// needsDeregistration reports whether Quorate has yet to take the instance out of a load balancer of its group.
func (t Target) needsDeregistration() bool {
	return !t.Balancer.IsOfService() && t.State != "" && !t.State.IsDraining()
}

// flagOverdue returns the progress of a drain that has stalled. It sets Overdue if an operator must act, and otherwise the time by
// which the drain ends.
func flagOverdue(progress kubeclient.Progress, node kube.Node, settings topology.RollingUpdate) kubeclient.Progress {
	switch {
	case settings.ForceAfter > 0:
		progress.EndsBy = node.Draining.Add(settings.ForceAfter)
	case progress.EndsByItself():
		progress.EndsBy = progress.GraceEnds
	default:
		progress.Overdue = true
	}
	return progress
}

// hasDrainedFor reports whether the node has been draining for at least d. It returns false if d is zero.
func hasDrainedFor(node kube.Node, d time.Duration, now time.Time) bool {
	return d > 0 && !node.Draining.IsZero() && now.Sub(node.Draining) >= d
}
