package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A replacement takes the node of one group further towards its wanted template. What is next is decided by
// [rollout.Replacement.Next]; here the facts for it are gathered, and its moves are made.
type replacement struct {
	*Run
	group topology.AutoScalingGroup
	// broken is what is known of the group if its instance is ended for being broken, and nil for a roll.
	broken *repair.Group
	// remove is set if the members of the node are replaced, and is called in place of terminating the instance.
	remove func(context.Context, Removal) error

	status  Status
	mine    Node
	backups Backups
	facts   rollout.Replacement
	// blocked is what holds pods on the instance.
	blocked kube.Progress
	result  Result
}

// A Result is how far a replacement came.
type Result struct {
	// Verdict is the gate's last answer; nil if it was not asked.
	Verdict *quorum.Verdict
	// Acted reports that something was changed.
	Acted bool
}

// Replace replaces a node by one of the wanted template, or waits for what keeps it from that.
func (r *Run) Replace(ctx context.Context, s Status, group topology.AutoScalingGroup) (Result, error) {
	if err := r.checkOneGroup(group.Ref()); err != nil {
		return Result{}, err
	}
	if err := r.ReleaseAllBut(ctx, s, group.Ref()); err != nil {
		return Result{}, err
	}
	p := &replacement{Run: r, group: group}
	old, _ := r.old(group.Ref())
	err := p.gather(ctx, s, old.ID, old.Zone)
	if err == nil {
		err = p.haltedOrPaused()
		switch {
		case err == nil:
			err = p.goOn(ctx)
		case p.facts.Leaving && !slices.Contains(r.broken, group.Ref()): // a repair goes on, and may take several reconciles
			err = errors.Join(r.release(ctx, p.mine), err)
		}
	}
	return p.result, err
}

// endBroken ends a broken node by the same moves: what can still be done for its data and its clients is done, and the gate
// is asked again right before the end. Nothing rolls meanwhile, and no second one is ended.
func (r *Run) endBroken(ctx context.Context, j Judgement) Repair {
	done := Repair{Advice: j.Advice}
	if j.open {
		r.ended = true
		r.hold(j.Advice.Reason.Prefix(j.Group.Ref().String() + ": "))
	}
	p := &replacement{Run: r, group: j.Group, broken: &j.Facts}
	p.facts.Settled = true // its group makes the successor from what it makes instances from now
	err := p.gather(ctx, *r.seen, j.Advice.Instance, r.seen.node(j.Group.Ref()).Zone)
	if err == nil {
		err = p.goOn(ctx)
	}
	done.Acted = p.result.Acted
	if _, waits := errors.AsType[*condition.WaitError](err); waits && (!j.open || p.facts.Ended) {
		return done // all is said already
	}
	return done.With(err)
}

// goOn makes move after move until there is something to wait for. Each of them may be the last of this process. What
// takes something away is done right after a check, or not before the next one.
func (p *replacement) goOn(ctx context.Context) error {
	for {
		move := p.facts.Next()
		switch {
		case move.Verb == "":
			return p.wait(move.Wait)
		case (move.Verb == rollout.Deregister || move.Verb == rollout.Terminate) && p.status.old():
			if err := p.checkAgain(ctx); err != nil {
				return err
			}
		default:
			if err := p.make(disruption.WithPermits(ctx, p.permitMove), move.Verb); err != nil {
				return err
			}
		}
	}
}

// gather finds out all that a decision about an instance needs. Without one only the group's settings are written.
func (p *replacement) gather(ctx context.Context, s Status, instance, zone string) error {
	p.facts.ID = instance
	p.facts.Zone = zone
	p.judge(s)
	if instance == "" {
		return nil
	}
	if p.mine.Instance != instance {
		return &condition.WaitError{Reason: condition.Of(condition.InstanceLeft, "instance", instance).Prefix(p.progress()), Idle: true}
	}
	var err error
	if p.backups, err = p.Writer.Backups(ctx, p.status.etcds()); err != nil {
		return err
	}
	p.facts.Backups = p.status.backups(p.backups, p.mine, p.Now())
	return nil
}

// judge reads a status: what the gate says, and how the instance is.
func (p *replacement) judge(s Status) {
	if p.remove != nil {
		s = s.assumeDown(p.group.Ref())
		p.facts.ID = s.node(p.group.Ref()).Instance
		defer p.judgeRemoval()
	}
	p.status, p.mine = s, s.node(p.group.Ref())
	verdict := s.MayGo(p.group.Ref())
	p.result.Verdict = &verdict
	p.facts.Open = verdict.Answer == quorum.Proceed
	p.facts.Closed = verdict.Reason
	if p.broken != nil && p.mine.recovered(p.broken.Marks.Halt.Set()) && !p.broken.FailedValidation() {
		p.facts.Open = false
		p.facts.Closed = condition.Of(condition.NoLongerBroken)
	}
	p.facts.OtherBroken = s.otherBroken(p.group.Ref())
	p.facts.Unhealthy = len(p.mine.Faults) > 0
	p.facts.Repair = p.broken != nil
	p.facts.Downtime = s.alone(p.mine)
	p.facts.Leads, p.facts.Transfer = len(p.mine.Leads()) > 0, p.transferState(p.mine)
	p.facts.Balancers = p.mine.Balancers
	if p.mine.Instance == "" {
		return
	}
	p.facts.Leaving = p.facts.ID != "" && !p.mine.Leaving.IsZero()
	switch working := p.facts.Open && p.facts.ID != "" && !p.facts.Unhealthy && !p.facts.Repair; {
	case working && s.ReadOnly():
		p.facts.Closed = p.mayReplaceReadOnly(s)
		p.facts.Open = p.facts.Closed.Code == ""
	case working && !p.facts.Leaving:
		p.facts.Closed = p.Validator.MayReplace(p.group.Ref(), p.facts.ID, true)
		p.facts.Open = p.facts.Closed.Code == ""
	}
	p.facts.Node = rollout.Node{
		Asked: p.Nodes != nil, Error: s.silent, Ready: p.mine.joined.Ready,
		Drained: p.facts.Node.Drained, Left: p.facts.Node.Left,
	}
}

// recovered reports that an instance that was to end for being broken is no longer known to be.
func (n Node) recovered(halted bool) bool {
	if halted {
		return !repair.Failing(n.witnesses)
	}
	return !repair.Condemned(n.witnesses)
}

// checkAgain takes the status anew, and the gate's answer with it.
func (p *replacement) checkAgain(ctx context.Context) error {
	fresh, err := p.Check(ctx)
	if err != nil {
		return err
	}
	p.judge(fresh)
	if !p.facts.Down && (p.mine.Instance == "" || p.mine.Instance != p.facts.ID) {
		return condition.Wait(condition.Of(condition.InstanceLeft, "instance", p.facts.ID))
	}
	return nil
}

// wait tells what a replacement waits for, with how far the control plane is.
func (p *replacement) wait(reason condition.Condition) error {
	if reason.Code == "" {
		return nil
	}
	if p.facts.LeaderStuck() {
		return condition.Fail(reason)
	}
	if v := p.result.Verdict; p.broken == nil && v.Answer == quorum.Refuse && !p.facts.Open && reason.Same(v.Reason) {
		return condition.Fail(reason.Prefix("refused: "))
	}
	if !p.facts.Open {
		reason = p.status.waitsFor(reason, p.group.Ref(), p.Now())
	} else if p.mine.Instance != "" {
		reason.Since = p.mine.Leaving
	}
	if b := p.blocked.Blocked; len(b) > 0 && b[0].Owner != "" {
		reason.Who = condition.Actor(b[0].Owner)
	}
	return condition.Wait(reason.Prefix(p.progress()))
}

// progress counts the nodes that are as wanted and ready.
func (p *replacement) progress() string {
	if p.broken != nil || p.remove != nil {
		return ""
	}
	done := 0
	for _, n := range p.status.Nodes {
		if _, old := p.old(n.Group); !old && n.Ready() {
			done++
		}
	}
	return fmt.Sprintf("control plane %d/%d: ", done, len(p.status.Nodes))
}
