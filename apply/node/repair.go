package node

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// ReplaceUnjoined terminates a worker that never joined. It checks that again, because the judgement is as old as the plan.
// A node that was ready for a moment may have pods, so it is drained. record is called before anything is changed.
func (r *Remover) ReplaceUnjoined(ctx context.Context, group topology.AutoScalingGroup, instance string, record func(context.Context) error) error {
	_, workers, err := r.observeWorkers(ctx, group, r.IsOld, nil)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(workers, func(w worker) bool { return w.ID == instance })
	if i < 0 || workers[i].Ready || workers[i].node.Ready {
		return condition.Wait(condition.Of(condition.NoLongerBroken))
	}
	if !workers[i].Draining {
		if err := r.cfg.CheckPause.Allow(ctx, disruption.Start); err != nil {
			return err
		}
	}
	if err := record(ctx); err != nil {
		return err
	}
	reason, err := r.act(ctx, group, workers[i], pace.Replace)
	if err == nil && reason.Code == condition.InstanceDraining {
		return condition.Wait(reason)
	}
	return err
}

// RollBack takes the instances of a group back to the version that it is pinned to again.
func (r *Remover) RollBack(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	back, ok := topology.Find[topology.AutoScalingGroup](r.cfg.Have, group.Ref())
	if !ok {
		return true, nil
	}
	all, workers, err := r.advanceDrains(ctx, group, func(m topology.Instance) bool {
		return m.Template != back.Template || m.Detached == group.Ref()
	})
	if err != nil {
		return true, err
	}
	phase := disruption.Repair
	if slices.ContainsFunc(workers, func(w worker) bool { return w.Old && !w.Detached && w.Ready }) {
		phase = disruption.Start // a pause stops the replacement of nodes that work
	}
	return r.runActions(ctx, group, workers, pace.Next(all), r.unlessPaused(phase))
}
