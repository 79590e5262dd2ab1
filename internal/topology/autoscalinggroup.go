package topology

import "slices"

// AutoScalingGroup is the Auto Scaling group of one kops instance group. It has no field for the desired capacity: Quorate sets
// that when it creates the group, and then leaves it to AWS and to autoscalers.
type AutoScalingGroup struct {
	Name string `json:"name"`
	Role Role   `json:"role"`

	// LaunchTemplate is the template for new instances. Template is the content hash ([LaunchTemplate.Digest]) of the version
	// that the group launches.
	LaunchTemplate Ref    `json:"launchTemplate"`
	Template       string `json:"template"`
	// Follows is "$Latest" or "$Default" if the group uses that version alias, as groups created by kops do. Template is then the
	// digest of the version that the alias currently resolves to. Follows is empty if the group is pinned to a version number,
	// and is only set on a group that was read from AWS.
	Follows string `json:"follows,omitempty"`

	// KubernetesVersion is the version that new instances run, without the "v" prefix. It is read from the nodeup configuration
	// in BootFiles.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// BootFiles are the state store files that instances need at boot, sorted by path. Bastions have none. Quorate writes them
	// together with the new version of the launch template, when the group's turn comes.
	BootFiles []BootFile `json:"bootFiles,omitempty"`
	// BootFilesPending is the reason why the boot files cannot be computed yet, or empty.
	BootFilesPending string `json:"bootFilesPending,omitempty"`
	// BootHash is the hash of the nodeup configuration that the user data of that template version expects. It is empty if
	// the user data has no hash, and is only set on a group that was read from AWS.
	BootHash string `json:"bootHash,omitempty"`

	// Mixed is the mixed instances policy, or zero if the group has none.
	Mixed   MixedInstances `json:"mixed,omitzero"`
	Min     int            `json:"min"`
	Max     int            `json:"max"`
	Subnets []Ref          `json:"subnets"` // sorted
	// Zones are the availability zones of the subnets, sorted.
	Zones        []string `json:"zones"`
	TargetGroups []Ref    `json:"targetGroups"` // sorted
	// ClassicLoadBalancers are the Classic load balancers that instances register with, sorted. Those that the cluster does not
	// own are referred to by their AWS name ([Given]).
	ClassicLoadBalancers []Ref `json:"classicLoadBalancers,omitempty"`

	// Metrics are the CloudWatch group metrics collected each minute, sorted.
	Metrics            []string `json:"metrics"`
	ProtectFromScaleIn bool     `json:"protectFromScaleIn"`
	SuspendedProcesses []string `json:"suspendedProcesses"` // sorted
	// MaxInstanceLifetime is in seconds; zero for none.
	MaxInstanceLifetime int  `json:"maxInstanceLifetime"`
	CapacityRebalance   bool `json:"capacityRebalance"`
	// BalancerHealth is true if a control-plane group uses ELB health checks. AWS would then terminate all control-plane
	// instances at once when the API is down. It is only set on a group that was read from AWS.
	BalancerHealth bool `json:"balancerHealth,omitempty"`
	// WarmPool is zero for a group without one.
	WarmPool WarmPool `json:"warmPool,omitzero"`

	// FormerTags are the sorted keys of Tags that an older template version in use has, and the latest lacks. That tells a tag
	// which the manifests have lost from one that a user added. It is only set on a group that was read from AWS.
	FormerTags []string `json:"formerTags,omitempty"`
	// Tags are all propagated to the instances.
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (g AutoScalingGroup) Ref() Ref { return Ref{Kind: KindAutoScalingGroup, Name: g.Name} }

// InstanceRole implements [InstanceGroup].
func (g AutoScalingGroup) InstanceRole() Role { return g.Role }

// Balancers returns all target groups and Classic load balancers that the group's instances register with, whoever owns them.
func (g AutoScalingGroup) Balancers() []Ref {
	return slices.Concat(g.TargetGroups, g.ClassicLoadBalancers)
}
