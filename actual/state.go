package actual

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
)

// State is the observed state of a cluster in AWS. Its Topology is the graph of the resources that the cluster owns or uses.
type State struct {
	Topology topology.Topology
	// Bindings has the AWS IDs of the topology's resources, and also the AMI IDs, root device names, latest launch template
	// versions and hosted zone ID.
	Bindings topology.Bindings
	// Instances is sorted by instance id. Terminated instances are left out.
	Instances []topology.Instance
	// Leftovers are associated with the cluster, but are not part of the topology.
	Leftovers []Leftover
	// UnmetPrerequisites lists the problems that an operator must fix before the manifest can be applied.
	UnmetPrerequisites []UnmetPrerequisite
	// Facts has the remaining data from AWS's responses.
	Facts Facts
}

// Facts is the observed data that is not part of the topology. It is mainly used to check whether AWS can provide the desired
// resources.
type Facts struct {
	// Architectures has the CPU architecture of each image, by its name in the manifest. Images that do not exist have no
	// entry.
	Architectures map[string]string
	// RootSizes has the minimum root volume size of each image in GiB, with the same keys as Architectures.
	RootSizes map[string]int
	// AMIs has an entry for every AMI ID that [discovery.Scope.Images] or a launch template refers to.
	AMIs map[string]AMI
	// TemplateAMIs lists, for each launch template, the AMIs of its newest version and of those that groups and instances use.
	TemplateAMIs map[topology.Ref][]string
	// TemplateVersions describes the same versions, and those that the marks of a rollout name, by launch template and number.
	TemplateVersions map[topology.Ref]map[string]topology.TemplateVersion
	// InstanceTypes describes the entries of [discovery.Scope.InstanceTypes] that the region offers.
	InstanceTypes map[string]instancetype.Type

	// FreeAddresses counts the unused IPv4 addresses of each subnet found.
	FreeAddresses map[topology.Ref]int
	// NetworkLoadBalancers counts the network load balancers in the region.
	NetworkLoadBalancers int
	// ServiceTargetGroups are the target groups with which a controller may register the cluster's nodes or pods.
	ServiceTargetGroups []ServiceTargetGroup
	// TargetGroups has the settings of the target groups in the cluster's VPC, by ARN.
	TargetGroups map[string]BalancerSettings `json:",omitempty"`
	// DefaultRoutes says which instances cannot leave the VPC, whoever owns their route tables.
	DefaultRoutes DefaultRoutes
	// API is the address of the API load balancer.
	API APIEndpoint
	// IPsecAddonHash is the hash of Cilium's stored addon before its IPsec keys were hidden. It is empty unless the channel
	// lists that hash.
	IPsecAddonHash string
	// CiliumAddonUnread is set if Cilium's stored addon counts as outdated because the role may not read it, and it has no copy.
	CiliumAddonUnread bool

	// Marks has what Quorate has recorded in tags about applies, rollouts and repairs, by Auto Scaling group or security group.
	Marks map[topology.Ref]groupstatus.Marks
	// NewerTag is set if a newer release wrote one of the cluster's tags, so that nothing may be changed. Without
	// [discovery.Scope.HealthOnly], that is an error instead.
	NewerTag condition.Condition
	// DamagedTag is set if one of Quorate's tags cannot be parsed. That fails the same observations, but allows repairs.
	DamagedTag condition.Condition

	// Desired is the desired capacity of each Auto Scaling group.
	Desired map[topology.Ref]int
	// UsesBalancerHealth has the Auto Scaling groups with ELB health checks.
	UsesBalancerHealth map[topology.Ref]bool
	// LaunchedVersions has the number of the launch template version that each Auto Scaling group launches.
	LaunchedVersions map[topology.Ref]string
	// ScheduledActions has the scheduled actions of each Auto Scaling group.
	ScheduledActions map[topology.Ref][]topology.ScheduledAction

	// AttachedTo maps each attached etcd volume to the ID of its instance.
	AttachedTo map[topology.Ref]string
	// RetiredVolumes are the former volumes of etcd members, which Quorate has taken out of use but keeps. They are also in
	// [State.Leftovers].
	RetiredVolumes []topology.RetiredVolume
	// SpareVolumes are the empty volumes that restores have created, and not given to a member. They are also leftovers.
	SpareVolumes []topology.SpareVolume `json:",omitempty"`

	// Users has an entry for each owned resource that the manifests remove or replace, and that something outside the topology uses.
	// It lists the sorted AWS IDs of those instances, load balancers, NAT gateways, network interfaces, route tables and security groups.
	Users map[topology.Ref][]string

	// FailedCreations has the IDs of the NAT gateways that AWS has accepted, and then failed to create. They are not in the topology.
	FailedCreations []string

	// Unreadable are the kinds whose resources are only assumed to exist: AWS denies reading them, and the cluster's lifecycle
	// overrides allow that.
	Unreadable []topology.Kind
}

// UnmetPrerequisite is a prerequisite of the manifest that is not met and that Quorate cannot provide, such as a missing hosted
// zone or a DNS name that is already in use.
type UnmetPrerequisite struct {
	Ref    topology.Ref
	Reason condition.Condition
}

// Leftover is an AWS resource that is associated with the cluster, usually by its tags, but is not part of the topology.
// Quorate only reports leftovers, and never changes them.
type Leftover struct {
	Kind topology.Kind
	ID   string
	// Name is the Name tag; it may be empty.
	Name string
	Tags topology.Tags
	// Created is zero if AWS does not report a creation time.
	Created time.Time
	// Reason explains why the resource is not part of the topology.
	Reason string
	// BlocksDeletion is true if the leftover blocks the deletion of the cluster's resources. It is only set with
	// [discovery.Scope.DeletesCluster].
	BlocksDeletion bool
}

// HasControlPlane reports whether AWS has a control-plane group. It is false for a cluster that is yet to be created.
func (s State) HasControlPlane() bool { return len(topology.ControlPlaneGroups(s.Topology)) > 0 }

// IsScaledToZero reports whether there is a control plane, and its groups neither have nor allow an instance.
func (s State) IsScaledToZero() bool {
	for _, group := range topology.ControlPlaneGroups(s.Topology) {
		if group.Max > 0 || len(topology.ActiveInstances(group.Ref(), s.Instances)) > 0 {
			return false
		}
	}
	return s.HasControlPlane()
}

// CountInService counts the instances of a group that AWS has in service.
func (s State) CountInService(group topology.Ref) int {
	count := 0
	for _, instance := range s.Instances {
		if instance.Group == group && instance.InService() {
			count++
		}
	}
	return count
}

// InstancesOf returns the instances of a group outside its warm pool, and those that it has detached.
func (s State) InstancesOf(group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(slices.Clone(s.Instances), func(instance topology.Instance) bool {
		return instance.IsInWarmPool() || instance.Owner() != group
	})
}

// CountSurge returns by how many instances a rollout has raised the desired capacity of a group.
func (s State) CountSurge(ref topology.Ref) int {
	group, _ := topology.Find[topology.AutoScalingGroup](s.Topology, ref)
	return s.Facts.Marks[ref].Surge.Remaining(group.Min, s.Facts.Desired[ref])
}

// SizeOf returns the desired capacity of a group without its surge.
func (s State) SizeOf(group topology.Ref) int { return s.Facts.Desired[group] - s.CountSurge(group) }

// CountExtra returns how many instances a group has beyond its size because of Quorate. After kops update cluster has lowered the
// desired capacity again, only their scale-in protection shows that.
func (s State) CountExtra(group topology.Ref) int {
	members := topology.ActiveInstances(group, s.Instances)
	extra := max(0, len(members)-s.SizeOf(group))
	if slices.ContainsFunc(members, func(instance topology.Instance) bool { return instance.ProtectedByQuorate }) {
		return extra
	}
	return min(extra, s.CountSurge(group))
}

// WithGroup returns a copy in which a group's desired capacity and the state of its instances are those of a later read.
func (s State) WithGroup(ref topology.Ref, live Group) State {
	members := map[string]GroupInstance{}
	for _, member := range live.Instances {
		members[member.ID] = member
	}

	s.Instances = slices.Clone(s.Instances)
	for i, instance := range s.Instances {
		member, isListed := members[instance.ID]
		if instance.Group != ref || (instance.IsInWarmPool() && !isListed) {
			continue
		}

		s.Instances[i].Lifecycle = cmp.Or(member.Lifecycle, "Detached")
		s.Instances[i].Healthy = member.Health == "Healthy"
		s.Instances[i].Protected = member.Protected
	}

	s.Facts.Desired = maps.Clone(s.Facts.Desired)
	s.Facts.Desired[ref] = live.Desired
	s.Facts.Marks = maps.Clone(s.Facts.Marks)
	s.Facts.Marks[ref] = live.Marks
	return s
}

// APIEndpoint is the address of the API load balancer, or zero if there is none. Quorate writes it into the configuration that
// instances read at boot.
type APIEndpoint struct {
	DNSName string
	// Addresses are the private IPv4 and the IPv6 addresses, sorted. They are only read on request ([discovery.Scope.APIAddresses]), for
	// clusters without DNS. They are empty until the load balancer is active and has all of its addresses.
	Addresses []string
	// Classic is true for a Classic load balancer.
	Classic bool
}

// An AMI describes the image with one AMI ID.
type AMI struct {
	// Exists is false for an image that is deregistered, disabled, or no longer shared with the account.
	Exists bool
	// Name is the AMI's name in EC2. With Owner, the ID of an account, it identifies the image in other regions.
	Name, Owner string
	// Created is zero if AWS does not say.
	Created time.Time
	// Image is the first image name in the manifests that resolves to this AMI, or else the AMI ID. An observed launch template
	// with this AMI shows it as its image, unless its own group's image name resolves to the AMI.
	Image string
}

// FullName returns the AMI as OWNER/NAME, which spec.image accepts. It returns "" for an AMI that AWS no longer describes.
func (a AMI) FullName() string {
	if a.Name == "" {
		return ""
	}
	return a.Owner + "/" + a.Name
}

// Kinds that only appear as leftovers of a cluster that is being deleted. A leftover is a resource that is associated with the
// cluster, but that Quorate only reports and never changes.
const (
	KindSnapshot         topology.Kind = "snapshot"
	KindNetworkInterface topology.Kind = "network-interface"
)

// DefaultRoutes is the state of the routes by which the cluster's instances leave their VPC.
type DefaultRoutes struct {
	// Blackholes is sorted by table and destination.
	Blackholes []Blackhole
	// IsUnread is set if AWS did not list the route tables.
	IsUnread bool
}

// A Blackhole is a default route whose target is not available, such as a NAT gateway that has been deleted.
type Blackhole struct {
	// Table and Target are AWS IDs.
	Table, Destination, Target string
	// IsOwned is set if the table has the cluster's ownership tags.
	IsOwned bool
	// Instances has the IDs of those that depend on the route.
	Instances []string
}
