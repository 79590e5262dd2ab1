package resource

import (
	"context"
	"errors"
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

// GroupBusy is the reason to wait while Auto Scaling refuses a change of a group.
var GroupBusy = BusyWith("the group's last change")

var groupNew = NotShown("the new group")

// Auto Scaling groups are bound to their names. Neither their pin nor their instances are changed here: that needs the gate.
func (e env) autoScalingGroups() row {
	g := newGroups(e)
	return handled(handler[topology.AutoScalingGroup]{
		make: g.make, takeUp: g.takeUp,
		tag: func(ctx context.Context, group string, tags tagChange) error { return g.tag(ctx, group, tags, true) },
		// What AWS is not to do with the new settings is suspended before they are written, and what it may do again is
		// resumed after.
		fields: []field[topology.AutoScalingGroup]{
			{"suspendedProcesses", func(ctx context.Context, t task[topology.AutoScalingGroup]) error {
				return g.Suspend(ctx, t.id, missing(t.want.SuspendedProcesses, t.have.SuspendedProcesses))
			}, always},
			{"max", g.checkSurplus, later},
			{"warmPool", g.removeWarmPool, later},
			{"min max protectFromScaleIn maxInstanceLifetime capacityRebalance balancerHealth subnets mixed", g.setShape, later},
			{"targetGroups", g.setTargets, later},
			{"classicLoadBalancers", g.setClassics, later},
			{"metrics", g.setMetrics, always},
			{"suspendedProcesses", func(ctx context.Context, t task[topology.AutoScalingGroup]) error {
				return g.Resume(ctx, t.id, missing(t.have.SuspendedProcesses, t.want.SuspendedProcesses))
			}, later},
			{"warmPool", g.putWarmPool, always},
		},
		remove: func(context.Context, task[topology.AutoScalingGroup]) error {
			return errors.New("only apply/node deletes a group, because its instances go with it")
		},
		late: GroupBusy,
	})
}

// Groups reads and changes Auto Scaling groups. It takes no instance out of one: apply/node does.
type Groups struct {
	api     *autoscaling.Client
	ec2     *ec2.Client
	cluster string
}

func newGroups(e env) Groups {
	return Groups{e.clients.AutoScaling, e.clients.EC2, e.cluster}
}

// make makes the group pinned to the template's newest version by its number. The
// desired capacity is said here for the only time: it belongs to AWS and to
// autoscalers from then on.
func (g Groups) make(ctx context.Context, t task[topology.AutoScalingGroup]) (string, error) {
	want := t.want
	template, err := pinTo(want, t.ids)
	if err != nil {
		return "", err
	}
	only, mixed := launchFrom(want, template)
	_, err = g.api.CreateAutoScalingGroup(ctx, &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: &want.Name, LaunchTemplate: only, MixedInstancesPolicy: mixed,
		MinSize: aws.Int32(int32(want.Min)), MaxSize: aws.Int32(int32(want.Max)), DesiredCapacity: aws.Int32(int32(want.Min)),
		VPCZoneIdentifier: aws.String(strings.Join(t.idsOf(want.Subnets), ",")), TargetGroupARNs: t.idsOf(want.TargetGroups),
		LoadBalancerNames:                t.idsOf(want.ClassicLoadBalancers),
		NewInstancesProtectedFromScaleIn: &want.ProtectFromScaleIn, CapacityRebalance: &want.CapacityRebalance,
		MaxInstanceLifetime: awsapi.Positive(want.MaxInstanceLifetime), Tags: groupTags(want.Name, want.Tags, true),
	})
	if err != nil && isPropagating(err) {
		return "", condition.Wait(NotKnown("the new instance profile or template"))
	}
	return want.Name, WaitIfBusy(err, NotKnown("all that the group needs"))
}

// pinTo names the template's newest version by its number: with $Latest an instance
// that dies at night would be replaced by one that differs from its siblings.
func pinTo(group topology.AutoScalingGroup, ids topology.Bindings) (*asgtypes.LaunchTemplateSpecification, error) {
	id, err := RequireID(ids, group.LaunchTemplate)
	if err != nil {
		return nil, err
	}
	version, err := RequireID(ids, versionOf(group.LaunchTemplate))
	return &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: &id, Version: &version}, err
}

// isPropagating reports that Auto Scaling refuses a template because of something that was
// made seconds ago in IAM or EC2. It has no code of its own for that.
func isPropagating(err error) bool {
	if awsapi.Code(err) != "ValidationError" {
		return false
	}
	if isImageMissing(err) {
		return false // images are not the cluster's to make
	}
	text := strings.ToLower(err.Error())
	return awsapi.Propagating(err) || strings.Contains(text, "does not exist")
}

// isImageMissing reports that Auto Scaling refuses a version of a template because of its AMI.
func isImageMissing(err error) bool {
	text := strings.ToLower(err.Error())
	return awsapi.Code(err) == "ValidationError" && (strings.Contains(text, "image id") || strings.Contains(text, "ami id"))
}

// takeUp tells whose the group of that name is. Ours may be one that AWS is still
// deleting.
func (g Groups) takeUp(ctx context.Context, t task[topology.AutoScalingGroup], conflict error) (string, error) {
	found, err := g.Live(ctx, t.want)
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(found.Tags, func(t asgtypes.TagDescription) bool { return owns(g.cluster, t.Key, t.Value) }) {
		return "", condition.Wait(condition.Of(condition.LeftToNext, "why", "the group already exists, or is still being deleted"))
	}
	return "", foreignNameError(t.want.Ref(), conflict)
}

// Find describes the groups of these names that exist.
func (g Groups) Find(ctx context.Context, names ...string) ([]asgtypes.AutoScalingGroup, error) {
	out, err := g.api.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: names})
	if err != nil {
		return nil, err
	}
	return out.AutoScalingGroups, nil
}

// groupsOf lists all groups of the cluster as they are now: a plan may be older than the last one of them.
func groupsOf(ctx context.Context, api *autoscaling.Client, cluster string) ([]asgtypes.AutoScalingGroup, error) {
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(api, &autoscaling.DescribeAutoScalingGroupsInput{
		Filters: []asgtypes.Filter{{Name: aws.String("tag:" + topology.OwnershipTag(cluster)), Values: []string{string(topology.Owned)}}},
	})
	return awsapi.All(ctx, pages, func(p *autoscaling.DescribeAutoScalingGroupsOutput) []asgtypes.AutoScalingGroup {
		return p.AutoScalingGroups
	})
}

// setShape sends only what differs.
func (g Groups) setShape(ctx context.Context, t task[topology.AutoScalingGroup]) error {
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
		in.MaxInstanceLifetime = aws.Int32(int32(want.MaxInstanceLifetime)) // zero takes the limit away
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
		pinned, err := g.pinned(ctx, want)
		if err != nil {
			return err
		}
		in.LaunchTemplate, in.MixedInstancesPolicy = launchFrom(want, pinned)
	}
	_, err := g.api.UpdateAutoScalingGroup(ctx, in)
	return err
}

// setTargets attaches before it detaches, so that the instances stay reachable. What it detaches it compares by id: a target
// group that AWS did not list was taken for another's, and may be the wanted one.
func (g Groups) setTargets(ctx context.Context, t task[topology.AutoScalingGroup]) (err error) {
	if attach := t.idsOf(missing(t.want.TargetGroups, t.have.TargetGroups)); len(attach) > 0 {
		_, err = g.api.AttachLoadBalancerTargetGroups(ctx, &autoscaling.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &t.id, TargetGroupARNs: attach})
	}
	if detach := missing(t.idsOf(t.have.TargetGroups), t.idsOf(t.want.TargetGroups)); err == nil && len(detach) > 0 {
		_, err = g.api.DetachLoadBalancerTargetGroups(ctx, &autoscaling.DetachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &t.id, TargetGroupARNs: detach})
	}
	return err
}

// setClassics attaches before it detaches, like setTargets. The cluster's own one is not detached here:
// that is the end of it.
func (g Groups) setClassics(ctx context.Context, t task[topology.AutoScalingGroup]) (err error) {
	if attach := t.idsOf(missing(t.want.ClassicLoadBalancers, t.have.ClassicLoadBalancers)); len(attach) > 0 {
		_, err = g.api.AttachLoadBalancers(ctx, &autoscaling.AttachLoadBalancersInput{AutoScalingGroupName: &t.id, LoadBalancerNames: attach})
	}
	foreign := slices.DeleteFunc(missing(t.have.ClassicLoadBalancers, t.want.ClassicLoadBalancers), func(ref topology.Ref) bool { return ref.Kind == topology.KindClassicELB })
	if err == nil && len(foreign) > 0 {
		_, err = g.api.DetachLoadBalancers(ctx, &autoscaling.DetachLoadBalancersInput{AutoScalingGroupName: &t.id, LoadBalancerNames: t.idsOf(foreign)})
	}
	return err
}

// setMetrics makes no call without metrics: an empty list would mean all of them.
func (g Groups) setMetrics(ctx context.Context, t task[topology.AutoScalingGroup]) (err error) {
	if add := missing(t.want.Metrics, t.have.Metrics); len(add) > 0 {
		_, err = g.api.EnableMetricsCollection(ctx, &autoscaling.EnableMetricsCollectionInput{AutoScalingGroupName: &t.id, Granularity: aws.String("1Minute"), Metrics: add})
	}
	if unwanted := missing(t.have.Metrics, t.want.Metrics); err == nil && len(unwanted) > 0 {
		_, err = g.api.DisableMetricsCollection(ctx, &autoscaling.DisableMetricsCollectionInput{AutoScalingGroupName: &t.id, Metrics: unwanted})
	}
	return err
}

// Suspend suspends scaling processes. It makes no call for an empty list, which would mean all of them.
func (g Groups) Suspend(ctx context.Context, group string, processes []string) error {
	if len(processes) == 0 {
		return nil
	}
	_, err := g.api.SuspendProcesses(ctx, &autoscaling.SuspendProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: processes})
	return WaitIfBusy(err, GroupBusy)
}

// Resume is the opposite of [Groups.Suspend].
func (g Groups) Resume(ctx context.Context, group string, processes []string) error {
	if len(processes) == 0 {
		return nil
	}
	_, err := g.api.ResumeProcesses(ctx, &autoscaling.ResumeProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: processes})
	return WaitIfBusy(err, GroupBusy)
}

// checkSurplus waits if the group has grown beyond its new maximum since the plan was made. Auto Scaling would terminate the
// surplus at once, without draining it.
func (g Groups) checkSurplus(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	if t.want.Max >= t.have.Max {
		return nil
	}
	live, err := g.Live(ctx, t.want)
	if n := len(ActiveInstances(live)); err == nil && n > t.want.Max {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return err
}

// ActiveInstances are the instances that make up the group's capacity.
func ActiveInstances(group asgtypes.AutoScalingGroup) []asgtypes.Instance {
	return slices.DeleteFunc(slices.Clone(group.Instances), func(i asgtypes.Instance) bool {
		state := string(i.LifecycleState)
		return strings.HasPrefix(state, "Warmed") || strings.HasPrefix(state, "Terminat") || strings.HasPrefix(state, "Detach")
	})
}

// tag sets tags of a group and takes them away. Those that are passed on reach the instances.
func (g Groups) tag(ctx context.Context, group string, tags tagChange, propagate bool) error {
	gone := topology.Tags{}
	for _, key := range tags.drop {
		gone[key] = ""
	}
	return WaitIfBusy(retag(ctx, tags, g.api.CreateOrUpdateTags, &autoscaling.CreateOrUpdateTagsInput{Tags: groupTags(group, tags.set, propagate)},
		g.api.DeleteTags, &autoscaling.DeleteTagsInput{Tags: groupTags(group, gone, propagate)}), GroupBusy)
}

func groupTags(group string, tags topology.Tags, propagate bool) []asgtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) asgtypes.Tag {
		return asgtypes.Tag{Key: key, Value: value, PropagateAtLaunch: &propagate, ResourceId: &group, ResourceType: aws.String("auto-scaling-group")}
	})
}

// Start gives an empty group a minimum, so that it launches instances again. subnetIDs is nil if it keeps its subnets.
func (g Groups) Start(ctx context.Context, group topology.AutoScalingGroup, minSize int, subnetIDs []string) error {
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

// IsScaledToZero reports that a group wants no instance, and has none that counts.
func (g Groups) IsScaledToZero(ctx context.Context, group topology.AutoScalingGroup) (bool, error) {
	live, err := g.Live(ctx, group)
	return err == nil && aws.ToInt32(live.DesiredCapacity) == 0 && len(ActiveInstances(live)) == 0, err
}
