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

// UpdateGroup writes the planned settings of a group, and then its launch template version and its boot files, which instances
// read from the state store. A lower maxSize or a shorter maxInstanceLifetime would make AWS terminate instances without a drain,
// so these two settings are postponed until the affected instances are gone.
func (s *Scope) UpdateGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	if s.Paused.Code != "" {
		return nil // the remaining changes belong to a commit that may not proceed
	}
	c := s.Plan.Change(group.Ref())
	c.Fields = slices.DeleteFunc(slices.Clone(c.Fields), func(f diff.FieldChange) bool {
		terminatesSurplus := f.Path == "max" && len(c.Surplus()) > 0
		terminatesOld := f.Path == "maxInstanceLifetime" && len(c.Old) > 0
		return terminatesSurplus || terminatesOld
	})
	if slices.ContainsFunc(c.Fields, func(f diff.FieldChange) bool { return f.Effect == diff.InPlace }) {
		if err := s.Resources.Update(ctx, c); err != nil {
			return err
		}
	}
	if c.ChangesTemplateVersion() {
		return s.Resources.BootFiles.Pin(ctx, group)
	}
	return s.Resources.BootFiles.CorrectDrift(ctx, c)
}

// PrepareGroups must run before any other work on groups. It removes the tags of failed (halted) rollouts that a commit or a
// confirmed retry has ended, and restores the boot files that match each group's launch template version. The boot files cannot
// wait for the group's step, which may be far off: no instance of the group could boot until then.
func (s *Scope) PrepareGroups(ctx context.Context) (repairs []controlplane.Repair) {
	for group := range s.EndedHalts {
		if err := s.Resources.Groups.Unmark(ctx, group.Name, []string{topology.TagHalted}); err != nil {
			repairs = append(repairs, controlplane.Repair{Advice: repair.Advice{Verb: repair.ClearMarks, Group: group, Reason: step.ReasonOf(err)}, Err: err})
		}
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](s.Have) {
		if group.HasMatchingBootConfig() || ctx.Err() != nil {
			continue
		}
		if acted, err := s.Resources.BootFiles.Restore(ctx, group); acted || err != nil {
			reason := condition.Of(condition.BootFilesRestored, "group", group.Ref()).WithSubject(group.Ref())
			done := controlplane.Repair{Advice: repair.Advice{Verb: repair.Restore, Group: group.Ref(), Reason: reason}, Acted: acted}
			repairs = append(repairs, done.WithError(err))
		}
	}
	return repairs
}

// ReleaseUnused undoes every suspension, cordon, taint and deregistration that Quorate has made and that this reconcile did
// not need. It is called after the last operation, and returns only failures.
func (s *Scope) ReleaseUnused(ctx context.Context, report step.Report) []controlplane.Repair {
	if ctx.Err() != nil || s.Plan.IsTeardown() && s.AppliesPlan() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.Timeout)
	defer cancel()
	err := s.Nodes.ResumeLaunches(ctx)
	if status := s.ControlPlane.InitialStatus(); status != nil && !status.ReadOnly() {
		blocked := s.isRolloutBlockedByFailure(report)
		if blocked {
			s.ControlPlane.Plan = diff.Plan{}
			err = errors.Join(err, s.ControlPlane.ReturnToServiceExcept(ctx, *status, topology.Ref{}))
		}
		isBusy := func(m topology.Instance) bool {
			if !blocked && s.Nodes.IsOld(m) {
				return true
			}
			return slices.ContainsFunc(report.Repairs, func(r controlplane.Repair) bool { return r.Group == m.Group })
		}
		err = errors.Join(err, s.Nodes.ReleaseNodes(ctx, blocked || report.Halted, isBusy))
	}
	return controlplane.ReportReleaseError(err)
}

// isRolloutBlockedByFailure reports whether a step has failed, and the first step that removes nodes is waiting for an earlier
// step. That can last for days.
func (s *Scope) isRolloutBlockedByFailure(report step.Report) bool {
	first := slices.IndexFunc(report.Outcomes, func(out step.Outcome) bool {
		c := s.Plan.Change(out.Ref)
		return out.Effect == diff.Roll || c.Member != nil || len(c.Old) > 0
	})
	return report.Has(step.Failed) && first >= 0 && !report.Outcomes[first].BlockedBy.IsZero()
}
