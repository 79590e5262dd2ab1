package actual

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type autoScalingGroupAnswers struct {
	found []asgtypes.AutoScalingGroup
	// warm are the instances of the groups' warm pools, by group.
	warm map[string][]asgtypes.Instance
}

// observeAutoScalingGroups leaves out the groups that are being deleted, which is the only
// thing AWS gives a group a status for.
func observeAutoScalingGroups(ctx context.Context, o *observation) error {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(o.clients.AutoScaling, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{
			{Name: aws.String("tag:" + topology.TagCluster), Values: []string{o.scope.Cluster}},
			{Name: aws.String("tag:" + topology.OwnershipTag(o.scope.Cluster)), Values: []string{string(topology.Owned)}},
		},
		MaxRecords: page100,
	})
	found, err := awsapi.All(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
	o.groups.found = slices.DeleteFunc(found, func(g asgtypes.AutoScalingGroup) bool { return aws.ToString(g.Status) != "" })
	return err
}

// pinnedVersion is the version of a launch template that a group makes instances from.
func (o *observation) pinnedVersion(g asgtypes.AutoScalingGroup) templateVersion {
	spec := awsapi.TemplateOf(g)
	if spec == nil {
		return templateVersion{}
	}
	return o.resolve(aws.ToString(spec.LaunchTemplateId), aws.ToString(spec.Version))
}

// follows is the word of a group that names its version by none of the numbers.
func follows(g asgtypes.AutoScalingGroup) string {
	spec := awsapi.TemplateOf(g)
	if spec == nil {
		return ""
	}
	switch version := aws.ToString(spec.Version); version {
	case "":
		return topology.DefaultVersion
	case topology.LatestVersion, topology.DefaultVersion:
		return version
	}
	return ""
}

func convertAutoScalingGroups(o *observation) {
	for _, g := range o.groups.found {
		name := aws.ToString(g.AutoScalingGroupName)
		tags := groupTags(g.Tags)
		if !o.owns(tags) {
			continue
		}
		tags = markUnpropagated(tags, g.Tags)
		pinned := o.pinnedVersion(g)
		o.add(name, topology.AutoScalingGroup{
			Name:                 name,
			Role:                 topology.RoleOf(tags),
			LaunchTemplate:       o.ref(&pinned.template),
			Template:             o.launchTemplates.digests[pinned],
			Follows:              follows(g),
			BootHash:             o.launchTemplates.bootHashes[pinned],
			Mixed:                mixedInstances(g.MixedInstancesPolicy),
			Min:                  int(aws.ToInt32(g.MinSize)),
			Max:                  int(aws.ToInt32(g.MaxSize)),
			Subnets:              o.refsOf(split(aws.ToString(g.VPCZoneIdentifier))),
			Zones:                slices.Sorted(slices.Values(g.AvailabilityZones)),
			TargetGroups:         o.refsOf(g.TargetGroupARNs),
			ClassicLoadBalancers: o.classicsOf(g.LoadBalancerNames),
			Metrics:              sortedTexts(g.EnabledMetrics, func(m asgtypes.EnabledMetric) *string { return m.Metric }),
			ProtectFromScaleIn:   aws.ToBool(g.NewInstancesProtectedFromScaleIn),
			SuspendedProcesses:   suspendedProcesses(g),
			MaxInstanceLifetime:  int(aws.ToInt32(g.MaxInstanceLifetime)),
			CapacityRebalance:    aws.ToBool(g.CapacityRebalance),
			BalancerHealth:       topology.RoleOf(tags) == topology.ControlPlane && strings.Contains(aws.ToString(g.HealthCheckType), "ELB"),
			WarmPool:             warmPool(g.WarmPoolConfiguration),
			Tags:                 tags,
			Ownership:            topology.Owned,
		})
	}
}

// suspendedProcesses leaves out what Quorate itself has suspended for a while. That is neither drift nor a change to plan.
func suspendedProcesses(g asgtypes.AutoScalingGroup) []string {
	others := slices.DeleteFunc(slices.Clone(g.SuspendedProcesses), func(p asgtypes.SuspendedProcess) bool {
		return slices.ContainsFunc(g.Tags, func(t asgtypes.TagDescription) bool {
			return aws.ToString(t.Key) == topology.TagSuspended && aws.ToString(t.Value) == aws.ToString(p.ProcessName)
		})
	})
	return sortedTexts(others, func(p asgtypes.SuspendedProcess) *string { return p.ProcessName })
}

func groupTags(list []asgtypes.TagDescription) topology.Tags {
	return tagsFrom(list, func(t asgtypes.TagDescription) (*string, *string) { return t.Key, t.Value })
}

// groupsWith are the names of the groups that have a tag.
func (o *observation) groupsWith(tag string) []*string {
	var names []*string
	for _, g := range o.groups.found {
		if _, has := groupTags(g.Tags)[tag]; has {
			names = append(names, g.AutoScalingGroupName)
		}
	}
	return names
}

// marks are the tags that are no part of a topology, of the groups of either kind that have any.
func (o *observation) marks() map[topology.Ref]topology.Tags {
	marks := map[topology.Ref]topology.Tags{}
	for ref, value := range o.applied {
		marks[ref] = topology.Tags{topology.TagApplied: value}
	}
	for _, g := range o.groups.found {
		ref := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(g.AutoScalingGroupName)}
		for _, t := range g.Tags {
			if key := aws.ToString(t.Key); topology.IsMark(key) && o.resources[ref] != nil {
				marks[ref] = marks[ref].With(topology.Tags{key: aws.ToString(t.Value)})
			}
		}
	}
	return marks
}

func (o *observation) desiredCapacities() map[topology.Ref]int {
	desired := map[topology.Ref]int{}
	for _, g := range o.groups.found {
		desired[topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(g.AutoScalingGroupName)}] = int(aws.ToInt32(g.DesiredCapacity))
	}
	return desired
}

// markUnpropagated changes the value of tags that stay on the group, because every tag
// is meant to reach the instances.
func markUnpropagated(tags topology.Tags, list []asgtypes.TagDescription) topology.Tags {
	marked := maps.Clone(tags)
	for _, t := range list {
		if _, kept := marked[aws.ToString(t.Key)]; kept && !aws.ToBool(t.PropagateAtLaunch) {
			marked[aws.ToString(t.Key)] += " (not passed on to instances)"
		}
	}
	return marked
}

// split reads the comma-separated subnets of a group.
func split(list string) []string {
	return slices.DeleteFunc(strings.Split(strings.ReplaceAll(list, " ", ""), ","), func(s string) bool { return s == "" })
}

func sortedTexts[T any](list []T, text func(T) *string) []string {
	return slices.Sorted(slices.Values(awsapi.Texts(list, text)))
}
