package apply

import (
	"context"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// giveBackIdle ends the successors that a halt, a pause or a closed window has left without work.
func (e *executor) giveBackIdle(ctx context.Context, isHalted bool) (repairs []Repair) {
	ctx, cancel := detach(ctx)
	defer cancel()

	removals := ask(e.recorder, func(s *rollout.State) []action.RemoveWorkers { return s.GiveBackIdle(e.in.Cluster, isHalted) })
	for _, remove := range removals {
		ref := remove.Group.Ref()
		reason := condition.Of(condition.SurgeGivenBack, "group", ref, "instances", printable.Count(len(remove.Instances), "idle instance"))

		var out Outcome
		err := e.removeWorkers(ctx, remove, &out)
		if condition.IsWait(err) && !out.Acted {
			continue // the gate needs these nodes, which is no news beside the reason for the stop
		}
		if condition.IsWait(err) {
			err = nil
		}

		remediation := action.Remediation{Verb: action.VerbGiveBack, Workers: remove.Instances, Reason: reason}.For(ref)
		repairs = append(repairs, Repair{Remediation: remediation, Acted: out.Acted}.withError(err))
	}
	return repairs
}
