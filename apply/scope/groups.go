package scope

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// UpdateGroup writes the planned settings of a group, and then its template and boot files. A lower maxSize or a shorter
// maxInstanceLifetime would make AWS terminate instances undrained, so they wait until those are gone.
func (s *Scope) UpdateGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	if s.Paused.Code != "" {
		return nil // what is left to write came with a commit that may not proceed
	}
	c := s.Plan.Change(group.Ref())
	c.Fields = slices.DeleteFunc(slices.Clone(c.Fields), func(f diff.FieldChange) bool {
		return f.Path == "max" && len(c.Surplus()) > 0 || f.Path == "maxInstanceLifetime" && len(c.Old) > 0
	})
	if slices.ContainsFunc(c.Fields, func(f diff.FieldChange) bool { return f.Effect == diff.InPlace }) {
		if err := s.Resources.Update(ctx, c); err != nil {
			return err
		}
	}
	if c.MovesPin() {
		return s.Resources.BootFiles.Pin(ctx, group)
	}
	return s.Resources.BootFiles.Correct(ctx, c)
}

// PrepareGroups comes before anything else is done about groups. It removes the marks of halts that have ended, and gives
// each group the boot files of its template version: its turn may be far away, and until then no instance could boot.
func (s *Scope) PrepareGroups(ctx context.Context) (repairs []controlplane.Repair) {
	for group := range s.EndedHalts {
		if err := s.Resources.Groups.Unmark(ctx, group.Name, []string{topology.TagHalted}); err != nil {
			repairs = append(repairs, controlplane.Repair{Advice: repair.Advice{Verb: repair.Forget, Group: group, Reason: step.ReasonOf(err)}, Err: err})
		}
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](s.Have) {
		if group.Boots() || ctx.Err() != nil {
			continue
		}
		if acted, err := s.Resources.BootFiles.Restore(ctx, group); acted || err != nil {
			reason := condition.Of(condition.BootFilesRestored, "group", group.Ref()).On(group.Ref())
			done := controlplane.Repair{Advice: repair.Advice{Verb: repair.Restore, Group: group.Ref(), Reason: reason}, Acted: acted}
			repairs = append(repairs, done.With(err))
		}
	}
	return repairs
}

// ReleaseNodes returns the nodes to service that stay, and reports failures. goes says which are still to be removed.
func (s *Scope) ReleaseNodes(ctx context.Context, goes func(topology.Instance) bool, repairs []controlplane.Repair) (failed []controlplane.Repair) {
	released, errs := s.Nodes.Release(ctx, s.ControlPlane.Halted(), goes, func(m topology.Instance) bool {
		return slices.ContainsFunc(repairs, func(done controlplane.Repair) bool { return s.mayDrain(done, m) })
	})
	if released {
		s.ControlPlane.Changed()
	}
	for _, err := range errs {
		failed = append(failed, controlplane.NotReleased(err)...)
	}
	return failed
}

// mayDrain reports whether a repair may be why the instance is being drained. A rollback does not touch the instances of the
// template that it returns to.
func (s *Scope) mayDrain(done controlplane.Repair, m topology.Instance) bool {
	group, _ := topology.Find[topology.AutoScalingGroup](s.Have, m.Group)
	stays := s.ControlPlane.Halted() && m.Role != topology.ControlPlane && done.Verb != repair.StepBack && m.Template == group.Template
	return done.Group == cmp.Or(m.Detached, m.Group) && !stays
}
