package actual

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A Balancer is a target group or a Classic load balancer that may have the cluster's workers as targets.
type Balancer struct {
	// Ref is the reference that the groups have for it. For that of a Service, it is [topology.Given] of its ID.
	Ref topology.Ref
	// ID is the ARN of a target group, or the name of a Classic load balancer.
	ID string
	// Groups are those that it is attached to. It is empty if the controller of a Service registers the nodes.
	Groups []topology.Ref
	// Targets has the state of each registered instance, by instance ID.
	Targets map[string]TargetState
	// Ports are those at which it reaches its targets.
	Ports []int
	// Err is why Targets and Ports are unknown. IsDeleted is set if AWS no longer has it.
	Err       error
	IsDeleted bool
	BalancerSettings

	// TargetsPods is set for a target group of the type ip. Addresses has its targets, and [Observation.LocateTargets] derives the rest:
	// an instance is healthy in Targets if all its pods are.
	TargetsPods bool
	Addresses   []AddressTarget
	// HealthyPods counts the healthy targets on each instance, by its ID.
	HealthyPods map[string]int
	// Workloads are those whose pods have the addresses, sorted.
	Workloads []string
}

// BalancerSettings are what a listing says about a target group or a Classic load balancer.
type BalancerSettings struct {
	// NoticeTime is how long its health check needs to report a target that has begun to fail.
	NoticeTime time.Duration
	// Zones are those in which its targets get traffic. It is empty for a target group without a load balancer.
	Zones []string
}

// CountHealthy returns how many healthy targets would leave with an instance.
func (b Balancer) CountHealthy(instance string) int {
	switch {
	case b.TargetsPods:
		return b.HealthyPods[instance]
	case b.Targets[instance] == TargetHealthy:
		return 1
	}
	return 0
}

// StateOf returns the state of the ip target with an address, or "" if there is none. Of several ports, a healthy one counts.
func (b Balancer) StateOf(address netip.Addr) (state TargetState) {
	for _, target := range b.Addresses {
		if target.Address == address && state != TargetHealthy {
			state = target.State
		}
	}
	return state
}

// Name returns the name that messages and quorate.dev/ignore-health use.
func (b Balancer) Name() string { return BalancerName(b.Ref) }

// Kind returns [topology.KindTargetGroup] or [topology.KindClassicELB].
func (b Balancer) Kind() topology.Kind {
	if strings.HasPrefix(b.ID, "arn:") {
		return topology.KindTargetGroup
	}
	return topology.KindClassicELB
}

// IsOfService reports whether a controller registers the nodes, and not Auto Scaling.
func (b Balancer) IsOfService() bool { return len(b.Groups) == 0 }

// MayTarget reports whether the instances of a group are, or may be, registered with it.
func (b Balancer) MayTarget(group topology.Ref) bool {
	return b.IsOfService() || slices.Contains(b.Groups, group)
}

// IsDraining reports whether the target has been deregistered, and may still have connections.
func (s TargetState) IsDraining() bool { return s == TargetDraining }

// A ServiceTargetGroup is a target group in the cluster's VPC that no Auto Scaling group of the cluster has. Only its targets say whether
// it serves the cluster.
type ServiceTargetGroup struct {
	ARN         string
	TargetsPods bool
	// IsTagged is set if a controller of the cluster has created it, so that it may get its first targets at any time.
	IsTagged bool
}
