package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// verifyTemplates has Auto Scaling check the launch template version of each rolling group, and keeps the answers for
// [executor.withAnswer]. It reports only the calls that got none. It runs in a later reconcile than the write, because Auto Scaling
// may not know a version at once.
func (e *executor) verifyTemplates(ctx context.Context) (repairs []Repair) {
	e.refusals = map[topology.Ref]string{}

	for _, group := range topology.Of[topology.AutoScalingGroup](e.in.Have()) {
		ref := group.Ref()
		marks := e.in.MarksOf(ref)
		live := actual.Group{Marks: e.in.Facts.Marks[ref], Version: group.Follows}
		if ctx.Err() != nil || !marks.RolledFrom.IsSet() || !e.in.NeedsAcceptance(ref, live) {
			continue
		}

		// The answer would change nothing for a halt that has had its refusal.
		if marks.Halt.Refused != "" && e.in.ContentOf(ref, marks.Halt.Version) == group.Template {
			continue
		}

		if err := e.verifyTemplate(ctx, ref, e.in.LaunchedVersion(ref, live)); err != nil {
			reason := condition.Of(condition.LeftToNext, "why", "Auto Scaling has not accepted the launch template of "+group.Name)
			repairs = append(repairs, newWait(reason).withError(err))
		}
	}
	return repairs
}

// verifyTemplate asks about one group. A lasting refusal is an answer, and not an error.
func (e *executor) verifyTemplate(ctx context.Context, group topology.Ref, version string) error {
	err := e.requestAcceptance(ctx, group, version)
	switch {
	case err == nil:
		e.refusals[group] = ""
	case errors.Is(err, resource.ErrCannotRollBack):
		e.refusals[group] = err.Error()
	case !resource.IsTemplateRefused(err):
		return err
	case e.mayRefusalEnd(group, err):
		wait := resource.NotVisibleYet("a resource that the template needs")
		return condition.Wait(wait.Suffix(" (" + resource.ExplainRefusal(err) + ")"))
	default:
		e.refusals[group] = resource.ExplainRefusal(err)
	}
	return nil
}

// requestAcceptance has Auto Scaling check a version with the launch settings that belong to it, and marks it as accepted.
func (e *executor) requestAcceptance(ctx context.Context, group topology.Ref, version string) (err error) {
	from := e.in.MarksOf(group).RolledFrom

	verify := rollout.VerifyNewTemplate(e.in.Cluster, group)
	if e.in.IsRolledBack(group) {
		if verify, err = e.readSettings(ctx, group, from); err != nil {
			return err
		}
	}

	from.Accepted = version
	markAccepted := action.Mark{Group: group.Name, Key: topology.TagRolledFrom, Value: from}

	ctx = e.withPermits(ctx, disruption.Recovery, disruption.Finish)
	return e.execute(ctx, "rollout", action.Do(verify, markAccepted), &Outcome{Ref: group})
}

// readSettings returns the action that restores the launch settings which a rollout has changed, or [resource.ErrCannotRollBack].
func (e *executor) readSettings(ctx context.Context, group topology.Ref, from groupstatus.RollbackPoint) (action.VerifyTemplate, error) {
	if from.Launch == "" {
		return action.VerifyTemplate{Group: group.Name}, nil
	}

	saved, err := e.resources.ReadLaunchSettings(ctx, group.Name, from.Launch)
	if err != nil {
		return action.VerifyTemplate{}, wrap(err, "read the earlier settings of %s", group.Name)
	}
	return action.VerifyTemplate{Group: group.Name, Settings: saved, Fields: from.RestoredFields()}, nil
}

// withRestoredSettings returns a resource that is to be created. A group that was deleted after its rollback gets the launch settings
// which that has restored. With those of the manifests, all of its nodes would launch with the instance types that have failed.
func (e *executor) withRestoredSettings(ctx context.Context, wanted topology.Resource) (topology.Resource, error) {
	group, isGroup := wanted.(topology.AutoScalingGroup)
	if !isGroup {
		return wanted, nil
	}

	marks := e.in.Statuses[group.Ref()].SavedMarks()
	_, hasEnded := e.in.EndedHalts[group.Ref()]
	if hasEnded || marks.Halt.Count == 0 {
		return wanted, nil
	}

	// A group is better than none, so it does not wait for settings that are lost.
	restored, err := e.readSettings(ctx, group.Ref(), marks.RolledFrom)
	if errors.Is(err, resource.ErrCannotRollBack) {
		return wanted, nil
	}
	if err != nil {
		return nil, err
	}

	if slices.Contains(restored.Fields, "mixed") {
		group.Mixed = restored.Settings.Mixed
	}
	if slices.Contains(restored.Fields, "subnets") {
		group.Subnets = restored.Settings.Subnets
	}
	return group, nil
}

// withAnswer returns the group with what Auto Scaling has said of its launch template in this reconcile.
func (e *executor) withAnswer(group input.Group) input.Group {
	if refusal, hasAnswered := e.refusals[group.Ref]; hasAnswered {
		group.Unaccepted = refusal != ""
		group.Refusal = refusal
	}
	return group
}

// mayRefusalEnd reports whether a new template may be refused only because a resource that it names has not propagated, or because
// the group still has its old instance types.
func (e *executor) mayRefusalEnd(group topology.Ref, refusal error) bool {
	templateAge := e.in.At.Sub(e.in.Statuses[group].BootCanary.WrittenAt)
	if e.in.MarksOf(group).IsHalted || templateAge >= creation.MaxLag {
		return false
	}
	return resource.IsPropagating(refusal) || e.in.Plan.Change(group).Has("mixed")
}

// rollBackTemplate writes the last launch template version that had a validated node as a new one.
func (e *executor) rollBackTemplate(ctx context.Context, group input.Group, out *Outcome) error {
	ctx = e.withPermits(ctx, disruption.Recovery, disruption.Finish)
	halt := group.Marks.Halt
	good := cmp.Or(halt.LastGoodVersion, group.Marks.RolledFrom.Version)

	err := e.restoreLaunch(ctx, group, good, out)
	if errors.Is(err, resource.ErrCannotRollBack) {
		return e.do(ctx, markIrreversible(group), out)
	}
	if err != nil {
		return err
	}

	if !group.Marks.IsHalted {
		return nil
	}
	halt.Count++
	return e.do(ctx, action.Mark{Group: group.Ref.Name, Key: topology.TagHalted, Value: halt}, out)
}

// restoreLaunch makes a group launch what it did with an earlier version.
func (e *executor) restoreLaunch(ctx context.Context, group input.Group, version string, out *Outcome) error {
	// The settings are read first. Without them, the old template may launch nothing at all.
	from := group.Marks.RolledFrom
	restoreSettings, err := e.readSettings(ctx, group.Ref, from)
	if err != nil {
		return err
	}

	// The mark comes before the copy. Otherwise a crash would leave a version that counts as drift.
	var actions []action.Action
	if from.IsSet() {
		from.Copy = e.in.NextVersion(group.Ref)
		actions = append(actions, action.Mark{Group: group.Ref.Name, Key: topology.TagRolledFrom, Value: from})
	}
	actions = append(actions, action.CopyTemplate{Group: group.Ref.Name, Version: version})

	// Auto Scaling may not know the copy yet. The next reconcile repeats this request before it replaces any node.
	if len(restoreSettings.Fields) > 0 {
		actions = append(actions, action.BestEffort{restoreSettings})
	}
	return e.doAll(ctx, actions, out)
}

// copyTemplate carries out [action.CopyTemplate]. The group's tags come first, because nothing would repeat them after the copy.
func (e *executor) copyTemplate(ctx context.Context, group topology.AutoScalingGroup, version string) error {
	versions := e.in.Facts.TemplateVersions[group.LaunchTemplate]
	launched := versions[e.in.Facts.LaunchedVersions[group.Ref()]].Content
	earlier, exists := versions[version]

	retag := diff.SwitchTags(group, launched, earlier.Content)
	if !exists || len(retag.Fields) == 0 {
		return e.resources.CopyTemplate(ctx, group, version, earlier.BootHash)
	}
	if err := e.resources.Update(ctx, retag); err != nil {
		return fmt.Errorf("restore its tags: %w", err)
	}

	err := e.resources.CopyTemplate(ctx, group, version, earlier.BootHash)
	if errors.Is(err, resource.ErrCannotRollBack) {
		return cmp.Or(e.resources.Update(ctx, diff.SwitchTags(group, earlier.Content, launched)), err)
	}
	return err
}

// abandonRollback gives a group its failed template again, because AWS refuses the earlier one. That is what Git has, and it may
// at least launch.
func (e *executor) abandonRollback(ctx context.Context, group input.Group, out *Outcome) error {
	// Later statuses only say that the earlier version cannot be launched: the halt's tag has no room for AWS's reason.
	e.in.Log.Warn("abandoning the rollback", "group", group.Ref.Name, "version", group.Version, "reason", group.Refusal)

	ctx = e.withPermits(ctx, disruption.Recovery, disruption.Finish)
	err := e.do(ctx, action.CopyTemplate{Group: group.Ref.Name, Version: group.Marks.Halt.Version}, out)
	if err != nil && !errors.Is(err, resource.ErrCannotRollBack) {
		return err
	}
	if err := e.do(ctx, markIrreversible(group), out); err != nil {
		return err
	}

	// The mark matters more than its explanation.
	_ = e.recorder.Update(ctx, func(s *rollout.State) { s.Record.RecordRollbackRefusal(group.Ref, group.Refusal) })
	return nil
}

// markIrreversible returns the action which records that the group cannot be rolled back.
func markIrreversible(group input.Group) action.Mark {
	halt := group.Marks.Halt
	if !group.Marks.IsHalted {
		from := group.Marks.RolledFrom
		from.Irreversible = true
		return action.Mark{Group: group.Ref.Name, Key: topology.TagRolledFrom, Value: from}
	}

	halt.Refused = halt.LastGoodVersion
	halt.LastGoodVersion = ""
	halt.Irreversible = true
	return action.Mark{Group: group.Ref.Name, Key: topology.TagHalted, Value: halt}
}
