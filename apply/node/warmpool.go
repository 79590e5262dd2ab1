package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// RenewWarmPool terminates the warm pool instances that the plan replaces. Nothing runs on them, so it terminates all at once.
// It lists the pool first, because AWS may have put one of them into service since the plan was made.
func (r *Remover) RenewWarmPool(ctx context.Context, group topology.AutoScalingGroup) ([]condition.Condition, error) {
	var old []diff.OldInstance
	for _, instance := range r.in.Plan.Change(group.Ref()).Old {
		if instance.IsInWarmPool() {
			old = append(old, instance)
		}
	}
	if len(old) == 0 {
		return nil, nil
	}

	inPool, err := r.groups.WarmInstances(ctx, group)
	if err != nil {
		return nil, fmt.Errorf("list the warm pool: %w", err)
	}

	for _, instance := range old {
		if !slices.Contains(inPool, instance.ID) {
			continue
		}

		// AWS may put the instance into service at any moment. The gate then sees it as a member of the group.
		// Auto Scaling's own call rules out instances of a warm pool, so this uses that of EC2, as kops does.
		err := r.aws.terminateInEC2(r.cfg.Gate.WithPermits(ctx, disruption.Start, group.Ref(), instance.ID), instance.ID)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			return []condition.Condition{wait.Reason}, nil // not an error, so that drains in progress continue
		}
		if err != nil {
			return nil, fmt.Errorf("terminate %s of the warm pool: %w", instance.ID, err)
		}
	}

	ending := condition.Of(condition.InstancesEnding, "instances", fmt.Sprintf("%d outdated instances of the warm pool", len(old)))
	return []condition.Condition{ending}, nil
}
