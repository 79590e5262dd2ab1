package actual

import (
	"slices"
	"strings"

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
	// Err is why Targets and Ports are unknown.
	Err error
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
func (s TargetState) IsDraining() bool { return s == TargetDraining || s == TargetUnhealthyDraining }
