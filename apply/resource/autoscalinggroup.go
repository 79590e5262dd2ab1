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

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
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
				fields:      []string{"suspendedProcesses"},
				update:      g.suspendWanted,
				afterCreate: true,
			},
			{
				fields: []string{"max"},
				update: g.checkNewMaxSize,
			},
			{
				fields: []string{"warmPool"},
				update: g.removeWarmPool,
			},
			{
				fields: []string{
					"min", "max", "protectFromScaleIn", "maxInstanceLifetime",
					"capacityRebalance", "balancerHealth", "subnets", "mixed",
				},
				update: g.updateSettings,
			},
			{
				fields: []string{"targetGroups"},
				update: g.setTargetGroups,
			},
			{
				fields: []string{"classicLoadBalancers"},
				update: g.setClassicELBs,
			},
			{
				fields:      []string{"metrics"},
				update:      g.setMetrics,
				afterCreate: true,
			},
			{
				fields: []string{"suspendedProcesses"},
				update: g.resumeUnwanted,
			},
			{
				fields:      []string{"warmPool"},
				update:      g.putWarmPool,
				afterCreate: true,
			},
		},
		remove: func(context.Context, task[topology.AutoScalingGroup]) error {
			return errors.New("only apply/node deletes a group, because its instances go with it")
		},
		notReady: GroupBusy,
	})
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
		return "", RequeueIfBusy(err, NotVisibleYet("a resource that the group needs"))
	}
	return want.Name, nil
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

// updateSettings calls UpdateAutoScalingGroup with only the settings that changed.
func (g Groups) updateSettings(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	want := t.want
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &t.id}
	if t.change.Has("min") {
		in.MinSize = aws.Int32(int32(want.Min))
	}
	if t.change.Has("max") {
		maxSize, err := g.keepSurge(ctx, want)
		if err != nil {
			return err
		}
		in.MaxSize = aws.Int32(int32(maxSize))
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

// keepSurge returns the maximum size to write for a group that gets a new one. During a surge that may be higher, because Auto Scaling
// would terminate the instances above it without a drain. The tag then gets the size that the group returns to.
func (g Groups) keepSurge(ctx context.Context, want topology.AutoScalingGroup) (maxSize int, _ error) {
	live, err := g.Describe(ctx, want)
	if err != nil {
		return 0, fmt.Errorf("read the group's sizes: %w", err)
	}

	surge := discovery.GroupOf(live).Marks.Surge
	if !surge.IsSet() {
		return want.Max, nil
	}

	surge.Max = want.Max
	if err := g.SetMark(ctx, want.Name, topology.TagSurge, surge.String()); err != nil {
		return 0, fmt.Errorf("record the new maximum size: %w", err)
	}

	left := discovery.SurgeOf(live)
	return max(want.Max, min(left.Size, want.Max)+left.Count), nil
}

// setTargetGroups attaches the new target groups before it detaches the old ones, so that the instances stay reachable.
//
// The target groups to detach are compared by ARN, not by Quorate's name for them. If AWS failed to list one of the cluster's
// target groups, Quorate took it for an external one under another name, and it may in fact be the desired one.
func (g Groups) setTargetGroups(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	attach := t.idsOf(lists.Subtract(t.want.TargetGroups, t.have.TargetGroups))
	err := awsapi.ForEachBatch(attach, awsapi.MaxAttachedBalancers, func(batch []string) error {
		_, err := g.api.AttachLoadBalancerTargetGroups(ctx, &autoscaling.AttachLoadBalancerTargetGroupsInput{
			AutoScalingGroupName: &t.id,
			TargetGroupARNs:      batch,
		})
		return err
	})
	if err != nil {
		return err
	}

	detach := lists.Subtract(t.idsOf(t.have.TargetGroups), t.idsOf(t.want.TargetGroups))
	return awsapi.ForEachBatch(detach, awsapi.MaxAttachedBalancers, func(batch []string) error {
		_, err := g.api.DetachLoadBalancerTargetGroups(ctx, &autoscaling.DetachLoadBalancerTargetGroupsInput{
			AutoScalingGroupName: &t.id,
			TargetGroupARNs:      batch,
		})
		return err
	})
}

// setClassicELBs attaches the new Classic load balancers before it detaches the old ones. It detaches only those that the cluster
// does not own. The cluster's own stays attached until Quorate deletes it.
func (g Groups) setClassicELBs(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	attach := t.idsOf(lists.Subtract(t.want.ClassicLoadBalancers, t.have.ClassicLoadBalancers))
	err := awsapi.ForEachBatch(attach, awsapi.MaxAttachedBalancers, func(batch []string) error {
		_, err := g.api.AttachLoadBalancers(ctx, &autoscaling.AttachLoadBalancersInput{
			AutoScalingGroupName: &t.id,
			LoadBalancerNames:    batch,
		})
		return err
	})
	if err != nil {
		return err
	}

	unwanted := lists.Subtract(t.have.ClassicLoadBalancers, t.want.ClassicLoadBalancers)
	foreign := slices.DeleteFunc(unwanted, func(ref topology.Ref) bool { return ref.Kind == topology.KindClassicELB })
	return awsapi.ForEachBatch(t.idsOf(foreign), awsapi.MaxAttachedBalancers, func(batch []string) error {
		_, err := g.api.DetachLoadBalancers(ctx, &autoscaling.DetachLoadBalancersInput{
			AutoScalingGroupName: &t.id,
			LoadBalancerNames:    batch,
		})
		return err
	})
}

// setMetrics enables and disables group metrics. It never sends an empty list, which AWS would read as all metrics.
func (g Groups) setMetrics(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	if missing := lists.Subtract(t.want.Metrics, t.have.Metrics); len(missing) > 0 {
		_, err := g.api.EnableMetricsCollection(ctx, &autoscaling.EnableMetricsCollectionInput{
			AutoScalingGroupName: &t.id,
			Granularity:          aws.String("1Minute"),
			Metrics:              missing,
		})
		if err != nil {
			return err
		}
	}

	unwanted := lists.Subtract(t.have.Metrics, t.want.Metrics)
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
	return g.Suspend(ctx, t.id, lists.Subtract(t.want.SuspendedProcesses, t.have.SuspendedProcesses))
}

func (g Groups) resumeUnwanted(ctx context.Context, t task[topology.AutoScalingGroup]) error {
	return g.Resume(ctx, t.id, lists.Subtract(t.have.SuspendedProcesses, t.want.SuspendedProcesses))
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

	// Neither Auto Scaling nor any plan removes an instance with scale-in protection, so a wait for that would never end.
	active := ActiveInstances(live)
	isUnprotected := func(instance asgtypes.Instance) bool { return !aws.ToBool(instance.ProtectedFromScaleIn) }
	if len(active) > t.want.Max && slices.ContainsFunc(active, isUnprotected) {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", len(active)))
	}
	return nil
}
