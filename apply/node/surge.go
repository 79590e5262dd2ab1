package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// RaiseSurge gives a group count instances beyond its size, by a higher desired capacity. kops detaches old instances instead. But Auto
// Scaling deregisters what it detaches, and a detached instance cannot simply stay after a revert.
func (r *Remover) RaiseSurge(ctx context.Context, group topology.AutoScalingGroup, count int) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	// The capacity that an autoscaler has canceled after a failed launch is no part of the surge.
	surge := discovery.SurgeOf(live)
	surge.Size = max(surge.Size, r.in.Limits.Groups[group.Ref()].Capacity)
	surge.Count = max(surge.Count, count)
	if err := r.recordSurge(ctx, live, surge); err != nil {
		return err
	}

	desired := int32(surge.Size + surge.Count)
	sizes := groupSizes{desired: &desired}
	if desired > aws.ToInt32(live.MaxSize) {
		sizes.maxSize = &desired
	}
	return r.resize(ctx, group, sizes)
}

// TrimSurge takes back the part of a surge that has not launched, and the part of the maximum size that the rest does not need. If an
// instance launches between the read and the write, Auto Scaling ends that one, because the others have scale-in protection.
func (r *Remover) TrimSurge(ctx context.Context, group topology.AutoScalingGroup) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	surge := discovery.SurgeOf(live)
	launched := max(0, min(surge.Count, len(resource.ActiveInstances(live))-surge.Size))

	var sizes groupSizes
	if launched < surge.Count {
		sizes.desired = new(int32(surge.Size + launched))
	}
	if maxSize := int32(max(surge.Max, surge.Size+launched)); maxSize < aws.ToInt32(live.MaxSize) {
		sizes.maxSize = &maxSize
	}

	if sizes == (groupSizes{}) {
		return nil
	}
	return r.resize(ctx, group, sizes)
}

// prepareToShrink returns those of a group's workers whose termination is to lower its desired capacity. That is not all of them if an
// autoscaler, or kops, has lowered it since the decision.
func (r *Remover) prepareToShrink(ctx context.Context, workers []*Worker) ([]*Worker, error) {
	if len(workers) == 0 {
		return nil, nil
	}

	group := topology.AutoScalingGroup{Name: workers[0].Group.Name}
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return nil, fmt.Errorf("read the group's sizes: %w", err)
	}

	// The observation may not show an earlier termination yet. A second one might lower the capacity again.
	workers = slices.DeleteFunc(workers, func(w *Worker) bool {
		isSame := func(member asgtypes.Instance) bool { return aws.ToString(member.InstanceId) == w.ID }
		return !slices.ContainsFunc(resource.ActiveInstances(live), isSame)
	})
	if len(workers) == 0 {
		return nil, nil
	}

	// The tag gets the size that an autoscaler has set meanwhile. Otherwise the termination would seem to undo its scale-up.
	surge := discovery.SurgeOf(live)
	if surge.Count > 0 {
		if err := r.recordSurge(ctx, live, surge); err != nil {
			return nil, err
		}
	}
	if !workers[0].Surplus {
		return workers[:min(len(workers), surge.Count)], nil
	}

	if err := r.suspendLaunches(ctx, live); err != nil {
		return nil, err
	}

	// In a pause, the desired state is what AWS has. A drain that finishes then must still lower the capacity.
	want, _ := r.in.Plan.Change(group.Ref()).Want.(topology.AutoScalingGroup)
	desired := int(aws.ToInt32(live.DesiredCapacity))
	workers = workers[:max(0, min(len(workers), desired-want.Max))]

	// Auto Scaling refuses a termination that would take the desired capacity below the minimum size.
	if remaining := int32(desired - len(workers)); remaining < aws.ToInt32(live.MinSize) {
		return workers, r.resize(ctx, group, groupSizes{minSize: &remaining})
	}
	return workers, nil
}

// recordUsedSurge lowers the count in a group's tag after terminations have lowered its desired capacity. Otherwise the next node that
// an autoscaler adds would be taken for a surge, and free an old one too many.
func (r *Remover) recordUsedSurge(ctx context.Context, name string) error {
	live, err := r.groups.Describe(ctx, topology.AutoScalingGroup{Name: name})
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	if !discovery.GroupOf(live).Marks.Surge.IsSet() {
		return nil
	}
	return r.recordSurge(ctx, live, discovery.SurgeOf(live))
}

// recordSurge writes the tag of a group. A maximum size that the new tag would not explain is lowered first, or it would stay.
func (r *Remover) recordSurge(ctx context.Context, live asgtypes.AutoScalingGroup, surge groupstatus.Surge) error {
	group := topology.AutoScalingGroup{Name: aws.ToString(live.AutoScalingGroupName)}
	if maxSize := int32(max(surge.Max, surge.Size+surge.Count)); maxSize < aws.ToInt32(live.MaxSize) {
		if err := r.resize(ctx, group, groupSizes{maxSize: &maxSize}); err != nil {
			return err
		}
	}

	if surge == discovery.GroupOf(live).Marks.Surge {
		return nil
	}
	if err := r.groups.SetMark(ctx, group.Name, topology.TagSurge, surge.String()); err != nil {
		return fmt.Errorf("record the surge: %w", err)
	}
	r.cfg.OnMark(group.Ref(), topology.TagSurge, surge.String())
	return nil
}

// resize sets sizes that take no instance away.
func (r *Remover) resize(ctx context.Context, group topology.AutoScalingGroup, sizes groupSizes) error {
	if err := r.aws.resize(r.cfg.Gate.WithPermits(ctx, disruption.Finish, group.Ref()), group.Name, sizes); err != nil {
		return fmt.Errorf("set the sizes of %s: %w", group.Name, err)
	}
	return nil
}

// Protect gives instances of a group scale-in protection. The tag comes first, and tells this protection from a user's. It is on the
// instances, because kops update cluster deletes those of the group.
func (r *Remover) Protect(ctx context.Context, group string, instances []string) error {
	return awsapi.ForEachBatch(instances, awsapi.MaxProtectedInstances, func(batch []string) error {
		tag := diff.KeyChange{Set: topology.Tags{topology.TagProtected: "true"}}
		if err := r.cfg.Resources.Retag(ctx, batch, tag); err != nil {
			return err
		}
		return r.aws.setProtection(ctx, group, batch, true)
	})
}

// Unprotect undoes [Remover.Protect].
func (r *Remover) Unprotect(ctx context.Context, group string, instances []string) error {
	return awsapi.ForEachBatch(instances, awsapi.MaxProtectedInstances, func(batch []string) error {
		if err := r.aws.setProtection(ctx, group, batch, false); err != nil {
			return err
		}
		return r.cfg.Resources.Retag(ctx, batch, diff.KeyChange{Remove: []string{topology.TagProtected}})
	})
}

// DisableScaleDown tells the cluster autoscaler to keep the nodes of these groups, and takes that back for all others. A surge lifts a
// group above its minimum size, so the autoscaler could otherwise remove a node that serves, or the empty one that the next drain needs.
// It returns the instances whose nodes it has protected, even beside an error.
func (r *Remover) DisableScaleDown(ctx context.Context, groups map[topology.Ref]bool) (protected []topology.Instance, _ error) {
	var due []topology.Instance
	for _, instance := range r.in.Instances {
		node, hasNode := r.in.Kubernetes.Nodes.ByInstance[instance.ID]
		isSet := node.ProtectedAsSurge || node.IsScaleDownDisabled()
		isMissing := groups[instance.Group] && (!isSet || slices.Contains(r.in.Unmarked.ScaleDown, instance.ID))
		isObsolete := !groups[instance.Group] && node.ProtectedAsSurge
		if hasNode && (isMissing || isObsolete) && !r.keepCordoned.has(instance.ID) {
			due = append(due, instance)
		}
	}

	// One node that fails must not keep the annotation on the others.
	due = due[:min(len(due), patchesPerRun)]
	errs := make([]error, len(due))
	err := forEach(due, func(i int, instance topology.Instance) error {
		node := r.in.Kubernetes.Nodes.ByInstance[instance.ID]
		node.ProtectedAsSurge = !groups[instance.Group] // so that a lost mark is written again
		errs[i] = r.cfg.Kubernetes.ProtectAsSurge(ctx, node, groups[instance.Group])
		return nil
	})

	for i, instance := range due {
		if groups[instance.Group] && errs[i] == nil {
			protected = append(protected, instance)
		}
	}
	return protected, errors.Join(err, cmp.Or(errs...))
}
