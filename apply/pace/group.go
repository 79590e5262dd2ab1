package pace

import (
	"time"

	"github.com/quorate/quorate/topology"
)

// An Instance is one instance of a group, or one that was detached from it.
type Instance struct {
	ID, Zone string
	Launched time.Time
	// Old is true if the instance has to be replaced.
	Old bool
	// Waits is true for an old instance that stays in service for now, because others are replaced ahead of their turn.
	Waits bool
	// Ready is true if the instance is InService in AWS and, if Kubernetes is checked, its node is Ready.
	Ready bool
	// Idle is true if it is no capacity although it may be Ready: someone else has cordoned it, or it fails in a load balancer.
	Idle bool
	// Validating is true for an instance that works, and is not Ready only because it has not worked for long enough.
	Validating bool
	// Detached is true if the instance has left the group as surge capacity. It runs pods until it is replaced.
	Detached bool
	// Draining is true while the node's pods are being evicted.
	Draining bool
	// Blocked is true if some of the node's pods cannot be evicted. It stays true while its drain is postponed.
	Blocked bool
	// HasFailingPod is true if a pod crashes on the node. It goes first, because that pod may use up a disruption budget.
	HasFailingPod bool
	// Leaving is true once the instance has been told to terminate.
	Leaving bool
}

// isAvailable reports whether the instance can run pods: it is ready, and neither draining nor terminating.
func (inst Instance) isAvailable() bool { return inst.Ready && !inst.Draining && !inst.Leaving }

// A Group is the current state of a worker group.
type Group struct {
	// Desired is the group's desired capacity, including the failed launches that an autoscaler has canceled. It is only read here.
	Desired int
	// Raised is how many instances the group launches beyond Desired as its surge. No instance is detached for those.
	Raised    int
	Instances []Instance
	Settings  topology.RollingUpdate

	// CanarySpent is true if the group has given up a working instance, and no new one has been ready since.
	CanarySpent bool
	// Untried is true if the group has a new launch template, and has not launched an instance from it yet.
	Untried bool
	// NeedsRoom is true if the old instances take no pods, as after a restore of etcd. The first drain might then never end, so
	// the canary is launched before it, even if that exceeds maxSurge by one.
	NeedsRoom bool
	// RunsQuorate is true if the service has a pod in the group. The group then surges by one even if maxSurge is zero: an evicted
	// service cannot terminate the instance whose replacement it needs to run again.
	RunsQuorate bool
	// CannotSurge is true if no instance can be detached, as in a node pool of Karpenter. It overrides maxSurge, NeedsRoom and
	// RunsQuorate.
	CannotSurge bool
}
