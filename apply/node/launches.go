package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/internal/condition"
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

// relaunchDelay is the time from a failed launch that an autoscaler has canceled to the next attempt.
const relaunchDelay = 3 * time.Minute

// RetryCanceledLaunches gives each group the desired capacity back that an autoscaler has lowered after a failed launch. Auto Scaling
// would otherwise never try again, and the rollout would wait forever.
func (r *Remover) RetryCanceledLaunches(ctx context.Context) error {
	var errs []error
	for _, group := range topology.Of[topology.AutoScalingGroup](r.in.Have()) {
		ref := group.Ref()
		isDue := r.in.At.Sub(r.in.Groups[ref].LastLaunch().FailedAt) >= relaunchDelay
		needsRetry := r.in.HasCanceledLaunch(ref) && isDue
		if !needsRetry || r.in.Admit(admission.Grow, ref).IsSet() {
			continue
		}

		if err := r.raiseCapacity(ctx, group, r.in.Limits.Groups[ref].Capacity); err != nil {
			errs = append(errs, fmt.Errorf("restore the desired capacity of %s: %w", group.Name, err))
		}
	}
	return errors.Join(errs...)
}

// raiseCapacity reads the group again, so that it does not lower a capacity that an autoscaler has raised since the observation.
func (r *Remover) raiseCapacity(ctx context.Context, group topology.AutoScalingGroup, capacity int) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("read the group's sizes: %w", err)
	}

	desired := min(int32(capacity), aws.ToInt32(live.MaxSize))
	if aws.ToInt32(live.DesiredCapacity) >= desired {
		return nil
	}

	r.cfg.Log.Info("restoring the desired capacity after a failed launch", "group", group.Name, "capacity", desired)
	return r.resize(ctx, group, groupSizes{desired: &desired})
}

// CheckImage returns a condition if the AMI in a version of the group's launch template no longer exists. A failed call returns
// none, so that this extra check never keeps Quorate from replacing a failed instance.
func CheckImage(
	ctx context.Context,
	reader actual.Reader,
	ids topology.Bindings,
	group topology.AutoScalingGroup,
	version string,
) condition.Condition {
	ami, err := reader.ImageOf(ctx, ids[group.LaunchTemplate], version)
	if err != nil {
		return condition.Condition{}
	}
	if ami == "" || !reader.IsImageGone(ctx, ami) {
		return condition.Condition{}
	}
	return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", group.Tags[topology.TagGroup]).WithSubject(group.Ref())
}

// RequireLaunchable returns a [*condition.WaitError] if the image that the group launches now has been deregistered. That may
// have happened since the plan was made.
func RequireLaunchable(ctx context.Context, reader actual.Reader, ids topology.Bindings, group topology.AutoScalingGroup) error {
	live, err := reader.Group(ctx, group.Name)
	if err != nil {
		return fmt.Errorf("check that a replacement can launch: %w", err)
	}
	return condition.WaitIdle(CheckImage(ctx, reader, ids, group, live.Version))
}
