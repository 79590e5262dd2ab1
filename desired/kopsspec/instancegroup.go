package kopsspec

// InstanceGroup is an InstanceGroup document: a set of instances with the same role and configuration.
type InstanceGroup struct {
	Metadata Metadata          `json:"metadata"`
	Spec     InstanceGroupSpec `json:"spec"`

	// Raw is the complete spec, without invalid values. It is the input for kops.
	Raw    map[string]any `json:"-"`
	Source Source         `json:"-"`
}

// ClusterLabel names the cluster that a group or a credential belongs to.
const ClusterLabel = "kops.k8s.io/cluster"

// Name returns the group's name, which is unique within its cluster.
func (g InstanceGroup) Name() string { return g.Metadata.Name }

// Cluster returns the cluster name in the group's [ClusterLabel].
func (g InstanceGroup) Cluster() string { return g.Metadata.Labels[ClusterLabel] }

// Role returns the group's role, or "" if spec.role is not a known role.
func (g InstanceGroup) Role() Role { return ParseRole(g.Spec.Role) }

// UsesKarpenter reports whether Karpenter manages the group. Such a group has no launch template and no Auto Scaling group.
func (g InstanceGroup) UsesKarpenter() bool { return g.Spec.Manager == "Karpenter" }

// InstanceGroupSpec has the fields of an InstanceGroup's spec that Quorate reads. kops's defaults are not applied. Volume sizes
// are in GiB.
type InstanceGroupSpec struct {
	AssociatePublicIP     *bool             `json:"associatePublicIp"`
	Autoscale             *bool             `json:"autoscale"`
	CloudLabels           map[string]string `json:"cloudLabels"`
	ExternalLoadBalancers []struct {
		TargetGroupARN string `json:"targetGroupArn"`
	} `json:"externalLoadBalancers"`
	IAM struct {
		Profile string `json:"profile"` // the ARN of an existing instance profile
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
	OnDemandBase               int       `json:"onDemandBase"`      // instances
	OnDemandAboveBase          *int      `json:"onDemandAboveBase"` // percent
	OnDemandAllocationStrategy string    `json:"onDemandAllocationStrategy"`
	SpotInstancePools          int       `json:"spotInstancePools"`
}

// RollingUpdate limits how many instances are replaced at once. MaxSurge and MaxUnavailable are each a number or a percentage
// such as "25%".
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

// WarmPool configures a pool of pre-initialized instances for a group. On a Cluster, it applies to every group of workers or
// API servers.
type WarmPool struct {
	EnableLifecycleHook  bool `json:"enableLifecycleHook"`
	LifecycleHookTimeout int  `json:"lifecycleHookTimeout"` // in seconds
	MaxSize              *int `json:"maxSize"`              // 0 for none
}

// Role is the role of an instance group.
type Role string

// The kops roles that Quorate supports.
const (
	ControlPlane Role = "ControlPlane"
	Node         Role = "Node"
	Bastion      Role = "Bastion"
	APIServer    Role = "APIServer"
)

// roleSpellings maps the values of spec.role to roles. kops writes "Master" and also reads "ControlPlane". Its command line and
// newer manifests use "control-plane".
var roleSpellings = map[string]Role{
	"Master":        ControlPlane,
	"ControlPlane":  ControlPlane,
	"control-plane": ControlPlane,
	"Node":          Node,
	"Bastion":       Bastion,
	"APIServer":     APIServer,
}

// ParseRole returns the role that a value of spec.role names, or "" if it is not a known role.
func ParseRole(text string) Role { return roleSpellings[text] }
