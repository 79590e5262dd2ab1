package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// templateOrMixedPolicy returns either the launch template, or a mixed instances policy that contains it. The other result is
// nil, because AWS accepts exactly one of the two.
func templateOrMixedPolicy(
	want topology.AutoScalingGroup,
	template *asgtypes.LaunchTemplateSpecification,
) (*asgtypes.LaunchTemplateSpecification, *asgtypes.MixedInstancesPolicy) {
	mixed := want.Mixed
	if mixed.IsZero() {
		return template, nil
	}

	policy := &asgtypes.MixedInstancesPolicy{
		LaunchTemplate: &asgtypes.LaunchTemplate{LaunchTemplateSpecification: template},
		// Every field is sent, because AWS keeps the old value of an omitted one. An empty SpotMaxPrice removes the price limit.
		InstancesDistribution: &asgtypes.InstancesDistribution{
			OnDemandAllocationStrategy:          aws.String(mixed.OnDemandStrategy),
			OnDemandBaseCapacity:                aws.Int32(int32(mixed.OnDemandBase)),
			OnDemandPercentageAboveBaseCapacity: aws.Int32(int32(mixed.OnDemandPercent)),
			SpotAllocationStrategy:              aws.String(mixed.SpotStrategy),
			SpotInstancePools:                   awsapi.Int32OrNil(mixed.SpotPools),
			SpotMaxPrice:                        aws.String(mixed.SpotMaxPrice),
		},
	}
	for _, override := range mixed.Overrides {
		policy.LaunchTemplate.Overrides = append(policy.LaunchTemplate.Overrides, templateOverride(override))
	}
	return nil, policy
}

func templateOverride(o topology.InstanceOverride) asgtypes.LaunchTemplateOverrides {
	if o.InstanceType != "" {
		return asgtypes.LaunchTemplateOverrides{InstanceType: aws.String(o.InstanceType)}
	}

	wanted := o.Requirements
	requirements := &asgtypes.InstanceRequirements{
		VCpuCount: &asgtypes.VCpuCountRequest{
			Min: aws.Int32(int32(wanted.VCPUs.Min)),
			Max: awsapi.Int32OrNil(wanted.VCPUs.Max),
		},
		MemoryMiB: &asgtypes.MemoryMiBRequest{
			Min: aws.Int32(int32(wanted.MemoryMiB.Min)),
			Max: awsapi.Int32OrNil(wanted.MemoryMiB.Max),
		},
		ExcludedInstanceTypes: wanted.Excluded,
		BurstablePerformance:  asgtypes.BurstablePerformance(wanted.Burstable),
	}
	return asgtypes.LaunchTemplateOverrides{InstanceRequirements: requirements}
}

// currentTemplateSpec returns the launch template version that the group uses now. A change of the mixed instances policy must
// keep that version, because Quorate changes versions only in a rolling update, after checking etcd quorum.
func (g Groups) currentTemplateSpec(ctx context.Context, group topology.AutoScalingGroup) (*asgtypes.LaunchTemplateSpecification, error) {
	live, err := g.Describe(ctx, group)
	if err != nil {
		return nil, err
	}

	spec := awsapi.LaunchTemplateOf(live)
	if spec == nil {
		return nil, fmt.Errorf("group %s has no launch template", group.Name)
	}

	// AWS returns both the ID and the name, but accepts only one of them.
	return &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: spec.LaunchTemplateId, Version: spec.Version}, nil
}
