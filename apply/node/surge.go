package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// surge makes a group launch the successors of some workers while those still serve. Like kops, it detaches them. But Auto Scaling
// deregisters what it detaches, so a group with load balancers gets a higher desired capacity instead.
func (r *removal) surge(ctx context.Context, workers []worker) error {
	if len(workers) == 0 {
		return nil
	}

	group, _ := topology.Find[topology.AutoScalingGroup](r.in.Have(), r.group.Ref())
	if len(group.Balancers()) == 0 {
		return r.detach(ctx, workers)
	}
	return r.raiseSizes(ctx, group, len(workers))
}

// detach takes workers out of their group, which then launches the replacements while the workers still run.
func (r *removal) detach(ctx context.Context, workers []worker) error {
	group := r.group.Ref()
	for chunk := range slices.Chunk(workers, awsapi.MaxDetachedInstances) {
		var ids []string
		for _, w := range chunk {
			ids = append(ids, w.ID)
		}
		names := strings.Join(ids, ", ")

		if err := r.aws.tagForSurge(ctx, group.Name, ids); err != nil {
			return fmt.Errorf("record the group that %s leaves: %w", names, err)
		}

		permitted, err := r.permitRemoval(ctx, chunk)
		if err != nil {
			return err
		}
		if err := r.aws.detach(permitted, group.Name, ids...); err != nil {
			return fmt.Errorf("detach %s: %w", names, err)
		}

		for _, id := range ids {
			r.recordAction(condition.Of(condition.InstanceDetached, "instance", id, "group", group))
		}
	}
	return nil
}

// raiseSizes adds instances to the surge of a group.
func (r *removal) raiseSizes(ctx context.Context, group topology.AutoScalingGroup, count int) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	// The capacity that an autoscaler has canceled after a failed launch is no part of the surge.
	surge := discovery.SurgeOf(live)
	surge.At = r.cfg.Now()
	surge.Size = max(surge.Size, r.in.Limits.Groups[group.Ref()].Capacity)
	surge.Count += count

	if err := r.groups.SetMark(ctx, group.Name, topology.TagSurge, surge.String()); err != nil {
		return fmt.Errorf("record the surge: %w", err)
	}

	desired := int32(surge.Size + surge.Count)
	sizes := groupSizes{desired: &desired}
	if desired > aws.ToInt32(live.MaxSize) {
		sizes.maxSize = &desired
	}
	if err := r.aws.resize(r.WithPermits(ctx, disruption.Finish, time.Now), group.Name, sizes); err != nil {
		return fmt.Errorf("raise the desired capacity for the surge: %w", err)
	}

	r.recordAction(condition.Of(condition.SurgeLaunching,
		"group", group.Ref(),
		"instances", printable.Count(count, "more instance", "more instances"),
	))
	return nil
}

// endSurge terminates a drained worker whose successor the surge has launched already.
func (r *removal) endSurge(ctx context.Context, group topology.AutoScalingGroup, w worker) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	// An autoscaler may have used the surge up since the decision.
	if discovery.SurgeOf(live).Count == 0 {
		return r.aws.terminateInGroup(ctx, w.ID, keepCapacity)
	}

	// After a scale-up, the termination only shows in the record if that has the new size.
	if err := r.trimSurge(ctx, live); err != nil {
		return err
	}
	return r.aws.terminateInGroup(ctx, w.ID, lowerCapacity)
}

// surgeReadLag is how long a read of a group may still lack a raise of its sizes.
const surgeReadLag = time.Minute

// TrimSurges gives each group the sizes back that its surge no longer needs, wherever an earlier reconcile was interrupted. Call it
// before repairs and the plan.
func (r *Remover) TrimSurges(ctx context.Context) error {
	var errs []error
	for _, group := range topology.Of[topology.AutoScalingGroup](r.in.Have()) {
		if err := r.trimSurgeOf(ctx, group); err != nil {
			errs = append(errs, fmt.Errorf("restore the sizes of %s after its surge: %w", group.Name, err))
		}
	}
	return errors.Join(errs...)
}

func (r *Remover) trimSurgeOf(ctx context.Context, group topology.AutoScalingGroup) error {
	ref := group.Ref()
	recorded := topology.ParseSurge(r.in.Facts.Marks[ref].Other)
	remaining := r.in.CountSurge(ref)
	isHalted := r.in.HaltOf(ref).IsSet()
	isRolling := len(r.in.Plan.Change(ref).Old) > 0 && !isHalted

	mayLackRaise := isRolling && remaining < recorded.Count && r.in.At.Sub(recorded.At) < surgeReadLag
	if !recorded.IsSet() || mayLackRaise {
		return nil
	}

	// An instance that is about to launch may be needed to balance the zones. The plan then removes another.
	details := r.in.Groups[ref]
	isShort := remaining > 0 && len(details.ActiveInstances()) < details.Desired
	launchesNothing := details.LastLaunch().Failure != "" || details.Suspended
	isAbandoned := !isRolling && (isHalted || launchesNothing)
	if isShort && isAbandoned && r.in.Mode.AppliesPlan() {
		if err := r.cancelSurge(ctx, group); err != nil {
			return err
		}
	}

	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}
	return r.trimSurge(ctx, live)
}

// cancelSurge takes back the part of a surge that has not launched. It suspends launches meanwhile, because Auto Scaling would
// otherwise choose an instance to terminate if one launched between the read and the write.
func (r *Remover) cancelSurge(ctx context.Context, group topology.AutoScalingGroup) error {
	before, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's processes: %w", err)
	}
	if err := r.suspendLaunches(ctx, before); err != nil {
		return fmt.Errorf("suspend launches: %w", err)
	}

	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("count the group's instances: %w", err)
	}

	desired := int32(max(discovery.SurgeOf(live).Size, len(resource.ActiveInstances(live))))
	if desired < aws.ToInt32(live.DesiredCapacity) {
		if err := r.aws.resize(r.WithPermits(ctx, disruption.Finish, time.Now), group.Name, groupSizes{desired: &desired}); err != nil {
			return fmt.Errorf("lower the desired capacity: %w", err)
		}
	}

	if discovery.GroupOf(before).Suspended {
		return nil // whoever has suspended them resumes them
	}
	return r.resumeLaunches(ctx, group.Name)
}

// trimSurge makes a group's maximum size and its tag agree with what is left of its surge. The tag goes last, because it has the
// maximum size to return to.
func (r *Remover) trimSurge(ctx context.Context, live asgtypes.AutoScalingGroup) error {
	group := aws.ToString(live.AutoScalingGroupName)
	left := discovery.SurgeOf(live)

	if needed := int32(max(left.Max, left.Size+left.Count)); needed < aws.ToInt32(live.MaxSize) {
		if err := r.aws.resize(r.WithPermits(ctx, disruption.Finish, time.Now), group, groupSizes{maxSize: &needed}); err != nil {
			return fmt.Errorf("restore the maximum size: %w", err)
		}
	}

	switch {
	case !left.IsSet():
		return r.groups.Unmark(ctx, group, []string{topology.TagSurge})
	case left != topology.ParseSurge(discovery.GroupOf(live).Marks.Other):
		return r.groups.SetMark(ctx, group, topology.TagSurge, left.String())
	}
	return nil
}

// protectSurges keeps the cluster autoscaler from removing the nodes that the next drains need as room: the youngest of each group that
// is being rolled, one for each instance of its surge. It takes that protection off all other nodes. stalled is as for
// [Remover.ReleaseNodes].
func (r *Remover) protectSurges(ctx context.Context, stalled bool) error {
	isRoom := map[string]bool{}
	for _, group := range topology.Of[topology.AutoScalingGroup](r.in.Have()) {
		if !stalled && !r.in.IsSetAside(group.Ref()) {
			for _, instance := range r.listSurgeInstances(group.Ref()) {
				isRoom[instance.ID] = true
			}
		}
	}

	var ids []string
	for id, node := range r.in.Kubernetes.Nodes.ByInstance {
		if node.ProtectedAsSurge != isRoom[id] && !r.keepCordoned.has(id) {
			ids = append(ids, id)
		}
	}

	slices.Sort(ids)
	return forEach(ids, func(_ int, id string) error {
		return r.cfg.Kubernetes.ProtectAsSurge(ctx, r.in.Kubernetes.Nodes.ByInstance[id], isRoom[id])
	})
}

// listSurgeInstances returns the new instances that a group has beyond its size while old ones are still to be drained.
func (r *Remover) listSurgeInstances(group topology.Ref) []topology.Instance {
	// While a commit waits, its rollout continues later and needs the same room.
	change := r.in.Proposed.Plan.Change(group)
	if len(change.Old) == 0 {
		return nil
	}

	isOld := map[string]bool{}
	count := r.in.CountSurge(group)
	for _, old := range change.Old {
		isOld[old.ID] = true
		if old.Detached == group {
			count++
		}
	}

	fresh := slices.DeleteFunc(topology.ActiveInstances(group, r.in.Instances), func(instance topology.Instance) bool { return isOld[instance.ID] })
	slices.SortStableFunc(fresh, func(a, b topology.Instance) int { return b.Launched.Compare(a.Launched) })
	return fresh[:min(count, len(fresh))]
}
