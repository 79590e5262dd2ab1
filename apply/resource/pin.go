package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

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

// pinToLatestVersion makes the group launch from the latest version number of its launch template.
func (g Groups) pinToLatestVersion(ctx context.Context, group topology.AutoScalingGroup, ids topology.Bindings) error {
	template, err := latestTemplateSpec(group, ids)
	if err != nil {
		return err
	}
	plainTemplate, mixedPolicy := templateOrMixedPolicy(group, template)
	_, err = g.api.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(group.Name), LaunchTemplate: plainTemplate, MixedInstancesPolicy: mixedPolicy,
	})
	if err != nil && isPropagating(err) {
		return condition.Wait(NotVisibleYet("the new version of the template"))
	}
	return WaitIfBusy(err, GroupBusy)
}

// pinUnpinnedGroups finds the cluster's groups that use $Latest or $Default of a launch template, and pins each: it replaces the
// alias by the version number that resolve returns. It lists the groups in AWS, because a user may have switched one to $Latest
// since the plan was made. refused has AWS's error for each group whose version cannot launch.
func (g Groups) pinUnpinnedGroups(ctx context.Context, templateID string, resolve func(alias string) (string, error)) (refused map[topology.Ref]error, _ error) {
	groups, err := listClusterGroups(ctx, g.api, g.cluster)
	if err != nil {
		return nil, err
	}

	refused = map[topology.Ref]error{}
	for _, group := range groups {
		spec := awsapi.LaunchTemplateOf(group)
		usesTemplate := spec != nil && aws.ToString(spec.LaunchTemplateId) == templateID
		isDeleting := aws.ToString(group.Status) != ""
		if !usesTemplate || isDeleting {
			continue
		}
		alias := aws.ToString(spec.Version)
		if alias != topology.LatestVersion && alias != topology.DefaultVersion && alias != "" {
			continue
		}
		version, err := resolve(alias)
		if err != nil {
			return nil, err
		}

		_, err = g.api.UpdateAutoScalingGroup(ctx, pinVersionInput(group, version))
		switch {
		case err == nil:
		case isTemplateRefused(err):
			refused[topology.AutoScalingGroup{Name: aws.ToString(group.AutoScalingGroupName)}.Ref()] = err
		default:
			return nil, WaitIfBusy(err, GroupBusy)
		}
	}
	return refused, nil
}

// listFollowers returns the desired state of the groups that AWS has refused to pin. They cannot launch instances anyway, so they
// take the next version, which may be the fix, and its boot files. A new Kubernetes version must wait for the group's turn.
func listFollowers(plan diff.Plan, refused map[topology.Ref]error) (followers []topology.AutoScalingGroup, _ error) {
	for ref, refusal := range refused {
		want, _ := plan.Change(ref).Want.(topology.AutoScalingGroup)
		have, _ := plan.Change(ref).Have.(topology.AutoScalingGroup)

		switch {
		case have.KubernetesVersion == "", have.KubernetesVersion == want.KubernetesVersion:
			followers = append(followers, want)
		case !isImageMissing(refusal): // an upgrade is the usual way off an image that is gone
			return nil, condition.Fail(condition.Of(condition.UpgradeAwaitsFix, "group", ref.Name, "why", awsapi.Explain(refusal)))
		}
	}
	return followers, nil
}

// Unpin lets a group follow $Latest again.
func (g Groups) Unpin(ctx context.Context, group string) error {
	live, err := g.Describe(ctx, topology.AutoScalingGroup{Name: group})
	if err != nil {
		return err
	}
	if _, err := g.api.UpdateAutoScalingGroup(ctx, pinVersionInput(live, topology.LatestVersion)); err != nil && !isTemplateRefused(err) {
		return WaitIfBusy(err, GroupBusy)
	}
	return nil
}

// pinVersionInput returns the request that pins a group to the given version of its current launch template. It preserves the
// group's mixed instances policy.
func pinVersionInput(group asgtypes.AutoScalingGroup, version string) *autoscaling.UpdateAutoScalingGroupInput {
	spec := awsapi.LaunchTemplateOf(group)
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
