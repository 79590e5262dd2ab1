package controlplane

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A Judgement is what is to be done about one group that is there and stays, within the rules of this run.
type Judgement struct {
	Group  topology.AutoScalingGroup
	Facts  repair.Group
	Advice repair.Advice
	// Err is why it could not be judged; the advice is to wait then.
	Err error

	// ends is set if the group's node is to be ended, and open if the gate lets that happen now.
	ends, open bool
}

// NotJudged is the judgement of a group of which not enough is known.
func NotJudged(group topology.AutoScalingGroup, err error) Judgement {
	reason := condition.Of(condition.GroupNotJudged, "group", group.Ref()).On(group.Ref())
	return Judgement{Group: group, Err: err, Advice: repair.Advice{Verb: repair.Wait, Group: group.Ref(), Reason: reason}}
}

// A Repair is something that is wrong with a group, and what this run did about it.
type Repair struct {
	repair.Advice
	// Acted reports that something was changed.
	Acted bool
	// Err is set if AWS refused.
	Err error
}

// With adds what AWS answered to the reason.
func (done Repair) With(err error) Repair {
	wait, waits := errors.AsType[*condition.WaitError](err)
	switch {
	case err == nil:
	case waits && done.Reason.Code == "":
		done.Reason = wait.Reason
	case waits && needsOperator(wait.Reason):
		done.Reason = wait.Reason.On(done.Group).Prefix(done.Reason.String() + "; ")
	case waits:
		done.Reason = done.Reason.Suffix("; " + wait.Reason.String())
	case awsapi.Postponed(err):
		done.Reason = done.Reason.Suffix("; " + awsapi.Explain(err))
	default:
		done.Err = err
		done.Reason = done.Reason.Suffix("; AWS refuses: " + awsapi.Explain(err))
	}
	return done
}

// needsOperator reports that apply/node has handed a removal to an operator.
func needsOperator(c condition.Condition) bool {
	return c.Code == condition.DrainOverdue || c.Code == condition.RemovalHalted || c.Code == condition.DrainNeedsKubernetes
}

// Repair checks the control plane, and does the next thing about each node that is broken. It costs no call more than a
// check does while nothing is wrong.
func (r *Run) Repair(ctx context.Context) ([]Repair, error) {
	seen, err := r.first(ctx)
	if err != nil {
		return nil, err
	}
	if r.seen = &seen; seen.ReadOnly() && r.SuspendValidation != nil {
		r.SuspendValidation(ctx)
	}
	repairs := r.Follow(ctx, r.Judge(ctx, seen), r.Do)
	return append(repairs, NotReleased(r.ReleaseAllBut(ctx, seen, topology.Ref{}))...), nil
}

// NotReleased reports the error, if any, of returning a node to service.
func NotReleased(err error) []Repair {
	if err == nil {
		return nil
	}
	return []Repair{Repair{Advice: repair.Advice{Verb: repair.Wait, Reason: condition.Of(condition.NodeNotGivenBack)}}.With(err)}
}

// Judge judges each node when it is asked for, so that what was done about the one before counts.
func (r *Run) Judge(ctx context.Context, s Status) iter.Seq[Judgement] {
	return func(yield func(Judgement) bool) {
		for _, n := range s.Nodes {
			_, exists := s.facts.Groups[n.Group.Name]
			_, stays := r.Want.Get(n.Group)
			if exists && stays && !yield(r.judge(ctx, s, n)) {
				return
			}
		}
	}
}

// judge lets an instance end only when the gate does, and only one in a run: what was seen of the others is true no longer
// then.
func (r *Run) judge(ctx context.Context, s Status, n Node) Judgement {
	facts, err := r.diagnose(ctx, s, n)
	if err != nil {
		return NotJudged(n.wanted, err)
	}
	j := r.RequireImage(ctx, Judgement{Group: n.wanted, Facts: facts.Group, Advice: facts.Judge()})
	if j.Advice.Verb != repair.End {
		return j
	}
	r.broken = append(r.broken, n.Group)
	verdict := s.MayGo(n.Group)
	j.ends = !r.ended
	j.open = verdict.Answer == quorum.Proceed
	switch {
	case !j.open:
		due := j.Advice.Reason
		j.Advice.Verb, j.Advice.Reason = repair.Wait, verdict.Reason.On(n.Group).Begun(due.Since).Suffix(" (a repair waits for that: "+due.String()+")")
	case r.ended:
		j.Advice.Verb, j.Advice.Reason = repair.Wait, j.Advice.Reason.Suffix(", when the control-plane node that was just terminated has recovered")
	}
	return j
}

// RequireImage turns a repair or a rollback into a wait if the group could not launch the replacement.
func (r *Run) RequireImage(ctx context.Context, j Judgement) Judgement {
	version := map[repair.Verb]string{repair.End: j.Facts.Pinned, repair.Return: j.Facts.Pinned, repair.StepBack: j.Facts.Marks.Halt.Good}[j.Advice.Verb]
	if version == "" || r.CheckImage == nil {
		return j
	}
	if why := r.CheckImage(ctx, j.Group, version); why.Code != "" {
		j.Advice.Verb, j.Advice.Reason = repair.Wait, why.Suffix(" (a repair waits for that: "+j.Advice.Reason.String()+")")
	}
	return j
}

// RequireLaunchable returns a [*condition.WaitError] if the image that the group launches now is deregistered. It is called
// before a rollout terminates an instance, because the plan may rest on cached responses.
func (r *Run) RequireLaunchable(ctx context.Context, group topology.AutoScalingGroup) error {
	if r.CheckImage == nil {
		return nil
	}
	live, err := r.Writer.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	if why := r.CheckImage(ctx, group, live.Pinned); why.Code != "" {
		return &condition.WaitError{Reason: why, Idle: true}
	}
	return nil
}

// Follow does the next thing about each group that needs it, and reports what an operator needs to know.
func (r *Run) Follow(ctx context.Context, judged iter.Seq[Judgement], do func(context.Context, Judgement) Repair) []Repair {
	var repairs []Repair
	for j := range judged {
		r.holdFor(j)
		switch {
		case j.Err != nil:
			repairs = append(repairs, Repair{Advice: j.Advice}.With(j.Err))
		case j.ends || !j.Advice.Nothing():
			repairs = append(repairs, do(ctx, j))
		}
	}
	repairs = slices.DeleteFunc(repairs, func(r Repair) bool { return r.Verb == repair.Forget && r.Err == nil })
	if slices.ContainsFunc(repairs, func(done Repair) bool { return done.Acted }) {
		r.Changed()
	}
	return repairs
}

// Do does what was advised about a group, of workers too: one AWS call that changes something, and rarely two. What it does
// about instances is only about control-plane nodes.
func (r *Run) Do(ctx context.Context, j Judgement) Repair {
	if j.ends {
		return r.endBroken(ctx, j)
	}
	done := Repair{Advice: j.Advice, Acted: j.Advice.Verb != repair.Wait}
	var err error
	switch j.Advice.Verb {
	case repair.Notice:
		err = r.Writer.Mark(ctx, j.Group.Name, topology.TagUnhealthy, repair.Mark{At: j.Facts.Now, Instance: j.Advice.Instance, Doubt: j.Advice.Doubt})
	case repair.Forget:
		err = r.Writer.Unmark(ctx, j.Group.Name, j.Facts.Marks.Old)
	case repair.Detach, repair.ForceDetach:
		err = r.Writer.Detach(r.withRecoveryPermits(ctx, disruption.Repair), j.Advice, j.Facts.Now)
	case repair.Halt:
		err = r.halt(ctx, j)
	case repair.StepBack:
		err = r.Writer.StepBack(r.withRecoveryPermits(ctx, disruption.Finish), j.Group.Name, j.Facts.Marks.Halt.Good)
	case repair.Wait, repair.Restore, repair.End, repair.Return: // boot files are restored before anything is judged
	}
	return done.With(err)
}

// withRecoveryPermits is for calls that take nothing from a running instance; see [disruption.Recovery].
func (r *Run) withRecoveryPermits(ctx context.Context, phase disruption.Phase) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return r.CheckPause.Issue(ctx, disruption.Recovery, phase, time.Now())
	})
}

// MarkEnded stands before the end of a broken instance: the mark is how the next reconcile knows the successor.
func (r *Run) MarkEnded(ctx context.Context, facts repair.Group, instance string) error {
	if facts.Marks.Halt.Set() || facts.Marks.Ended.Instance == instance {
		return nil
	}
	return r.Writer.Mark(ctx, facts.Ref.Name, topology.TagEnded, facts.EndMark(instance))
}
