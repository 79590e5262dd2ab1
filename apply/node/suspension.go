package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
)

// launchProcess is the Auto Scaling process that a scale-down suspends. Otherwise an autoscaler would replace the removed
// instances.
const launchProcess = "Launch"

// suspendLaunches suspends the group's Launch process. It tags the group first, so that a later reconcile knows to resume the
// process. It does nothing if launches are already suspended, so it never takes over a user's suspension.
func (r *Remover) suspendLaunches(ctx context.Context, live asgtypes.AutoScalingGroup) error {
	if !r.in.Mode.AppliesPlan() || discovery.GroupOf(live).Suspended {
		return nil
	}

	name := aws.ToString(live.AutoScalingGroupName)
	if err := r.groups.SetMark(ctx, name, topology.TagSuspended, launchProcess); err != nil {
		return fmt.Errorf("record that launches are suspended: %w", err)
	}
	return r.groups.Suspend(ctx, name, []string{launchProcess})
}

// KeepLaunchesSuspended suspends the launches of a group whose scale-down advances, also if it terminates nothing now. After a pause
// with unbalanced zones, Auto Scaling would otherwise launch and end one instance after another, and the scale-down wait for each.
func (r *Remover) KeepLaunchesSuspended(ctx context.Context, group topology.AutoScalingGroup) error {
	if !r.keepSuspended.has(group.Name) || r.in.Facts.Marks[group.Ref()].Other[topology.TagSuspended] != "" {
		return nil
	}

	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's processes: %w", err)
	}
	return r.suspendLaunches(ctx, live)
}

// ResumeLaunches resumes launches in the groups that Quorate has suspended, unless this reconcile still needs the suspension.
// It is called after the last step.
func (r *Remover) ResumeLaunches(ctx context.Context) error {
	var errs []error
	for group, marks := range r.in.Facts.Marks {
		if marks.Other[topology.TagSuspended] == "" || r.keepSuspended.has(group.Name) {
			continue
		}
		if err := r.resumeLaunches(ctx, group.Name); err != nil {
			errs = append(errs, fmt.Errorf("resume the launches of %s: %w", group.Name, err))
		}
	}
	return errors.Join(errs...)
}

func (r *Remover) resumeLaunches(ctx context.Context, group string) error {
	found, err := r.groups.Find(ctx, group)
	if err != nil {
		return err
	}
	if len(found) == 0 || isBeingDeleted(found[0]) {
		return nil
	}

	if err := r.groups.Resume(ctx, group, []string{launchProcess}); err != nil {
		return err
	}
	// The tag is removed last, so that a later reconcile tries again if resuming fails.
	return r.groups.Unmark(ctx, group, []string{topology.TagSuspended})
}
