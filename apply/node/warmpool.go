package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// renewWarmPool terminates the instances of a group's warm pool that the plan replaces. Nothing runs on them, so all go at
// once. It lists the pool first, because AWS may have taken one into service.
func (r *Remover) renewWarmPool(ctx context.Context, group topology.AutoScalingGroup) ([]condition.Condition, error) {
	old := slices.DeleteFunc(slices.Clone(r.cfg.Plan.Change(group.Ref()).Old), func(m diff.OldInstance) bool { return !m.Warm() })
	if len(old) == 0 {
		return nil, nil
	}
	waiting, err := r.groups.WarmInstances(ctx, group)
	if err != nil {
		return nil, err
	}
	observedAt := time.Now() // for all of them: the last one may be in service by its turn
	ctx = r.WithPermits(ctx, disruption.Start, func() time.Time { return observedAt })
	for _, m := range old {
		if !slices.Contains(waiting, m.ID) {
			continue
		}
		err := r.aws.terminateInGroup(ctx, m.ID, false)
		if wait, waits := errors.AsType[*condition.WaitError](err); waits {
			return []condition.Condition{wait.Reason}, nil // nodes that are half drained go on
		}
		if err != nil {
			return nil, fmt.Errorf("terminate %s of the warm pool: %w", m.ID, err)
		}
	}
	return []condition.Condition{condition.Of(condition.WarmPoolRenewed, "count", len(old))}, nil
}
