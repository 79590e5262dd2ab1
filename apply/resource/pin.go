package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Live is the group as it is now.
func (g Groups) Live(ctx context.Context, group topology.AutoScalingGroup) (asgtypes.AutoScalingGroup, error) {
	found, err := g.Find(ctx, group.Name)
	if err != nil {
		return asgtypes.AutoScalingGroup{}, err
	}
	if len(found) == 0 {
		return asgtypes.AutoScalingGroup{}, condition.Wait(NotShown("the group"))
	}
	return found[0], nil
}

// pin makes the group launch from the newest version of its template.
func (g Groups) pin(ctx context.Context, group topology.AutoScalingGroup, ids topology.Bindings) error {
	template, err := pinTo(group, ids)
	if err != nil {
		return err
	}
	only, mixed := launchFrom(group, template)
	_, err = g.api.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(group.Name), LaunchTemplate: only, MixedInstancesPolicy: mixed,
	})
	if err != nil && isPropagating(err) {
		return condition.Wait(NotKnown("the new version of the template"))
	}
	return WaitIfBusy(err, GroupBusy)
}

// pinFollowers pins the cluster's groups that make instances from the newest or the
// default version of a template, whichever that is, to the number that is meant by the
// word now. It asks AWS and not the plan: a user may have pointed a group at $Latest
// a moment ago.
func (g Groups) pinFollowers(ctx context.Context, template string, meant func(word string) (string, error)) error {
	groups, err := groupsOf(ctx, g.api, g.cluster)
	if err != nil {
		return err
	}
	for _, group := range groups {
		spec := awsapi.TemplateOf(group)
		if spec == nil || aws.ToString(spec.LaunchTemplateId) != template || aws.ToString(group.Status) != "" {
			continue
		}
		word := aws.ToString(spec.Version)
		if word != topology.LatestVersion && word != topology.DefaultVersion && word != "" {
			continue
		}
		version, err := meant(word)
		if err != nil {
			return err
		}
		// AWS refuses a version whose image is deregistered. Such a group can launch nothing, so it may as well follow the next version.
		if _, err := g.api.UpdateAutoScalingGroup(ctx, pinnedTo(group, version)); err != nil && !isImageMissing(err) {
			return WaitIfBusy(err, GroupBusy)
		}
	}
	return nil
}

// pinnedTo is what makes a group launch from a version of the template that it launches from already.
func pinnedTo(group asgtypes.AutoScalingGroup, version string) *autoscaling.UpdateAutoScalingGroupInput {
	spec := awsapi.TemplateOf(group)
	policy := group.MixedInstancesPolicy
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: group.AutoScalingGroupName}
	pinned := &asgtypes.LaunchTemplateSpecification{Version: aws.String(version)}
	if spec != nil {
		pinned.LaunchTemplateId = spec.LaunchTemplateId
	}
	if policy == nil || policy.LaunchTemplate == nil {
		in.LaunchTemplate = pinned
		return in
	}
	in.MixedInstancesPolicy = &asgtypes.MixedInstancesPolicy{
		LaunchTemplate:        &asgtypes.LaunchTemplate{LaunchTemplateSpecification: pinned, Overrides: policy.LaunchTemplate.Overrides},
		InstancesDistribution: policy.InstancesDistribution,
	}
	return in
}
