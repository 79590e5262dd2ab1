package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/topology"
)

// A swapPlan says which spares return to their group after a rollback or a revert. A spare is a healthy worker that the rollout
// has detached (maxSurge), and that has the group's template again.
type swapPlan struct {
	spares []topology.Instance
	// needless has the IDs of the up-to-date instances that make room for a spare, because they are still starting.
	needless []string
}

// planSwaps finds a place for each spare: that of an instance which goes anyway, of one that is still starting, or of one that
// the group has yet to launch. A spare without a place is drained, because its replacement already works. mustGo selects the
// instances that cannot stay in the group.
func (r *Remover) planSwaps(group topology.Ref, mustGo func(topology.Instance) bool) swapPlan {
	spares := slices.DeleteFunc(r.listAttachable(group), mustGo)
	members := topology.ActiveInstances(group, r.in.Instances)

	capacity := max(r.in.Facts.Desired[group], r.in.Limits.Groups[group].Capacity)
	places := max(0, capacity-len(members))
	for _, member := range members {
		if mustGo(member) {
			places++
		}
	}

	var plan swapPlan
	for _, member := range members {
		if places < len(spares) && !mustGo(member) && r.isStarting(member) {
			plan.needless = append(plan.needless, member.ID)
			places++
		}
	}

	plan.spares = spares[:min(len(spares), places)]
	return plan
}

// listAttachable returns the healthy instances that were detached from a group, and may be attached again.
func (r *Remover) listAttachable(group topology.Ref) []topology.Instance {
	var attachable []topology.Instance
	for _, instance := range r.in.Instances {
		node := r.in.Kubernetes.Nodes.ByInstance[instance.ID]
		serves := r.cfg.Kubernetes == nil || (node.Ready && node.Draining.IsZero())
		if instance.Detached == group && r.in.MayReattach(instance) && serves {
			attachable = append(attachable, instance)
		}
	}
	return attachable
}

// isStarting reports whether an instance was launched during its group's rollout, and does not count as capacity yet.
func (r *Remover) isStarting(instance topology.Instance) bool {
	// A pause takes no Ready node out, validated or not.
	if r.in.Paused.IsSet() && r.in.Kubernetes.Nodes.ByInstance[instance.ID].Ready {
		return false
	}

	rolloutBegan := r.in.MarksOf(instance.Group).RolledFrom.At
	return r.in.Machines[instance.ID].IsUnvalidated && instance.Launched.After(rolloutBegan)
}

// selectOutgoing returns isOld without the spares, and with the instances that only make room for them.
func (p swapPlan) selectOutgoing(isOld func(topology.Instance) bool) func(topology.Instance) bool {
	return func(instance topology.Instance) bool {
		isSpare := slices.ContainsFunc(p.spares, func(spare topology.Instance) bool { return spare.ID == instance.ID })
		return slices.Contains(p.needless, instance.ID) || (isOld(instance) && !isSpare)
	}
}

// takeSpare returns the ID of the spare that takes the place of a worker, or "". A spare waits for a place in its own zone if
// there will be one, because Auto Scaling rebalances zones without a drain.
func (r *removal) takeSpare(w worker) string {
	i := slices.IndexFunc(r.spares, func(spare topology.Instance) bool { return spare.Zone == w.Zone })
	if i < 0 {
		i = slices.IndexFunc(r.spares, func(spare topology.Instance) bool { return !r.freesPlaceIn(spare.Zone) })
	}
	if i < 0 {
		return ""
	}

	spare := r.spares[i]
	r.spares = slices.Concat(r.spares[:i], r.spares[i+1:])
	return spare.ID
}

func (r *removal) freesPlaceIn(zone string) bool {
	return slices.ContainsFunc(r.workers, func(w worker) bool {
		isMember := !w.Detached && !w.Leaving
		return isMember && w.Old && w.Zone == zone
	})
}

// swapForSpare terminates a drained worker, which lowers the desired capacity, and attaches a spare, which raises it again. In
// this order, an interruption leaves only capacity to add, which [Remover.FinishSwaps] can do in any mode and without a drain.
func (r *removal) swapForSpare(ctx context.Context, group topology.AutoScalingGroup, w worker, spare string) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	swap := topology.Swap{Spare: spare, Min: aws.ToInt32(live.MinSize), Desired: aws.ToInt32(live.DesiredCapacity)}
	if err := r.groups.SetMark(ctx, group.Name, topology.TagSwap, swap.String()); err != nil {
		return fmt.Errorf("record the swap: %w", err)
	}

	ctx = r.WithPermits(ctx, disruption.Finish, time.Now)
	if swap.LowersMin() {
		live.MinSize = new(swap.Min - 1)
		if err := r.aws.resize(ctx, group.Name, groupSizes{minSize: live.MinSize}); err != nil {
			return fmt.Errorf("lower the minimum size: %w", err)
		}
	}

	if err := r.makeRoom(ctx, w); err != nil {
		return fmt.Errorf("make room for %s: %w", spare, err)
	}

	// A read may not show the termination yet.
	live.DesiredCapacity = new(swap.Desired - 1)
	return r.finishSwap(ctx, swap, live)
}

// makeRoom terminates a drained worker without a replacement. It observes the worker again, because the writes that prepare a
// swap can outlast a permit.
func (r *removal) makeRoom(ctx context.Context, drained worker) error {
	workers, err := r.observeAfresh(ctx, r.group)
	if err != nil {
		return err
	}

	w := findWorker(workers, drained.ID)
	if w.Leaving || (w.hasNode && !w.Draining) {
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "instance "+w.ID+" has joined or left meanwhile"))
	}

	ctx = r.WithPermits(ctx, disruption.Finish, func() time.Time { return w.observedAt })
	return r.aws.terminateInGroup(ctx, w.ID, lowerCapacity)
}

// FinishSwaps gives each group with an interrupted swap its sizes back. Call it before repairs and the plan.
func (r *Remover) FinishSwaps(ctx context.Context) error {
	ctx = r.WithPermits(ctx, disruption.Finish, time.Now)

	var errs []error
	for _, group := range topology.Of[topology.AutoScalingGroup](r.in.Have()) {
		swap, found := r.findSwap(group.Ref())
		if !found {
			continue
		}

		live, err := r.groups.Describe(ctx, group)
		if err != nil {
			errs = append(errs, fmt.Errorf("read the sizes of %s: %w", group.Name, err))
			continue
		}
		errs = append(errs, r.finishSwap(ctx, swap, live))
	}
	return errors.Join(errs...)
}

func (r *Remover) findSwap(group topology.Ref) (topology.Swap, bool) {
	return topology.ParseSwap(r.in.Facts.Marks[group].Other[topology.TagSwap])
}

// awaitSwap returns a [*condition.WaitError] if a group was observed in the middle of a swap, when its sizes mislead.
func (r *Remover) awaitSwap(group topology.Ref) error {
	swap, found := r.findSwap(group)
	if !found {
		return nil
	}
	return condition.Wait(condition.Of(condition.LeftToNext, "why", "instance "+swap.Spare+" returns to its group"))
}

// finishSwap does what is left of a swap, whichever of its calls have been made. It removes the record last.
func (r *Remover) finishSwap(ctx context.Context, swap topology.Swap, live asgtypes.AutoScalingGroup) error {
	group := aws.ToString(live.AutoScalingGroupName)

	isAttached, err := r.restoreCapacity(ctx, swap, live)
	if err != nil {
		return fmt.Errorf("restore the desired capacity of %s: %w", group, err)
	}

	if swap.LowersMin() {
		minSize := min(swap.RestoredMin(aws.ToInt32(live.MinSize)), aws.ToInt32(live.MaxSize))
		if err := r.aws.resize(ctx, group, groupSizes{minSize: &minSize}); err != nil {
			return fmt.Errorf("restore the minimum size of %s: %w", group, err)
		}
	}

	if isAttached {
		if err := r.groups.UntagInstance(ctx, swap.Spare, topology.TagDetachedFrom); err != nil {
			return fmt.Errorf("untag %s: %w", swap.Spare, err)
		}
	}
	return r.groups.Unmark(ctx, group, []string{topology.TagSwap})
}

// restoreCapacity gives a group at least the desired capacity that it had before a swap, and reports whether it has the spare.
func (r *Remover) restoreCapacity(ctx context.Context, swap topology.Swap, live asgtypes.AutoScalingGroup) (isAttached bool, _ error) {
	if slices.ContainsFunc(live.Instances, func(i asgtypes.Instance) bool { return aws.ToString(i.InstanceId) == swap.Spare }) {
		return true, nil
	}

	group := aws.ToString(live.AutoScalingGroupName)
	desired := min(swap.Desired, aws.ToInt32(live.MaxSize))

	switch current := aws.ToInt32(live.DesiredCapacity); {
	case current < desired:
		return r.attachOrLaunch(ctx, group, swap.Spare, desired)
	case current == desired: // no instance has made room, or the read does not show that yet
		return false, r.aws.resize(ctx, group, groupSizes{desired: &desired})
	}
	return false, nil
}

// attachOrLaunch raises a group to its desired capacity with the spare or, if AWS refuses that, with a new instance.
func (r *Remover) attachOrLaunch(ctx context.Context, group, spare string, desired int32) (isAttached bool, _ error) {
	refusal := r.aws.attach(ctx, group, spare)
	if refusal == nil {
		return true, nil
	}
	if awscall.Code(refusal) != "ValidationError" && !isDenied(refusal) {
		return false, resource.WaitIfBusy(refusal, resource.GroupBusy)
	}

	r.cfg.Log.Warn("a detached instance cannot return to its group",
		"group", group,
		"instance", spare,
		"reason", awscall.Explain(refusal),
	)
	if err := r.aws.resize(ctx, group, groupSizes{desired: &desired}); err != nil {
		return false, err
	}

	// Otherwise the new instance would make room for the same spare, and so would each one after it.
	err := r.groups.TagInstance(ctx, spare, topology.TagAttachRefused, "true")
	return false, resource.IgnoreNotFound(err, resource.BusyWith("the instance"))
}
