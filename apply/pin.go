package apply

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// detach tags the instance first: one that left its group without a tag would run on and no operator would
// know why.
func (g autoScalingGroups) detach(ctx context.Context, group topology.AutoScalingGroup, instance string) error {
	if err := setTags(ctx, g.ec2, instance, tagChange{set: topology.Tags{topology.TagDetachedFrom: group.Name}}); err != nil {
		return err
	}
	_, err := g.api.DetachInstances(ctx, &autoscaling.DetachInstancesInput{
		AutoScalingGroupName: aws.String(group.Name), InstanceIds: []string{instance}, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return settling(err, groupBusy)
}

// end ends an instance that belongs to no group any more.
func (g autoScalingGroups) end(ctx context.Context, instance string) error {
	_, err := g.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{instance}})
	return removed(err, busyWith("the instance"))
}

// live is the group as it is now.
func (g autoScalingGroups) live(ctx context.Context, group topology.AutoScalingGroup) (asgtypes.AutoScalingGroup, error) {
	found, err := g.find(ctx, group.Name)
	if err != nil {
		return asgtypes.AutoScalingGroup{}, err
	}
	if len(found) == 0 {
		return asgtypes.AutoScalingGroup{}, condition.Wait(notShown("the group"))
	}
	return found[0], nil
}

// pin makes the group launch from the newest version of its template.
func (g autoScalingGroups) pin(ctx context.Context, group topology.AutoScalingGroup, ids topology.Bindings) error {
	template, err := pinTo(group, ids)
	if err != nil {
		return err
	}
	only, mixed := launchFrom(group, template)
	_, err = g.api.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(group.Name), LaunchTemplate: only, MixedInstancesPolicy: mixed,
	})
	if err != nil && lagging(err) {
		return condition.Wait(notKnown("the new version of the template"))
	}
	return settling(err, groupBusy)
}

// Terminate ends an instance; the group, whose desired capacity stays, makes another.
func (g autoScalingGroups) Terminate(ctx context.Context, instance string) error {
	return g.take(ctx, instance, false)
}

// take ends an instance, and tells whether the group's desired capacity goes down by one.
func (g autoScalingGroups) take(ctx context.Context, instance string, smaller bool) error {
	_, err := g.api.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: aws.String(instance), ShouldDecrementDesiredCapacity: aws.Bool(smaller),
	})
	return removed(err, groupBusy)
}

// pinFollowers pins the cluster's groups that make instances from the newest or the
// default version of a template, whichever that is, to the number that is meant by the
// word now. It asks AWS and not the plan: a user may have pointed a group at $Latest
// a moment ago.
func (g autoScalingGroups) pinFollowers(ctx context.Context, template string, meant func(word string) (string, error)) error {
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
			return settling(err, groupBusy)
		}
	}
	return nil
}

// pinnedTo is what makes a group launch from a version of the template that it launches from already.
func pinnedTo(group asgtypes.AutoScalingGroup, version string) *autoscaling.UpdateAutoScalingGroupInput {
	spec, policy := awsapi.TemplateOf(group), group.MixedInstancesPolicy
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
