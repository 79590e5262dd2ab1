package topology

import "slices"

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
