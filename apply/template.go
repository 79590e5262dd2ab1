package apply

import (
	"cmp"
	"context"
	"errors"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// verifyTemplate has Auto Scaling check the launch template version of a rolling group, and adds the answer to g. It reports only
// a call that got no answer. It runs in a later reconcile than the write, because Auto Scaling may not know a version at once.
func (e *executor) verifyTemplate(ctx context.Context, g *input.Group) []Repair {
	if !g.Unaccepted || g.Err != nil || g.Deleting {
		return nil
	}

	if halt := g.Marks.Halt; halt.Refused != "" && g.LaunchesFailedTemplate() {
		return nil // the answer would change nothing
	}

	accepted := g.Marks.RolledFrom
	accepted.Accepted = e.in.LaunchedVersion(g.Ref, e.in.Groups[g.Ref].Group)
	verify := action.Do(
		action.VerifyTemplate{Group: g.Ref.Name},
		action.Mark{Group: g.Ref.Name, Key: topology.TagRolledFrom, Value: accepted},
	)

	err := e.execute(e.withPermits(ctx, disruption.Recovery, disruption.Finish), "rollout", verify, &Outcome{Ref: g.Ref})
	switch {
	case err == nil:
		g.Unaccepted = false
		return nil
	case !resource.IsTemplateRefused(err):
	case e.mayRefusalEnd(*g, err):
		err = condition.Wait(condition.Of(condition.NotShownYet, "what", "all that it needs ("+awsapi.Explain(err)+")"))
	default:
		g.Refusal = awsapi.Explain(err)
		return nil
	}

	reason := condition.Of(condition.LeftToNext, "why", "Auto Scaling has not accepted the launch template of "+g.Ref.Name)
	return []Repair{newWait(reason).withError(err)}
}

// mayRefusalEnd reports whether a new template may be refused only because a resource that it names has not propagated, or because
// the group still has its old instance types.
func (e *executor) mayRefusalEnd(g input.Group, refusal error) bool {
	if g.Marks.Halt.IsSet() || g.Now.Sub(g.Limits.WrittenAt) >= creation.MaxLag {
		return false
	}
	return resource.IsPropagating(refusal) || e.in.Plan.Change(g.Ref).Has("mixed")
}

// rollBackTemplate writes the last launch template version that had a validated node as a new one.
func (e *executor) rollBackTemplate(ctx context.Context, g input.Group, out *Outcome) error {
	ctx = e.withPermits(ctx, disruption.Recovery, disruption.Finish)
	halt := g.Marks.Halt
	good := cmp.Or(halt.LastGoodVersion, g.Marks.RolledFrom.Version)

	err := e.do(ctx, action.CopyTemplate{Group: g.Ref.Name, Version: good}, out)
	if errors.Is(err, resource.ErrNoWayBack) {
		return e.do(ctx, markNoWayBack(g), out)
	}
	if err != nil {
		return err
	}

	if !halt.IsSet() {
		return nil
	}
	halt.Count++
	return e.do(ctx, action.Mark{Group: g.Ref.Name, Key: topology.TagHalted, Value: halt}, out)
}

// abandonRollback gives a group its failed template again, because AWS refuses the earlier one. That is what Git has, and it may
// at least launch.
func (e *executor) abandonRollback(ctx context.Context, g input.Group, out *Outcome) error {
	ctx = e.withPermits(ctx, disruption.Recovery, disruption.Finish)

	err := e.do(ctx, action.CopyTemplate{Group: g.Ref.Name, Version: g.Marks.Halt.Version}, out)
	if err != nil && !errors.Is(err, resource.ErrNoWayBack) {
		return err
	}
	return e.do(ctx, markNoWayBack(g), out)
}

func markNoWayBack(g input.Group) action.Mark {
	halt := g.Marks.Halt
	if !halt.IsSet() {
		from := g.Marks.RolledFrom
		from.Irreversible = true
		return action.Mark{Group: g.Ref.Name, Key: topology.TagRolledFrom, Value: from}
	}

	halt.Refused = halt.LastGoodVersion
	halt.LastGoodVersion = ""
	halt.Irreversible = true
	return action.Mark{Group: g.Ref.Name, Key: topology.TagHalted, Value: halt}
}
