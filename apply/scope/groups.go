package scope

import (
	"context"
	"errors"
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

// ReleaseUnused gives back whatever Quorate has suspended, cordoned, tainted or deregistered, and this reconcile has not used.
// It is called after the last operation, and reports only failures.
func (s *Scope) ReleaseUnused(ctx context.Context, report step.Report) []controlplane.Repair {
	if ctx.Err() != nil || s.Plan.EndsCluster() && s.Proceeds() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.Timeout)
	defer cancel()
	err := s.Nodes.ResumeLaunches(ctx)
	if seen := s.ControlPlane.Seen(); seen != nil && !seen.ReadOnly() {
		stranded := s.isBehindFailure(report)
		if stranded {
			s.ControlPlane.Plan = diff.Plan{}
			err = errors.Join(err, s.ControlPlane.ReleaseAllBut(ctx, *seen, topology.Ref{}))
		}
		err = errors.Join(err, s.Nodes.ReleaseNodes(ctx, stranded || report.Halted, func(m topology.Instance) bool {
			return !stranded && s.Nodes.IsOld(m) || slices.ContainsFunc(report.Repairs, func(r controlplane.Repair) bool { return r.Group == m.Group })
		}))
	}
	return controlplane.NotReleased(err)
}

// isBehindFailure reports that the first step which removes nodes waits behind one that failed. That may last for days.
func (s *Scope) isBehindFailure(report step.Report) bool {
	first := slices.IndexFunc(report.Outcomes, func(out step.Outcome) bool {
		c := s.Plan.Change(out.Ref)
		return out.Effect == diff.Roll || c.Member != nil || len(c.Old) > 0
	})
	return report.Has(step.Failed) && first >= 0 && !report.Outcomes[first].Behind.IsZero()
}
