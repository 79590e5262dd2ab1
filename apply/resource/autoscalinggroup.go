package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// GroupBusy is the status that Quorate shows while it waits because Auto Scaling refuses a change of a group.
var GroupBusy = BusyWith("the group's last change")

var groupNotVisible = NotVisibleYet("the new group")

// autoScalingGroups returns the handler for Auto Scaling groups. A group's ID is its name. Updates never change its launch
// template version or replace instances, because Quorate must first check that etcd would keep quorum; see grouptemplate.go.
func (e env) autoScalingGroups() kindHandler {
	g := newGroups(e)
	return newKindHandler(handler[topology.AutoScalingGroup]{
		create: g.create,
		adopt:  g.adopt,
		updateTags: func(ctx context.Context, group string, tags tagChange) error {
			return g.updateTags(ctx, group, tags, inheritedByInstances)
		},
		// Scaling processes are suspended before the new settings are written and resumed afterwards, so that a process that
		// should be suspended never acts on the new settings.
		updaters: []fieldUpdater[topology.AutoScalingGroup]{
			{
				fields: []string{"suspendedProcesses"},
				update: g.suspendWanted,
				when:   onCreateAndChange,
			},
			{
				fields: []string{"max"},
				update: g.checkNewMaxSize,
				when:   onChange,
			},
			{
				fields: []string{"warmPool"},
				update: g.removeWarmPool,
				when:   onChange,
			},
			{
				fields: []string{
					"min", "max", "protectFromScaleIn", "maxInstanceLifetime",
					"capacityRebalance", "balancerHealth", "subnets", "mixed",
				},
				update: g.updateSettings,
				when:   onChange,
			},
			{
				fields: []string{"targetGroups"},
				update: g.setTargetGroups,
				when:   onChange,
			},
			{
				fields: []string{"classicLoadBalancers"},
				update: g.setClassicELBs,
				when:   onChange,
			},
			{
				fields: []string{"metrics"},
				update: g.setMetrics,
				when:   onCreateAndChange,
			},
			{
				fields: []string{"suspendedProcesses"},
				update: g.resumeUnwanted,
				when:   onChange,
			},
			{
				fields: []string{"warmPool"},
				update: g.putWarmPool,
				when:   onCreateAndChange,
			},
		},
		remove: func(context.Context, task[topology.AutoScalingGroup]) error {
			return errors.New("only apply/node deletes a group, because its instances go with it")
		},
		notReady: GroupBusy,
	})
}

// Groups reads and changes Auto Scaling groups. It never removes an instance from a group; apply/node does that.
type Groups struct {
	api     *autoscaling.Client
	ec2     *ec2.Client
	cluster string
}

func newGroups(e env) Groups {
	return Groups{api: e.clients.AutoScaling, ec2: e.clients.EC2, cluster: e.cluster}
}

// create creates the group, which follows $Latest of its launch template. The desired capacity is set only here.
// Afterwards AWS and autoscalers control it.
func (g Groups) create(ctx context.Context, t task[topology.AutoScalingGroup]) (string, error) {
	want := t.want
	template := &asgtypes.LaunchTemplateSpecification{
		LaunchTemplateId: t.idOf(want.LaunchTemplate),
		Version:          aws.String(topology.LatestVersion),
	}
	plainTemplate, mixedPolicy := templateOrMixedPolicy(want, template)

	_, err := g.api.CreateAutoScalingGroup(ctx, &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName:             &want.Name,
		LaunchTemplate:                   plainTemplate,
		MixedInstancesPolicy:             mixedPolicy,
		MinSize:                          aws.Int32(int32(want.Min)),
		MaxSize:                          aws.Int32(int32(want.Max)),
		DesiredCapacity:                  aws.Int32(int32(want.Min)),
		VPCZoneIdentifier:                aws.String(strings.Join(t.idsOf(want.Subnets), ",")),
		TargetGroupARNs:                  t.idsOf(want.TargetGroups),
		LoadBalancerNames:                t.idsOf(want.ClassicLoadBalancers),
		NewInstancesProtectedFromScaleIn: &want.ProtectFromScaleIn,
		CapacityRebalance:                &want.CapacityRebalance,
		MaxInstanceLifetime:              awsapi.Int32OrNil(want.MaxInstanceLifetime),
		Tags:                             groupTags(want.Name, want.Tags, inheritedByInstances),
	})
	if IsPropagating(err) {
		return "", condition.Wait(NotVisibleYet("the new instance profile or launch template"))
	}
	if err != nil {
		return "", WaitIfBusy(err, NotVisibleYet("a resource that the group needs"))
	}
	return want.Name, nil
}

// IsPropagating reports whether Auto Scaling rejected a launch template because a new IAM or EC2 resource has not propagated
// yet. There is no specific error code for this, so the message is checked.
func IsPropagating(err error) bool {
	if awsapi.Code(err) != "ValidationError" {
		return false
	}
	if isImageMissing(err) {
		return false // Quorate does not create AMIs, so waiting would not help
	}

	text := strings.ToLower(awsapi.Message(err))
	return awsapi.IsIAMPropagating(err) || strings.Contains(text, "does not exist")
}

// isImageMissing reports whether Auto Scaling rejected a launch template version because of its AMI.
func isImageMissing(err error) bool {
	text := strings.ToLower(awsapi.Message(err))
	return awsapi.Code(err) == "ValidationError" && (strings.Contains(text, "image id") || strings.Contains(text, "ami id"))
}

// IsTemplateRefused reports whether Auto Scaling has tried a launch template version, and found that it cannot launch. Its image or
// key pair may be gone, the zone may not offer its instance type, or a policy may forbid it.
func IsTemplateRefused(err error) bool {
	switch awsapi.Code(err) {
	case "ValidationError":
		return isImageMissing(err) || strings.Contains(awsapi.Message(err), "valid fully-formed launch template")
	case "AccessDenied":
		return strings.Contains(awsapi.Message(err), "not authorized to use launch template")
	}
	return false
}

// ExplainRefusal returns the cause of an error for which [IsTemplateRefused] is true. It leaves out the sentence that all of them
// begin with, which would fill a commit status.
func ExplainRefusal(err error) string {
	if awsapi.Code(err) != "ValidationError" {
		return awsapi.Explain(err) // it has the remedy for a denial
	}

	message := awsapi.Message(err)
	if _, cause, found := strings.Cut(message, "valid fully-formed launch template. "); found {
		return cause
	}
	return message
}

// adopt is called when a group with the desired name already exists, and never returns an ID. If the cluster owns the existing
// group, it returns a wait error, because AWS may still be deleting that group. Otherwise the name conflict is an error.
func (g Groups) adopt(ctx context.Context, t task[topology.AutoScalingGroup], conflict error) (string, error) {
	found, err := g.Describe(ctx, t.want)
	if err != nil {
		return "", fmt.Errorf("check who owns the existing group: %w", err)
	}

	provesOwnership := func(tag asgtypes.TagDescription) bool { return isOwnershipTag(g.cluster, tag.Key, tag.Value) }
	if slices.ContainsFunc(found.Tags, provesOwnership) {
		return "", condition.Wait(condition.Of(condition.LeftToNext, "why", "the group already exists, or is still being deleted"))
	}
	return "", foreignNameError(t.want.Ref(), conflict)
}

// Find describes the named groups. Groups that do not exist are omitted.
func (g Groups) Find(ctx context.Context, names ...string) ([]asgtypes.AutoScalingGroup, error) {
	out, err := g.api.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: names})
	if err != nil {
		return nil, err
	}
	return out.AutoScalingGroups, nil
}

// listClusterGroups lists all groups that the cluster owns. It asks AWS, because a group may be newer than the plan.
func listClusterGroups(ctx context.Context, api *autoscaling.Client, cluster string) ([]asgtypes.AutoScalingGroup, error) {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(api, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{{Name: aws.String("tag:" + topology.OwnershipTag(cluster)), Values: []string{string(topology.Owned)}}},
	})
	return awsapi.CollectPages(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
}

// updateSettings calls UpdateAutoScalingGroup with only the settings that changed.
func (g Groups) updateSettings(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	want := t.want
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &t.id}
	if t.change.Has("min") {
		in.MinSize = aws.Int32(int32(want.Min))
	}
	if t.change.Has("max") {
		in.MaxSize = aws.Int32(int32(want.Max))
	}
	if t.change.Has("protectFromScaleIn") {
		in.NewInstancesProtectedFromScaleIn = &want.ProtectFromScaleIn
	}
	if t.change.Has("maxInstanceLifetime") {
		in.MaxInstanceLifetime = aws.Int32(int32(want.MaxInstanceLifetime)) // zero removes the limit
	}
	if t.change.Has("capacityRebalance") {
		in.CapacityRebalance = &want.CapacityRebalance
	}
	if t.change.Has("balancerHealth") {
		in.HealthCheckType = aws.String("EC2")
	}
	if t.change.Has("subnets") {
		in.VPCZoneIdentifier = aws.String(strings.Join(t.idsOf(want.Subnets), ","))
	}

	if t.change.Has("mixed") {
		current, err := g.currentTemplateSpec(ctx, want)
		if err != nil {
			return fmt.Errorf("read the group's launch template version: %w", err)
		}
		in.LaunchTemplate, in.MixedInstancesPolicy = templateOrMixedPolicy(want, current)
	}

	_, err := g.api.UpdateAutoScalingGroup(ctx, in)
	return err
}

// setTargetGroups attaches the new target groups before it detaches the old ones, so that the instances stay reachable.
//
// The target groups to detach are compared by ARN, not by Quorate's name for them. If AWS failed to list one of the cluster's
// target groups, Quorate took it for an external one under another name, and it may in fact be the desired one.
func (g Groups) setTargetGroups(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	if attach := t.idsOf(difference(t.want.TargetGroups, t.have.TargetGroups)); len(attach) > 0 {
		_, err := g.api.AttachLoadBalancerTargetGroups(ctx, &autoscaling.AttachLoadBalancerTargetGroupsInput{
			AutoScalingGroupName: &t.id,
			TargetGroupARNs:      attach,
		})
		if err != nil {
			return err
		}
	}

	detach := difference(t.idsOf(t.have.TargetGroups), t.idsOf(t.want.TargetGroups))
	if len(detach) == 0 {
		return nil
	}
	_, err := g.api.DetachLoadBalancerTargetGroups(ctx, &autoscaling.DetachLoadBalancerTargetGroupsInput{
		AutoScalingGroupName: &t.id,
		TargetGroupARNs:      detach,
	})
	return err
}

// setClassicELBs attaches the new Classic load balancers before it detaches the old ones. It detaches only those that the cluster
// does not own. The cluster's own stays attached until Quorate deletes it.
func (g Groups) setClassicELBs(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	if attach := t.idsOf(difference(t.want.ClassicLoadBalancers, t.have.ClassicLoadBalancers)); len(attach) > 0 {
		_, err := g.api.AttachLoadBalancers(ctx, &autoscaling.AttachLoadBalancersInput{
			AutoScalingGroupName: &t.id,
			LoadBalancerNames:    attach,
		})
		if err != nil {
			return err
		}
	}

	unwanted := difference(t.have.ClassicLoadBalancers, t.want.ClassicLoadBalancers)
	foreign := slices.DeleteFunc(unwanted, func(ref topology.Ref) bool { return ref.Kind == topology.KindClassicELB })
	if len(foreign) == 0 {
		return nil
	}
	_, err := g.api.DetachLoadBalancers(ctx, &autoscaling.DetachLoadBalancersInput{
		AutoScalingGroupName: &t.id,
		LoadBalancerNames:    t.idsOf(foreign),
	})
	return err
}

// setMetrics enables and disables group metrics. It never sends an empty list, which AWS would read as all metrics.
func (g Groups) setMetrics(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	if missing := difference(t.want.Metrics, t.have.Metrics); len(missing) > 0 {
		_, err := g.api.EnableMetricsCollection(ctx, &autoscaling.EnableMetricsCollectionInput{
			AutoScalingGroupName: &t.id,
			Granularity:          aws.String("1Minute"),
			Metrics:              missing,
		})
		if err != nil {
			return err
		}
	}

	unwanted := difference(t.have.Metrics, t.want.Metrics)
	if len(unwanted) == 0 {
		return nil
	}
	_, err := g.api.DisableMetricsCollection(ctx, &autoscaling.DisableMetricsCollectionInput{
		AutoScalingGroupName: &t.id,
		Metrics:              unwanted,
	})
	return err
}

func (g Groups) suspendWanted(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	return g.Suspend(ctx, t.id, difference(t.want.SuspendedProcesses, t.have.SuspendedProcesses))
}

func (g Groups) resumeUnwanted(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	return g.Resume(ctx, t.id, difference(t.have.SuspendedProcesses, t.want.SuspendedProcesses))
}

// Suspend suspends scaling processes. It makes no call for an empty list, which would mean all of them.
func (g Groups) Suspend(ctx context.Context, group string, processes []string) error {
	if len(processes) == 0 {
		return nil
	}

	_, err := g.api.SuspendProcesses(ctx, &autoscaling.SuspendProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: processes})
	return WaitIfBusy(err, GroupBusy)
}

// Resume resumes scaling processes. It makes no call for an empty list, which would mean all of them.
func (g Groups) Resume(ctx context.Context, group string, processes []string) error {
	if len(processes) == 0 {
		return nil
	}

	_, err := g.api.ResumeProcesses(ctx, &autoscaling.ResumeProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: processes})
	return WaitIfBusy(err, GroupBusy)
}

// checkNewMaxSize returns a wait error if the group has grown beyond its new maximum size since the plan was made. Auto Scaling
// would terminate the surplus instances at once, without draining them.
func (g Groups) checkNewMaxSize(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	if t.want.Max >= t.have.Max {
		return nil
	}

	live, err := g.Describe(ctx, t.want)
	if err != nil {
		return fmt.Errorf("count the instances before lowering the maximum size: %w", err)
	}
	if count := len(ActiveInstances(live)); count > t.want.Max {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", count))
	}
	return nil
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
	if len(tags.set) > 0 {
		_, err := g.api.CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: groupTags(group, tags.set, propagate)})
		if err != nil {
			return WaitIfBusy(err, GroupBusy)
		}
	}

	if len(tags.drop) == 0 {
		return nil
	}

	var removed []asgtypes.Tag
	for _, key := range tags.drop { // with a value, even an empty one, AWS deletes only a tag that has this value
		removed = append(removed, asgtypes.Tag{Key: &key, ResourceId: &group, ResourceType: aws.String("auto-scaling-group")})
	}
	_, err := g.api.DeleteTags(ctx, &autoscaling.DeleteTagsInput{Tags: removed})
	return WaitIfBusy(err, GroupBusy)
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
	return WaitIfBusy(err, GroupBusy)
}
