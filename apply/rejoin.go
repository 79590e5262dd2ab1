package apply

import (
	"context"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// rejoinGroups carries out [rollout.Rejoin] for [Input.OnlyRejoins]. It reports only the groups that it has written, or failed to write.
func (e *executor) rejoinGroups(ctx context.Context) (report Report) {
	r := e.newRunner()
	for _, ref := range e.in.OnlyRejoins {
		step := e.in.StepOf(ref)

		var err error
		out := r.RunOne(ctx, ref, step.Change.Effect, func(ctx context.Context, out *Outcome) error {
			err = e.rejoinGroup(ctx, step, out)
			return err
		})

		repair := Repair{Remediation: action.Remediation{Group: ref, Verb: action.VerbWait, Reason: out.Reason}, Acted: out.Acted}
		if out.State == Failed {
			repair.Err = err
		}
		if repair.Acted || repair.Err != nil {
			report.Repairs = append(report.Repairs, repair)
		}
	}
	return report
}

func (e *executor) rejoinGroup(ctx context.Context, step order.Step, out *Outcome) (err error) {
	defer condition.Recover(&err)

	in := rollout.Input{Cluster: e.in.Cluster, PauseCheck: e.readPause(ctx)}
	if ref := step.Change.Ref; ref.Kind == topology.KindAutoScalingGroup {
		if in.Live, err = e.reader.Group(ctx, ref.Name); err != nil {
			return err
		}
	}

	ctx = e.withTurnPermits(ctx, step.Change, rollout.ScopeTemplate)
	return e.execute(ctx, "rollout", rollout.Rejoin(in, step), out)
}
