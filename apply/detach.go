package apply

import (
	"context"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// detachWorkers carries out an update that takes a group of workers out of a load balancer. While the worker gate refuses that, it
// writes the other fields. A rollout of the group goes on meanwhile, because the groups that take over may come after it.
func (e *executor) detachWorkers(ctx context.Context, update action.Update, out *Outcome) error {
	change := update.Change
	wait, err := e.workerGate.AdmitDetachment(ctx, change.Ref)
	if err != nil {
		return err
	}
	if !wait.IsSet() {
		return e.doWrite(ctx, update, out)
	}

	if rest := withoutDetachments(change); len(rest.Fields) > 0 {
		if err := e.doWrite(ctx, action.Update{Change: rest}, out); err != nil {
			return err
		}
	}
	if e.in.Plan.Change(change.Ref).Effect == diff.Roll {
		return nil
	}
	return condition.Wait(wait)
}

// withoutDetachments returns a change that keeps the group's load balancers, and still adds the new ones.
func withoutDetachments(change diff.Change) diff.Change {
	want, _ := change.Want.(topology.AutoScalingGroup)
	have, _ := change.Have.(topology.AutoScalingGroup)

	attached := disruption.AttachBalancers(have, want)
	want.TargetGroups, want.ClassicLoadBalancers = attached.TargetGroups, attached.ClassicLoadBalancers
	return change.Partial(want)
}
