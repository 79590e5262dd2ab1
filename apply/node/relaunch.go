package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/internal/topology"
)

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
