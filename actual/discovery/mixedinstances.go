package discovery

import (
	"cmp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/topology"
)

// convertMixedInstances converts a mixed instances policy and fills in the defaults, which AWS only partly reports.
func convertMixedInstances(policy *asgtypes.MixedInstancesPolicy) topology.MixedInstances {
	if policy == nil {
		return topology.MixedInstances{}
	}

	distribution := valueOrZero(policy.InstancesDistribution)
	mixed := topology.MixedInstances{
		OnDemandBase:    int(aws.ToInt32(distribution.OnDemandBaseCapacity)),
		OnDemandPercent: intOr(distribution.OnDemandPercentageAboveBaseCapacity, topology.DefaultOnDemandPercent),
		SpotStrategy:    cmp.Or(aws.ToString(distribution.SpotAllocationStrategy), topology.DefaultSpotStrategy),
		SpotMaxPrice:    aws.ToString(distribution.SpotMaxPrice),
	}
	for _, override := range valueOrZero(policy.LaunchTemplate).Overrides {
		mixed.Overrides = append(mixed.Overrides, convertInstanceOverride(override))
	}

	mixed.OnDemandStrategy = cmp.Or(aws.ToString(distribution.OnDemandAllocationStrategy), mixed.DefaultOnDemandStrategy())
	if mixed.SpotStrategy == topology.SpotLowestPrice {
		mixed.SpotPools = cmp.Or(int(aws.ToInt32(distribution.SpotInstancePools)), topology.DefaultSpotPools)
	}
	return mixed
}

func convertInstanceOverride(found asgtypes.LaunchTemplateOverrides) topology.InstanceOverride {
	override := topology.InstanceOverride{InstanceType: aws.ToString(found.InstanceType)}
	required := found.InstanceRequirements
	if required == nil {
		return override
	}

	override.Requirements.Excluded = slices.Sorted(slices.Values(required.ExcludedInstanceTypes))
	override.Requirements.Burstable = string(cmp.Or(required.BurstablePerformance, asgtypes.BurstablePerformanceExcluded))
	if bounds := required.VCpuCount; bounds != nil {
		override.Requirements.VCPUs = topology.Bounds{Min: int(aws.ToInt32(bounds.Min)), Max: int(aws.ToInt32(bounds.Max))}
	}
	if bounds := required.MemoryMiB; bounds != nil {
		override.Requirements.MemoryMiB = topology.Bounds{Min: int(aws.ToInt32(bounds.Min)), Max: int(aws.ToInt32(bounds.Max))}
	}
	return override
}
