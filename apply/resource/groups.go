package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Groups reads and changes Auto Scaling groups. It never removes an instance from a group; apply/node does that.
type Groups struct {
	api     *autoscaling.Client
	ec2     *ec2.Client
	cluster string
}

func newGroups(e env) Groups {
	return Groups{api: e.clients.AutoScaling, ec2: e.clients.EC2, cluster: e.cluster}
}

// Find describes the named groups. Groups that do not exist are omitted.
func (g Groups) Find(ctx context.Context, names ...string) ([]asgtypes.AutoScalingGroup, error) {
	out, err := g.api.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: names})
	if err != nil {
		return nil, err
	}
	return out.AutoScalingGroups, nil
}

// Describe describes the group as AWS has it now. It returns a wait error if AWS does not show the group.
func (g Groups) Describe(ctx context.Context, group topology.AutoScalingGroup) (asgtypes.AutoScalingGroup, error) {
	found, err := g.Find(ctx, group.Name)
	if err != nil {
		return asgtypes.AutoScalingGroup{}, err
	}
	if len(found) == 0 {
		return asgtypes.AutoScalingGroup{}, condition.Wait(NotVisibleYet("the group"))
	}
	return found[0], nil
}

// Suspend suspends scaling processes. It makes no call for an empty list, which would mean all of them.
func (g Groups) Suspend(ctx context.Context, group string, processes []string) error {
	if len(processes) == 0 {
		return nil
	}

	_, err := g.api.SuspendProcesses(ctx, &autoscaling.SuspendProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: processes})
	return RequeueIfBusy(err, GroupBusy)
}

// Resume resumes scaling processes. It makes no call for an empty list, which would mean all of them.
func (g Groups) Resume(ctx context.Context, group string, processes []string) error {
	if len(processes) == 0 {
		return nil
	}

	_, err := g.api.ResumeProcesses(ctx, &autoscaling.ResumeProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: processes})
	return RequeueIfBusy(err, GroupBusy)
}

// ActiveInstances returns the instances that count towards the group's capacity: all that are not in the warm pool, terminating
// or detaching.
func ActiveInstances(group asgtypes.AutoScalingGroup) []asgtypes.Instance {
	return slices.DeleteFunc(slices.Clone(group.Instances), func(i asgtypes.Instance) bool {
		state := string(i.LifecycleState)
		return strings.HasPrefix(state, "Warmed") || !topology.IsActiveLifecycle(state)
	})
}

// Whether a tag of a group is propagated at launch.
const (
	inheritedByInstances = true
	onlyOnGroup          = false
)

// updateTags sets and removes tags on a group. propagate is [inheritedByInstances] or [onlyOnGroup].
func (g Groups) updateTags(ctx context.Context, group string, tags tagChange, propagate bool) error {
	err := awsapi.ForEachBatch(groupTags(group, tags.set, propagate), awsapi.MaxGroupTagChanges, func(batch []asgtypes.Tag) error {
		_, err := g.api.CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: batch})
		return RequeueIfBusy(err, GroupBusy)
	})
	if err != nil {
		return err
	}

	var removed []asgtypes.Tag
	for _, key := range tags.drop { // with a value, even an empty one, AWS deletes only a tag that has this value
		removed = append(removed, asgtypes.Tag{Key: &key, ResourceId: &group, ResourceType: aws.String("auto-scaling-group")})
	}
	return awsapi.ForEachBatch(removed, awsapi.MaxGroupTagChanges, func(batch []asgtypes.Tag) error {
		_, err := g.api.DeleteTags(ctx, &autoscaling.DeleteTagsInput{Tags: batch})
		return RequeueIfBusy(err, GroupBusy)
	})
}

func groupTags(group string, tags topology.Tags, propagate bool) []asgtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) asgtypes.Tag {
		return asgtypes.Tag{
			Key:               key,
			Value:             value,
			PropagateAtLaunch: &propagate,
			ResourceId:        &group,
			ResourceType:      aws.String("auto-scaling-group"),
		}
	})
}

// SetMinSize sets the minimum size of an empty group, so that it launches instances again, and raises the maximum size if needed. If
// subnetIDs is nil, the group keeps its subnets.
func (g Groups) SetMinSize(ctx context.Context, group topology.AutoScalingGroup, minSize int, subnetIDs []string) error {
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group.Name, MinSize: aws.Int32(int32(minSize))}
	if group.Max < minSize {
		in.MaxSize = in.MinSize
	}
	if subnetIDs != nil {
		in.VPCZoneIdentifier = aws.String(strings.Join(subnetIDs, ","))
	}

	_, err := g.api.UpdateAutoScalingGroup(ctx, in)
	return RequeueIfBusy(err, GroupBusy)
}

// DetachClassic detaches a Classic load balancer from all groups of the cluster. It lists the groups in AWS, because a group may
// be newer than the plan.
func (g Groups) DetachClassic(ctx context.Context, name string) error {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(g.api, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{{Name: aws.String("tag:" + topology.OwnershipTag(g.cluster)), Values: []string{string(topology.Owned)}}},
	})
	groups, err := awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
	if err != nil {
		return fmt.Errorf("list the cluster's groups: %w", err)
	}

	for _, group := range groups {
		if !slices.Contains(group.LoadBalancerNames, name) {
			continue
		}

		_, err := g.api.DetachLoadBalancers(ctx, &autoscaling.DetachLoadBalancersInput{
			AutoScalingGroupName: group.AutoScalingGroupName,
			LoadBalancerNames:    []string{name},
		})
		if err != nil {
			return RequeueIfBusy(err, GroupBusy)
		}
	}
	return nil
}

// Unpin lets a group that names a version number follow $Latest. If AWS refuses that version, the group stays as it is.
func (g Groups) Unpin(ctx context.Context, group string) error {
	live, err := g.Describe(ctx, topology.AutoScalingGroup{Name: group})
	if err != nil {
		return err
	}

	_, err = g.api.UpdateAutoScalingGroup(ctx, setVersionInput(live, topology.LatestVersion))
	if _, isDenied := awscall.DeniedAction(err); isDenied || IsTemplateRefused(err) {
		return nil // following $Latest is optional, and the group may be unable to launch it
	}
	return RequeueIfBusy(err, GroupBusy)
}

// setVersionInput returns the request that sets a group to the given version of its current launch template. It preserves the
// group's mixed instances policy.
func setVersionInput(group asgtypes.AutoScalingGroup, version string) *autoscaling.UpdateAutoScalingGroupInput {
	spec := awsapi.LaunchTemplateOf(group)
	policy := group.MixedInstancesPolicy
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: group.AutoScalingGroupName}
	next := &asgtypes.LaunchTemplateSpecification{Version: awsapi.StringOrNil(version)}
	if spec != nil {
		next.LaunchTemplateId = spec.LaunchTemplateId
	}

	if policy == nil || policy.LaunchTemplate == nil {
		in.LaunchTemplate = next
		return in
	}

	in.MixedInstancesPolicy = &asgtypes.MixedInstancesPolicy{
		LaunchTemplate:        &asgtypes.LaunchTemplate{LaunchTemplateSpecification: next, Overrides: policy.LaunchTemplate.Overrides},
		InstancesDistribution: policy.InstancesDistribution,
	}
	return in
}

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
