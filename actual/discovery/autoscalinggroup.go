package discovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

type autoScalingGroupResponses struct {
	found []asgtypes.AutoScalingGroup
	// warmInstances are the instances in each group's warm pool, by group name.
	warmInstances map[string][]asgtypes.Instance
}

// observeAutoScalingGroups reads the cluster's groups, except those that are being deleted. AWS only sets a group's Status
// during deletion.
func observeAutoScalingGroups(ctx context.Context, o *discovery) error {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(o.clients.AutoScaling, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{
			{Name: aws.String("tag:" + topology.TagCluster), Values: []string{o.scope.Cluster}},
			{Name: aws.String("tag:" + topology.OwnershipTag(o.scope.Cluster)), Values: []string{string(topology.Owned)}},
		},
		MaxRecords: page100,
	})
	found, err := awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
	if err != nil {
		return fmt.Errorf("list the cluster's Auto Scaling groups: %w", err)
	}

	o.groups.found = slices.DeleteFunc(found, func(g asgtypes.AutoScalingGroup) bool { return aws.ToString(g.Status) != "" })
	return nil
}

// versionAlias returns "$Latest" or "$Default" if the group uses that alias, or "" if it is pinned to a version number.
func versionAlias(group asgtypes.AutoScalingGroup) string {
	spec := awsapi.LaunchTemplateOf(group)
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

// convertAutoScalingGroups adds each group that has the cluster's ownership tags to the observed resources.
func convertAutoScalingGroups(o *discovery) {
	for _, group := range o.groups.found {
		name := aws.ToString(group.AutoScalingGroupName)
		tags := groupTags(group.Tags)
		if !o.hasOwnershipTags(tags) {
			continue
		}

		tags = markUnpropagated(tags, group.Tags)
		role := topology.RoleOf(tags)
		launched := o.launchedVersion(group)
		o.addResource(name, topology.AutoScalingGroup{
			Name:                 name,
			Role:                 role,
			LaunchTemplate:       o.refByID(&launched.template),
			Template:             o.launchTemplates.converted[launched].Digest,
			Follows:              versionAlias(group),
			BootHash:             o.launchTemplates.converted[launched].BootHash,
			Mixed:                convertMixedInstances(group.MixedInstancesPolicy),
			Min:                  int(aws.ToInt32(group.MinSize)),
			Max:                  SurgeOf(group).Max,
			Subnets:              o.refsByID(splitSubnetIDs(aws.ToString(group.VPCZoneIdentifier))),
			Zones:                slices.Sorted(slices.Values(group.AvailabilityZones)),
			TargetGroups:         o.refsByID(group.TargetGroupARNs),
			ClassicLoadBalancers: o.classicRefs(group.LoadBalancerNames),
			Metrics:              sortedStrings(group.EnabledMetrics, func(m asgtypes.EnabledMetric) *string { return m.Metric }),
			ProtectFromScaleIn:   aws.ToBool(group.NewInstancesProtectedFromScaleIn),
			SuspendedProcesses:   suspendedProcesses(group),
			MaxInstanceLifetime:  int(aws.ToInt32(group.MaxInstanceLifetime)),
			CapacityRebalance:    aws.ToBool(group.CapacityRebalance),
			BalancerHealth:       role == topology.ControlPlane && strings.Contains(aws.ToString(group.HealthCheckType), "ELB"),
			WarmPool:             convertWarmPool(group.WarmPoolConfiguration),
			FormerTags:           o.formerTags(launched.template, tags),
			Tags:                 tags,
			Ownership:            topology.Owned,
		})
	}
}

// formerTags returns [topology.AutoScalingGroup.FormerTags] for a group with the given template ID and tags.
func (o *discovery) formerTags(template string, onGroup topology.Tags) []string {
	latest := o.launchTemplates.converted[o.resolveVersion(template, topology.LatestVersion)].Content.Tags
	former := map[string]bool{}
	for version, converted := range o.launchTemplates.converted {
		if version.template != template {
			continue
		}
		for key := range converted.Content.Tags {
			_, isOnGroup := onGroup[key]
			_, isInLatest := latest[key]
			if isOnGroup && !isInLatest {
				former[key] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(former))
}

// SurgeOf returns what a group has left of its surge. Size and Max are its sizes without that, also if it has none. Quorate raises the
// maximum size for a surge, which does not count as drift.
func SurgeOf(group asgtypes.AutoScalingGroup) groupstatus.Surge {
	recorded := GroupOf(group).Marks.Surge
	desired := int(aws.ToInt32(group.DesiredCapacity))
	remaining := recorded.Remaining(int(aws.ToInt32(group.MinSize)), desired)

	return groupstatus.Surge{
		Size:  desired - remaining,
		Count: remaining,
		Max:   recorded.RestoredMax(int(aws.ToInt32(group.MaxSize))),
	}
}

// suspendedProcesses returns a group's suspended processes, except the one that Quorate has suspended during a scale-down and
// noted in a tag. That suspension is not drift, and must not appear in a plan.
func suspendedProcesses(group asgtypes.AutoScalingGroup) []string {
	names := sortedStrings(group.SuspendedProcesses, func(p asgtypes.SuspendedProcess) *string { return p.ProcessName })
	for _, tag := range group.Tags {
		if aws.ToString(tag.Key) == topology.TagSuspended {
			names = slices.DeleteFunc(names, func(name string) bool { return name == aws.ToString(tag.Value) })
		}
	}

	if len(names) == 0 {
		return nil
	}
	return names
}

// groupRef returns the reference to the Auto Scaling group with the given name.
func groupRef(name *string) topology.Ref {
	return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: aws.ToString(name)}
}

func groupTags(list []asgtypes.TagDescription) topology.Tags {
	return convertTags(list, func(t asgtypes.TagDescription) (*string, *string) { return t.Key, t.Value })
}

// groupNamesWithTag returns the names of the groups that have the tag key.
func (o *discovery) groupNamesWithTag(key string) []string {
	var names []string
	for _, group := range o.groups.found {
		if _, has := groupTags(group.Tags)[key]; has {
			names = append(names, aws.ToString(group.AutoScalingGroupName))
		}
	}
	return names
}

// collectMarks returns the tags in which Quorate records the progress of its applies, rollouts and repairs, for each security
// group and Auto Scaling group that has any.
func (o *discovery) collectMarks() map[topology.Ref]topology.Tags {
	marks := map[topology.Ref]topology.Tags{}
	for ref, value := range o.applied {
		marks[ref] = topology.Tags{topology.TagApplied: value}
	}

	for _, group := range o.groups.found {
		ref := groupRef(group.AutoScalingGroupName)
		for _, tag := range group.Tags {
			if key := aws.ToString(tag.Key); topology.IsMarkTag(key) && o.resources[ref] != nil {
				marks[ref] = marks[ref].With(topology.Tags{key: aws.ToString(tag.Value)})
			}
		}
	}
	return marks
}

// markUnpropagated returns a copy of tags with a note appended to each value that is not propagated at launch. All tags must
// reach the instances, so this makes the plan show a difference.
func markUnpropagated(tags topology.Tags, list []asgtypes.TagDescription) topology.Tags {
	marked := maps.Clone(tags)
	for _, tag := range list {
		key := aws.ToString(tag.Key)
		if _, kept := marked[key]; kept && !aws.ToBool(tag.PropagateAtLaunch) {
			marked[key] += " (not passed on to instances)"
		}
	}
	return marked
}

// splitSubnetIDs parses a group's comma-separated list of subnet IDs.
func splitSubnetIDs(list string) []string {
	return strings.FieldsFunc(strings.ReplaceAll(list, " ", ""), func(r rune) bool { return r == ',' })
}
