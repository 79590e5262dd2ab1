package node

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// RollBack replaces the given instances of a failed rollout. The group must already launch its previous launch template version again.
// acted is valid even with an error.
func (r *Remover) RollBack(ctx context.Context, group topology.AutoScalingGroup, old []health.Worker) (acted bool, err error) {
	isOld := func(instance topology.Instance) bool {
		return slices.ContainsFunc(old, func(w health.Worker) bool { return w.ID == instance.ID })
	}
	hasOtherTemplate := func(instance topology.Instance) bool {
		return slices.ContainsFunc(old, func(w health.Worker) bool { return w.ID == instance.ID && !w.New })
	}

	swaps := r.planSwaps(group.Ref(), hasOtherTemplate)
	state, workers, err := r.advanceDrains(ctx, group, swaps.selectOutgoing(isOld))
	if err != nil {
		return true, err
	}

	for _, w := range workers {
		if w.Old && w.Blocked && !w.Draining {
			r.keepCordoned.add(w.ID) // the plan does not list it as old, and its drain must stay postponed
		}
	}

	work := removal{
		Remover:  r,
		group:    group,
		state:    state,
		workers:  workers,
		decision: pace.Next(state),
		phase:    disruption.Repair,
		spares:   swaps.spares,
	}
	if slices.ContainsFunc(workers, func(w worker) bool { return w.Old && !w.Detached && w.Ready }) {
		work.phase = disruption.Start // a pause stops the replacement of nodes that work
	}

	work.admitInBatches(ctx, func() error { return nil })
	return work.run(ctx)
}

// ReplaceUnjoined terminates a worker that never joined the cluster. It first checks again that the worker is not ready,
// because the decision is as old as the plan. A node that was briefly ready may have pods, so it is drained. record, which stores
// the termination for later reconciles, is called before anything is changed.
func (r *Remover) ReplaceUnjoined(
	ctx context.Context,
	group topology.AutoScalingGroup,
	instance string,
	record func(context.Context) error,
) error {
	workers, err := r.observeAfresh(ctx, group)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(workers, func(w worker) bool { return w.ID == instance })
	if i < 0 || workers[i].Ready || workers[i].node.Ready {
		return condition.Wait(condition.Of(condition.NoLongerBroken))
	}

	work := removal{
		Remover:     r,
		group:       group,
		workers:     workers,
		phase:       disruption.Start,
		decision:    pace.Batch{Actions: []pace.Action{{Verb: pace.Replace, Instance: instance}}},
		admit:       func(worker, pace.Verb) error { return nil },
		beforeDrain: func(worker) error { return record(ctx) },
	}
	_, err = work.run(ctx)
	if wait, waits := errors.AsType[*condition.WaitError](err); waits && wait.Reason.Is(condition.InstanceReplaced) {
		return nil // the repair itself reports the replacement
	}
	return err
}
