package topology

// AutoScalingGroup keeps a number of instances of one instance group alive. Desired
// capacity is no field: it is given when the group is made and belongs to AWS and
// to autoscalers from then on.
type AutoScalingGroup struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
	// LaunchTemplate is what new instances are made from, and Template the digest of
	// the content the group is pinned to ([LaunchTemplate.Digest]).
	LaunchTemplate Ref    `json:"launchTemplate"`
	Template       string `json:"template"`
	// Follows is "$Latest" or "$Default" for a group that names its version so, as
	// kops's groups do, and empty for a group that is pinned to a number. It is only
	// found and never wanted: Template is what that version is now.
	Follows string `json:"follows,omitempty"`
	// KubernetesVersion is what its new instances run, without a v: that of its boot files ([BootVersion]).
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// BootFiles are what its instances boot from besides user data, sorted by path; none for bastions. They are
	// written at the group's turn, together with its template version.
	BootFiles []BootFile `json:"bootFiles,omitempty"`
	// BootFilesPending is why the files cannot be known yet; empty if they are.
	BootFilesPending string `json:"bootFilesPending,omitempty"`
	// BootHash is what the template version that it is pinned to asks of their configuration; empty where it
	// does not say. It is only found and never wanted.
	BootHash string `json:"bootHash,omitempty"`
	// Mixed is zero for a group whose instances all are what the template says.
	Mixed   MixedInstances `json:"mixed,omitzero"`
	Min     int            `json:"min"`
	Max     int            `json:"max"`
	Subnets []Ref          `json:"subnets"` // sorted
	// Zones are the zones of the subnets, sorted: where the group's instances can be.
	Zones        []string `json:"zones"`
	TargetGroups []Ref    `json:"targetGroups"` // sorted
	// ClassicLoadBalancers are load balancers of the old kind that the instances join:
	// the cluster's own, and given ones by name; sorted.
	ClassicLoadBalancers []Ref `json:"classicLoadBalancers,omitempty"`
	// Metrics are the CloudWatch group metrics collected each minute, sorted.
	Metrics            []string `json:"metrics"`
	ProtectFromScaleIn bool     `json:"protectFromScaleIn"`
	SuspendedProcesses []string `json:"suspendedProcesses"` // sorted
	// MaxInstanceLifetime is in seconds; zero for none.
	MaxInstanceLifetime int  `json:"maxInstanceLifetime"`
	CapacityRebalance   bool `json:"capacityRebalance"`
	// BalancerHealth says of a control-plane group that AWS ends instances on the word of a load balancer: all at once, when the
	// API is down. It is only found and never wanted.
	BalancerHealth bool `json:"balancerHealth,omitempty"`
	// WarmPool is zero for a group without one.
	WarmPool WarmPool `json:"warmPool,omitzero"`
	// Tags are all passed on to the instances.
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (g AutoScalingGroup) Ref() Ref { return Ref{KindAutoScalingGroup, g.Name} }
