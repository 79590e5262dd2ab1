package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// roll takes a group further towards its wanted template: it pins the group, does what
// is next for its instances, and leaves the rest to later reconciles.
func (r *run) roll(ctx context.Context, s order.Step, out *Outcome) error {
	group, ok := s.Change.Want.(topology.AutoScalingGroup)
	if !ok {
		return fmt.Errorf("%s cannot roll", s.Change.Ref)
	}
	status, err := r.control.Status(ctx)
	if err != nil {
		return err
	}
	if err := r.control.FinishReplacements(ctx, status); err != nil {
		return err
	}
	if group.Role == topology.ControlPlane {
		if err := r.awaitVolumeGrowth(ctx, s.Change); err != nil {
			return err
		}
		result, err := r.control.Replace(ctx, status, group)
		out.Verdict, out.Acted = result.Verdict, result.Acted
		if _, waits := errors.AsType[*condition.WaitError](err); waits && !result.Acted {
			return cmp.Or(r.checkVersionChange(), err)
		}
		return err
	}
	if err := r.control.ReleaseAllBut(ctx, status, topology.Ref{}); err != nil {
		return err
	}
	if err := status.WorkersWait(r.now()); err != nil {
		return err
	}
	if paused := r.applier.checkPause.Allow(ctx, disruption.Start); paused != nil && r.control.MayRoll() == nil {
		return cmp.Or(r.rollWorkers(ctx, group, out), paused) // only nodes that are half drained go on
	}
	if unhealthy := r.mayPin(s.Change); unhealthy != nil && r.control.MayRoll() == nil {
		return cmp.Or(r.rollWorkers(ctx, group, out), unhealthy) // likewise
	}
	if err := r.control.Begin(ctx, group); err != nil {
		return err
	}
	if r.in.Paused.Code != "" { // the group's settings wait; instances that are half drained do not
		return cmp.Or(r.rollWorkers(ctx, group, out), r.control.Pausing())
	}
	out.Acted = true
	if err := r.Settle(ctx, group); err != nil {
		return err
	}
	return r.rollWorkers(ctx, group, out)
}

// mayPin keeps a group on its template until one of its instances may be replaced. What is wrong before that is not the
// template's fault, and must not roll it back.
func (r *run) mayPin(c diff.Change) (wait error) {
	if !c.MovesPin() || repair.Read(r.in.Marks[c.Ref]).From.Set() || len(surplusOf(c)) > 0 {
		return nil
	}
	for _, m := range c.Old {
		if wait = waitIdle(r.validator.MayReplace(c.Ref, m.ID, false)); wait == nil {
			break
		}
	}
	return wait
}

// workersMayGo is an error while a roll is halted or the control plane has not recovered. The order is not enough: a plan has no
// step for the last control-plane node once its old instance is gone, and its successor may yet fail and step back.
func (r *run) workersMayGo(ctx context.Context) error {
	if err := r.control.MayRoll(); err != nil {
		return err
	}
	status, err := r.control.Check(ctx)
	if err != nil {
		return err
	}
	return status.WorkersWait(r.now())
}

// Settle writes what is no matter of instances, then the pin with what instances boot from. What would make AWS end
// instances at once, whatever runs on them, waits until those are gone: a lower maxSize, and a shorter life.
func (r *run) Settle(ctx context.Context, group topology.AutoScalingGroup) error {
	if r.in.Paused.Code != "" {
		return nil // what is left to write came with a commit that may not proceed
	}
	c := r.in.Plan.Change(group.Ref())
	c.Fields = slices.DeleteFunc(slices.Clone(c.Fields), func(f diff.FieldChange) bool {
		return f.Path == "max" && len(surplusOf(c)) > 0 || f.Path == "maxInstanceLifetime" && len(c.Old) > 0
	})
	inPlace := slices.ContainsFunc(c.Fields, func(f diff.FieldChange) bool { return f.Effect == diff.InPlace })
	if inPlace {
		if err := r.learn(r.applier.rows[c.Ref.Kind].update(ctx, c, r.known())); err != nil {
			return err
		}
	}
	if c.MovesPin() {
		return r.move(ctx, group)
	}
	return r.correct(ctx, c)
}
