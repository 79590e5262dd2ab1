package resource

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// launchFrom says what a group makes instances from: the template alone or a policy
// around it, of which AWS takes exactly one.
func launchFrom(want topology.AutoScalingGroup, template *asgtypes.LaunchTemplateSpecification) (*asgtypes.LaunchTemplateSpecification, *asgtypes.MixedInstancesPolicy) {
	m := want.Mixed
	if m.IsZero() {
		return template, nil
	}
	policy := &asgtypes.MixedInstancesPolicy{
		LaunchTemplate: &asgtypes.LaunchTemplate{LaunchTemplateSpecification: template},
		// All of it is said, because AWS keeps what is not; an empty price takes the old
		// one away.
		InstancesDistribution: &asgtypes.InstancesDistribution{
			OnDemandAllocationStrategy: aws.String(m.OnDemandStrategy), OnDemandBaseCapacity: aws.Int32(int32(m.OnDemandBase)),
			OnDemandPercentageAboveBaseCapacity: aws.Int32(int32(m.OnDemandPercent)), SpotAllocationStrategy: aws.String(m.SpotStrategy),
			SpotInstancePools: awsapi.Positive(m.SpotPools), SpotMaxPrice: aws.String(m.SpotMaxPrice),
		},
	}
	for _, o := range m.Overrides {
		policy.LaunchTemplate.Overrides = append(policy.LaunchTemplate.Overrides, override(o))
	}
	return nil, policy
}

func override(o topology.InstanceOverride) asgtypes.LaunchTemplateOverrides {
	if o.InstanceType != "" {
		return asgtypes.LaunchTemplateOverrides{InstanceType: aws.String(o.InstanceType)}
	}
	r := o.Requirements
	return asgtypes.LaunchTemplateOverrides{InstanceRequirements: &asgtypes.InstanceRequirements{
		VCpuCount:             &asgtypes.VCpuCountRequest{Min: aws.Int32(int32(r.VCPUs.Min)), Max: awsapi.Positive(r.VCPUs.Max)},
		MemoryMiB:             &asgtypes.MemoryMiBRequest{Min: aws.Int32(int32(r.MemoryMiB.Min)), Max: awsapi.Positive(r.MemoryMiB.Max)},
		ExcludedInstanceTypes: r.Excluded, BurstablePerformance: asgtypes.BurstablePerformance(r.Burstable),
	}}
}

// pinned is the template version that the group uses now: another policy is no reason
// to launch from another version, which needs the gate.
func (g Groups) pinned(ctx context.Context, group topology.AutoScalingGroup) (*asgtypes.LaunchTemplateSpecification, error) {
	live, err := g.Live(ctx, group)
	spec := awsapi.TemplateOf(live)
	if spec == nil {
		return nil, cmp.Or(err, fmt.Errorf("group %s launches from no template", group.Name))
	}
	// AWS answers with id and name, and takes only one of them.
	return &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: spec.LaunchTemplateId, Version: spec.Version}, nil
}
