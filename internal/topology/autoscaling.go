package topology

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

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

// LaunchSettings are what decides a launch beside the launch template: the instance types, how they are paid for, and where they
// run. A rollout stores them as JSON for its rollback.
type LaunchSettings struct {
	Mixed   MixedInstances `json:"mixed,omitzero"`
	Subnets []Ref          `json:"subnets"`
}

// LaunchFields are the names that a plan gives to the fields of [LaunchSettings].
var LaunchFields = []string{"mixed", "subnets"}

// LaunchSettings returns those of the group.
func (g AutoScalingGroup) LaunchSettings() LaunchSettings {
	return LaunchSettings{Mixed: g.Mixed, Subnets: g.Subnets}
}

// Digest returns a hash of eight hexadecimal digits, which stays the same in later releases.
func (s LaunchSettings) Digest() string {
	sum := sha256.Sum256(StableJSON(AutoScalingGroup{Mixed: s.Mixed, Subnets: s.Subnets}))
	return hex.EncodeToString(sum[:4])
}

// MixedInstances is a mixed instances policy with AWS's defaults filled in. It lets a group launch several instance types, or
// Spot Instances. The zero value means no policy.
type MixedInstances struct {
	// Overrides are in priority order. If there are none, the group uses the launch template's instance type.
	Overrides []InstanceOverride `json:"overrides,omitempty"`
	// OnDemandStrategy is "prioritized" or "lowest-price".
	OnDemandStrategy string `json:"onDemandStrategy"`
	// OnDemandBase is the number of on-demand instances to launch before any Spot Instance. OnDemandPercent is the on-demand
	// share of the remaining instances.
	OnDemandBase    int `json:"onDemandBase"`
	OnDemandPercent int `json:"onDemandPercent"`
	// SpotStrategy is the Spot allocation strategy.
	SpotStrategy string `json:"spotStrategy"`
	// SpotPools is how many of the cheapest types are used; zero for strategies other
	// than "lowest-price".
	SpotPools int `json:"spotPools,omitempty"`
	// SpotMaxPrice is in US dollars an hour; empty for the on-demand price.
	SpotMaxPrice string `json:"spotMaxPrice,omitempty"`
}

// AWS's defaults for a mixed instances policy.
const (
	DefaultOnDemandPercent = 100
	DefaultSpotStrategy    = SpotLowestPrice
	DefaultSpotPools       = 2
)

// Allocation strategies that affect other settings.
const (
	OnDemandPrioritized = "prioritized"
	OnDemandLowestPrice = "lowest-price"
	SpotLowestPrice     = "lowest-price"
)

// IsZero reports whether there is no policy. A policy always has a strategy.
func (m MixedInstances) IsZero() bool { return m.OnDemandStrategy == "" }

// HasSpot reports whether the policy launches Spot Instances.
func (m MixedInstances) HasSpot() bool {
	return !m.IsZero() && m.OnDemandPercent < DefaultOnDemandPercent
}

// MayLaunchType reports whether a group with this policy and template launches an instance type. It is also true if that is
// unknown, as with instance requirements.
func (m MixedInstances) MayLaunchType(template LaunchTemplate, instanceType string) bool {
	allows := func(launched string) bool { return launched == instanceType || launched == "" || instanceType == "" }
	if len(m.Overrides) == 0 {
		return allows(template.InstanceType)
	}
	return slices.ContainsFunc(m.Overrides, func(o InstanceOverride) bool { return allows(o.InstanceType) })
}

// OnDemandCount returns how many of n instances are on-demand. Like AWS, it rounds up.
func (m MixedInstances) OnDemandCount(n int) int {
	if m.IsZero() || n <= m.OnDemandBase {
		return n
	}
	aboveBase := n - m.OnDemandBase
	return m.OnDemandBase + (aboveBase*m.OnDemandPercent+99)/100
}

// DefaultOnDemandStrategy returns the strategy that AWS uses if none is set: lowest-price for instance requirements, which have
// no order, and prioritized otherwise.
func (m MixedInstances) DefaultOnDemandStrategy() string {
	if len(m.Overrides) > 0 && m.Overrides[0].InstanceType == "" {
		return OnDemandLowestPrice
	}
	return OnDemandPrioritized
}

// InstanceOverride is either an instance type or a set of instance requirements.
type InstanceOverride struct {
	InstanceType string `json:"instanceType,omitempty"`
	// Requirements are zero if there is an instance type.
	Requirements InstanceRequirements `json:"requirements,omitzero"`
}

// InstanceRequirements select instance types by their attributes. kops asks for burstable types to be included.
type InstanceRequirements struct {
	VCPUs     Bounds   `json:"vcpus"`
	MemoryMiB Bounds   `json:"memoryMiB"`
	Excluded  []string `json:"excluded,omitempty"` // instance types, "*" is a wildcard; sorted
	// Burstable is "included", "excluded" or "required".
	Burstable string `json:"burstable"`
}

// Bounds is an inclusive range. A Max of zero means no upper limit.
type Bounds struct {
	Min int `json:"min"`
	Max int `json:"max,omitempty"`
}

// WarmPool is a pool of pre-initialized instances that lets a group scale out faster. The zero value means no pool.
type WarmPool struct {
	// State is the state of the pool's instances: "Stopped", "Running" or "Hibernated". It is empty if there is no pool.
	State string `json:"state"`
	// MinSize is the minimum number of instances in the pool.
	MinSize int `json:"minSize"`
	// MaxPrepared is the maximum number of instances in the group and the pool together. [GroupMaximum] means the group's
	// maximum size.
	MaxPrepared int `json:"maxPrepared"`
	// Reuse returns instances to the pool when the group shrinks.
	Reuse bool `json:"reuse,omitzero"`
	// Removing is true while AWS terminates the pool's instances and deletes the pool. It is only set on a pool that was read
	// from AWS.
	Removing bool `json:"removing,omitzero"`
}

// The warm pool defaults of both kops and AWS.
const (
	WarmPoolStopped = "Stopped"
	// GroupMaximum is AWS's value for a pool that is only limited by the maximum size of its group.
	GroupMaximum = -1
)

// IsZero reports whether there is no pool.
func (p WarmPool) IsZero() bool { return p == WarmPool{} }

// WarmPoolHookName is kops's name for the lifecycle hook that pauses each new instance until it has finished initializing.
const WarmPoolHookName = "kops-warmpool"

// A ScheduledAction resizes an Auto Scaling group at certain times. It belongs to the cluster's operators, so it is not a
// [Resource]: Quorate only reads it.
type ScheduledAction struct {
	Name string
	// Min and Max are the sizes that the action sets, or nil for a size that it leaves alone.
	Min *int
	Max *int
	// RunsOnce is set if the action does not recur. AWS deletes such an action after it has run.
	RunsOnce bool
}

// LifecycleHook pauses the instances of a group during launch or termination. Hooks have no tags. A hook belongs to the cluster
// if its group does and it has a name that kops uses. Other hooks belong to the tools that created them.
type LifecycleHook struct {
	// Name is unique within the group.
	Name  string `json:"name"`
	Group Ref    `json:"group"`
	// Transition is [Launching] or [Terminating].
	Transition string `json:"transition"`
	// DefaultResult is CONTINUE or ABANDON. It applies if no handler completes the hook in time.
	DefaultResult string `json:"defaultResult"`
	// Heartbeat is how long an instance waits, in seconds.
	Heartbeat int       `json:"heartbeat"`
	Ownership Ownership `json:"ownership"`
}

// Auto Scaling lifecycle transitions.
const (
	Launching   = "autoscaling:EC2_INSTANCE_LAUNCHING"
	Terminating = "autoscaling:EC2_INSTANCE_TERMINATING"
)

func (h LifecycleHook) Ref() Ref {
	return Ref{Kind: KindLifecycleHook, Name: h.Group.Name + "/" + h.Name}
}

// TerminationHookName returns kops's name for the hook that gives the node termination handler time to drain the instances of
// an instance group.
func TerminationHookName(group string) string { return group + "-NTHLifecycleHook" }

// ScalingPolicy lets AWS adjust a group's desired capacity, within its minimum and maximum, to keep a metric near a target.
// Policies have no tags. A policy belongs to the cluster if its group does and its name satisfies [IsScalingName].
type ScalingPolicy struct {
	// Name is unique within the group.
	Name  string `json:"name"`
	Group Ref    `json:"group"`
	// Type is [TargetTracking], unless another tool has created a policy of a different type under Quorate's name.
	Type string `json:"type"`
	// Metric is a predefined AWS metric, such as [AverageCPU].
	Metric string `json:"metric"`
	// Target is the target value in the metric's unit, which is percent for [AverageCPU].
	Target float64 `json:"target"`
	// ScaleIn also allows the policy to remove instances.
	ScaleIn   bool      `json:"scaleIn"`
	Enabled   bool      `json:"enabled"`
	Ownership Ownership `json:"ownership"`
}

// The only policy type and metric that Quorate uses.
const (
	TargetTracking = "TargetTrackingScaling"
	AverageCPU     = "ASGAverageCPUUtilization"
)

// CPUPolicyName is the name of the policy that keeps a group's CPU near a target.
const CPUPolicyName = scalingPrefix + "cpu-target"

// scalingPrefix is the name prefix of the scaling policies that Quorate creates.
const scalingPrefix = "quorate-"

// IsScalingName reports whether a scaling policy has one of Quorate's names. Others were added by users or other tools.
func IsScalingName(name string) bool { return strings.HasPrefix(name, scalingPrefix) }

// TagScaling is set on the groups that have a scaling policy from Quorate. AWS lists policies per group, so the tag saves
// the calls for the many groups that have none.
const TagScaling = "quorate.dev/scaling"

func (p ScalingPolicy) Ref() Ref {
	return Ref{Kind: KindScalingPolicy, Name: p.Group.Name + "/" + p.Name}
}
