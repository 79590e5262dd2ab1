package kopsspec

// InstanceGroup is an InstanceGroup document: instances of one role, kept at a number.
type InstanceGroup struct {
	Metadata Metadata          `json:"metadata"`
	Spec     InstanceGroupSpec `json:"spec"`

	// Raw is the whole checked spec, which kops is asked about.
	Raw    map[string]any `json:"-"`
	Source Source         `json:"-"`
}

// ClusterLabel names the cluster that a group or a credential belongs to.
const ClusterLabel = "kops.k8s.io/cluster"

// Name is the group's name inside its cluster.
func (g InstanceGroup) Name() string { return g.Metadata.Name }

// Cluster is the name of the cluster the group says it belongs to.
func (g InstanceGroup) Cluster() string { return g.Metadata.Labels[ClusterLabel] }

// Role is the group's role; empty if what was written is no role.
func (g InstanceGroup) Role() Role { return roleSpellings[g.Spec.Role] }

// Karpenter reports that Karpenter launches the group's instances: it has neither launch template nor Auto Scaling group.
func (g InstanceGroup) Karpenter() bool { return g.Spec.Manager == "Karpenter" }

// InstanceGroupSpec is the part of spec that is read here, as it is written. Sizes of volumes are in GiB.
type InstanceGroupSpec struct {
	CloudLabels           map[string]string `json:"cloudLabels"`
	ExternalLoadBalancers []struct {
		TargetGroupARN string `json:"targetGroupArn"`
	} `json:"externalLoadBalancers"`
	IAM struct {
		Profile string `json:"profile"` // the ARN of one made elsewhere
	} `json:"iam"`
	Image                   string                `json:"image"`
	MachineType             string                `json:"machineType"`
	Manager                 string                `json:"manager"`
	MaxInstanceLifetime     string                `json:"maxInstanceLifetime"`
	MaxPrice                string                `json:"maxPrice"`
	MaxSize                 *int                  `json:"maxSize"`
	MinSize                 *int                  `json:"minSize"`
	MixedInstancesPolicy    *MixedInstancesPolicy `json:"mixedInstancesPolicy"`
	NodeLabels              map[string]string     `json:"nodeLabels"`
	Role                    string                `json:"role"`
	RollingUpdate           RollingUpdate         `json:"rollingUpdate"`
	RootVolumeEncryptionKey string                `json:"rootVolumeEncryptionKey"`
	RootVolumeIOPS          int                   `json:"rootVolumeIops"`
	RootVolumeSize          int                   `json:"rootVolumeSize"`
	RootVolumeThroughput    int                   `json:"rootVolumeThroughput"`
	RootVolumeType          string                `json:"rootVolumeType"`
	Subnets                 []string              `json:"subnets"`
	SuspendProcesses        []string              `json:"suspendProcesses"`
	Taints                  []string              `json:"taints"`
	Volumes                 []Volume              `json:"volumes"`
	WarmPool                WarmPool              `json:"warmPool"`
}

// MixedInstancesPolicy lets a group have several instance types, and spot instances.
type MixedInstancesPolicy struct {
	Instances                  []string  `json:"instances"`
	InstanceRequirements       *struct{} `json:"instanceRequirements"`
	OnDemandAboveBase          *int      `json:"onDemandAboveBase"` // percent
	OnDemandAllocationStrategy string    `json:"onDemandAllocationStrategy"`
	SpotInstancePools          int       `json:"spotInstancePools"`
}

// RollingUpdate is the pace of replacing instances; a number or a percentage.
type RollingUpdate struct {
	DrainAndTerminate *bool `json:"drainAndTerminate"`
	MaxSurge          any   `json:"maxSurge"`
	MaxUnavailable    any   `json:"maxUnavailable"`
}

// Volume is an extra block device.
type Volume struct {
	Device     string `json:"device"`
	Type       string `json:"type"`
	Size       int    `json:"size"`
	IOPS       int    `json:"iops"`
	Throughput int    `json:"throughput"`
	Key        string `json:"key"`
}

// WarmPool keeps instances that have booted once beside a group; of a cluster, beside every group of workers
// or API servers.
type WarmPool struct {
	LifecycleHookTimeout int  `json:"lifecycleHookTimeout"` // in seconds
	MaxSize              *int `json:"maxSize"`              // 0 for none
}
