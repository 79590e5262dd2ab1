package apply

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// mayGrow reads the pause afresh. Growing is no disruption, so an unreadable state store does not stop it.
func (e *executor) mayGrow(ctx context.Context, group topology.Ref) bool {
	check := e.cfg.CheckPause
	if e.in.CheckGrowthPause != nil {
		check = e.in.CheckGrowthPause
	}
	return !e.in.Admit(admission.Grow, group).IsSet() && !disruption.IsPaused(check.Allow(ctx, disruption.Start))
}

// growWorkers makes the changes that add capacity while the manifests may not proceed.
func (e *executor) growWorkers(ctx context.Context) (outcomes []Outcome) {
	if len(e.in.Growth) == 0 || e.in.Restarts || !e.mayGrow(ctx, e.in.Growth[0].Ref) {
		return nil
	}

	r := e.newRunner()
	isUnfinished := func(out Outcome) bool { return out.State != Done }
	for _, change := range e.in.Growth {
		// Hooks and the autoscaler's addon rely on the groups, and the channel on the addon.
		if change.Ref.Kind != topology.KindAutoScalingGroup && slices.ContainsFunc(outcomes, isUnfinished) {
			continue
		}

		var act action.Action = action.Update{Change: change}
		if change.Effect == diff.Create {
			act = action.Create{Resource: change.Want}
		}

		out := r.RunOne(ctx, change.Ref, change.Effect, func(ctx context.Context, out *Outcome) error {
			// A worker that launched now would never join, and would count as capacity until the commit may proceed.
			if change.Has("min") && e.in.LetsJoinAgain(e.in.Proposed.Plan.Change(change.Ref)) {
				return condition.Wait(condition.Of(condition.GroupsShutOut, "groups", rollout.DescribeShutOut(e.in.Cluster, change.Ref)))
			}

			ctx = e.withTurnPermits(ctx, change, rollout.ScopeNone)
			return e.execute(ctx, "rollout", action.Do(act), out)
		})
		r.Progress(out)
		outcomes = append(outcomes, out)
	}
	return outcomes
}

// mergeOutcomes returns one outcome for each resource. Of a resource that has grown and has a step, only a part is done. It modifies
// steps.
func mergeOutcomes(steps, grown []Outcome) []Outcome {
	for _, out := range grown {
		i := slices.IndexFunc(steps, func(step Outcome) bool { return step.Ref == out.Ref })
		switch {
		case i < 0:
			steps = append(steps, out)
		case out.State == Failed:
			steps[i] = out
		case out.Acted:
			steps[i].Acted = true
			steps[i].BlockedBy = topology.Ref{}
			steps[i].Requests = slices.Concat(out.Requests, steps[i].Requests)
			steps[i].RequestCount += out.RequestCount
		}
	}
	return steps
}
