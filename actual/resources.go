package actual

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Resources are the AWS responses about the control plane, as plain values.
type Resources struct {
	// Groups are the Auto Scaling groups, by name.
	Groups map[string]Group
	// Instances are the pending and running control-plane instances, by ID.
	Instances map[string]Instance
	// Volumes are the etcd volumes.
	Volumes map[topology.Ref]Volume
	Targets Targets
}

// A Group is an Auto Scaling group as it is now.
type Group struct {
	Instances []GroupInstance
	// Marks are what Quorate has recorded in the group's tags about its rollouts and repairs.
	Marks groupstatus.Marks
	// UsesLaunchTemplate is set if the group uses a launch template. Version is the version that it launches.
	UsesLaunchTemplate bool
	Version            string
	Desired            int
	// Deleting is set while the group is being deleted, and Suspended while its Launch process is suspended.
	Deleting, Suspended bool
}

// A GroupInstance is an instance with its Auto Scaling lifecycle state and health status.
type GroupInstance struct {
	ID, Lifecycle, Health string
	// Protected is set for an instance with scale-in protection.
	Protected bool
}

// ActiveInstances returns the group's instances, except those that it is terminating or detaching.
func (g Group) ActiveInstances() []GroupInstance {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(i GroupInstance) bool { return !topology.IsActiveLifecycle(i.Lifecycle) })
}

// An Instance is an EC2 instance of the control plane.
type Instance struct {
	ID string
	// Version is the launch template version that it was launched from.
	Version  string
	Launched time.Time
	Zone     string
	Address  netip.Addr

	// Leaving is when Quorate began to take the instance out of service; zero if it has not.
	Leaving time.Time
	// HasReadyAfterTag reports that the instance has the tag that says how long it took to become ready.
	HasReadyAfterTag bool
	// Transfers are the attempts to move etcd leadership off it.
	Transfers TransferAttempts
	// EtcdVersions is the value of [topology.TagEtcdVersions]; empty without the tag.
	EtcdVersions string
}

// A Volume is an EBS volume.
type Volume struct {
	ID          string
	Created     time.Time
	Tags        topology.Tags
	Attachments []Attachment
}

// IsAttachedTo reports whether the volume's attachment to the instance is complete.
func (v Volume) IsAttachedTo(instance string) bool {
	return slices.ContainsFunc(v.Attachments, func(a Attachment) bool { return a.Instance == instance && a.State == "attached" })
}

// An Attachment links a volume to an instance. State is EC2's: attaching, attached, detaching or busy.
type Attachment struct {
	Instance, State string
	Since           time.Time
}

// A TargetState is the health of an instance at a load balancer, as target groups name it.
type TargetState string

// The target states that Quorate distinguishes.
const (
	TargetHealthy   TargetState = "healthy"
	TargetUnhealthy TargetState = "unhealthy"
	TargetUnused    TargetState = "unused"
	TargetDraining  TargetState = "draining"
)

// Targets has the target health at each load balancer, by instance ID. An instance that is not registered has no entry.
type Targets map[topology.Ref]map[string]TargetState

// attachedGroup returns the control-plane group whose instance has the volume attached, or the zero Ref.
func (r Resources) attachedGroup(volume topology.Ref) topology.Ref {
	for _, attachment := range r.Volumes[volume].Attachments {
		for name, group := range r.Groups {
			if slices.ContainsFunc(group.Instances, func(i GroupInstance) bool { return i.ID == attachment.Instance }) {
				return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name}
			}
		}
	}
	return topology.Ref{}
}

// BalancersOf returns the load balancers through which clients reach a group: the cluster's own target groups and Classic load
// balancers. External ones say nothing about the API, and are only used if there is no other.
func BalancersOf(group topology.AutoScalingGroup) []topology.Ref {
	classics := slices.DeleteFunc(topology.SortRefs(group.ClassicLoadBalancers), func(ref topology.Ref) bool {
		return ref.Kind != topology.KindClassicELB
	})
	targets := slices.DeleteFunc(slices.Clone(group.TargetGroups), func(ref topology.Ref) bool {
		return ref.Kind == topology.KindGiven
	})

	if len(targets) == 0 && len(classics) == 0 {
		return group.TargetGroups // AWS may have omitted the cluster's own from its list
	}
	return slices.Concat(targets, classics)
}

// BalancerName shortens the ARN of a target group, which ends in targetgroup/NAME/ID, to its name.
func BalancerName(ref topology.Ref) string {
	if parts := strings.Split(ref.Name, "/"); len(parts) == 3 {
		return parts[1]
	}
	return ref.Name
}

// TransferAttempts is the value of [topology.TagLeadershipTransfer]: how often moving etcd leadership off an instance was tried.
type TransferAttempts struct {
	Count int
	// Last is when the last attempt was made.
	Last time.Time
	// Error is the error of the last attempt; empty if it had none.
	Error string
}

// maxTagValue is the maximum length of an EC2 tag value, in characters.
const maxTagValue = 256

// String returns the tag value, truncated to the length that EC2 allows.
func (t TransferAttempts) String() string {
	value := fmt.Sprintf("count=%d at=%s error=%s", t.Count, t.Last.UTC().Format(time.RFC3339), t.Error)
	return printable.Shorten(value, maxTagValue)
}

// ParseTransferAttempts reads what [TransferAttempts.String] wrote. Any other value counts as no attempt.
func ParseTransferAttempts(value string) TransferAttempts {
	fields, message, _ := strings.Cut(value, " error=")

	var count int
	var at string
	if _, err := fmt.Sscanf(fields, "count=%d at=%s", &count, &at); err != nil {
		return TransferAttempts{}
	}

	last, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return TransferAttempts{}
	}
	if count < 1 {
		return TransferAttempts{}
	}
	return TransferAttempts{Count: count, Last: last, Error: message}
}
