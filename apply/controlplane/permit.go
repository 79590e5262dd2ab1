package controlplane

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// issuePermit is the only place where the quorum gate issues a permit. It is for a call that can cost the group its instance.
func (r *Run) issuePermit(ctx context.Context, s Status, group topology.Ref, phase disruption.Phase) (*disruption.Permit, error) {
	if verdict := s.MayGo(group); verdict.Answer != quorum.Proceed {
		return nil, condition.Wait(verdict.Reason)
	}
	return r.CheckPause.Issue(ctx, disruption.QuorumGate, phase, s.known)
}

// BeginChange is the turn of a group whose settings change in place. It asks the gate once for the whole change, which
// also covers a field that is written by a harmless call. Arguments and errors are those of [Run.PermitChange].
func (r *Run) BeginChange(ctx context.Context, group topology.Ref, what string) error {
	s, err := r.Status(ctx)
	if err == nil {
		err = r.FinishReplacements(ctx, s)
	}
	if err == nil && !r.ended {
		err = r.ReleaseAllBut(ctx, s, group) // a node whose turn comes later would keep the gate closed
	}
	if err == nil {
		_, err = r.PermitChange(ctx, group, what)
	}
	return err
}

// PermitChange asks the gate about a change of a group that replaces no instance itself, but may make Auto Scaling do so.
// what names the change for the operator, such as "max". It observes the control plane anew. The error is a
// [*condition.WaitError], or a [*condition.FailureError] if the gate refuses.
func (r *Run) PermitChange(ctx context.Context, group topology.Ref, what string) (*disruption.Permit, error) {
	s, err := r.Check(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkScaledUp(); err != nil {
		return nil, err
	}
	switch verdict := s.MayGo(group); verdict.Answer {
	case quorum.Refuse:
		return nil, condition.Fail(verdict.Reason.Prefix("refused: changing " + what + " can terminate a control-plane instance: "))
	case quorum.Wait:
		reason := condition.Of(condition.ChangeGated, "what", what, "zone", s.node(group).Zone, "why", verdict.Reason)
		if s.isRecovering(r.Now()) {
			reason = reason.By(condition.Service)
		}
		return nil, &condition.WaitError{Reason: reason, Idle: true}
	case quorum.Proceed:
	}
	permit, err := r.issuePermit(ctx, s, group, disruption.Start)
	if err != nil {
		return nil, err
	}
	r.reconfigured.CompareAndSwap(nil, &group)
	return permit, r.checkOneGroup(group)
}

// checkOneGroup waits if this run has changed the settings of another group. Auto Scaling acts on new settings in its own
// time, so the gate could not see the result yet.
func (r *Run) checkOneGroup(group topology.Ref) error {
	if other := r.reconfigured.Load(); other != nil && *other != group {
		return &condition.WaitError{Reason: condition.Of(condition.LeftToNext, "why", "one control-plane zone at a time: "+other.String()+" was just changed"), Idle: true}
	}
	return nil
}

// checkScaledUp waits while a group has been scaled to several instances. The gate cannot tell which one Auto Scaling would
// terminate, and by default it is the oldest, which has the etcd volumes.
func (s Status) checkScaledUp() error {
	for _, n := range s.Nodes {
		group := s.facts.Groups[n.Group.Name]
		if count := len(group.counted()); count > 1 && group.Desired >= count {
			return &condition.WaitError{Reason: condition.Of(condition.ControlPlaneScaled, "count", count).Prefix(n.Zone + ": "), Idle: true}
		}
	}
	return nil
}

// isRecovering reports whether a node is not ready yet, and still has time to become so.
func (s Status) isRecovering(now time.Time) bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool {
		return !n.Ready() && (!n.Leaving.IsZero() || now.Sub(n.Launched) < s.rolling[n.Group].RecoveryLimit())
	})
}

// CheckGrowth returns a [*condition.WaitError] unless all existing control-plane nodes are healthy. A new member raises
// the majority before it can vote, so adding one to a degraded cluster can cost its quorum.
func (r *Run) CheckGrowth(ctx context.Context) error {
	s, err := r.Observe(ctx, r.Have)
	if err != nil {
		return err
	}
	var problems []string
	for _, n := range s.Nodes {
		if lacks := s.lacks(n); len(lacks) > 0 {
			problems = append(problems, n.Zone+": "+lacks[0].String())
		}
	}
	if len(problems) > 0 {
		return &condition.WaitError{Reason: condition.Of(condition.EtcdGrowthGated, "why", strings.Join(problems, "; ")), Idle: true}
	}
	return r.CheckPause.Allow(ctx, disruption.Start)
}

// phase says how a pause affects the next move.
func (p *replacement) phase() disruption.Phase {
	switch {
	case p.facts.Leaving:
		return disruption.Finish
	case p.broken != nil, p.Paused.Code != "" && p.facts.Unhealthy: // repairs leave a node to a roll that has begun
		return disruption.Repair
	}
	return disruption.Start
}

// permitMove issues the permit for one call of a move, from the status that the move was decided on.
func (p *replacement) permitMove(ctx context.Context) (*disruption.Permit, error) {
	return p.issuePermit(ctx, p.status, p.group.Ref(), p.phase())
}

// permitSettle is permitMove for the settings of the group, which take many calls: it observes again when necessary.
func (p *replacement) permitSettle(ctx context.Context) (permit *disruption.Permit, err error) {
	s := p.status
	if s.old() {
		if s, err = p.Check(ctx); err != nil {
			return nil, err
		}
	}
	if p.remove != nil {
		s = s.assumeDown(p.group.Ref())
		p.status = s // observing a dead zone is slow, and more calls follow
	}
	if err := s.checkScaledUp(); err != nil {
		return nil, err
	}
	return p.issuePermit(ctx, s, p.group.Ref(), p.phase())
}

// confirmGate asks the gate about a step that needs no permit.
func (p *replacement) confirmGate(ctx context.Context) error {
	_, err := p.permitSettle(ctx)
	return err
}

// PermitStale is for a call that can only cost an instance whose members were replaced; instance is empty for a call on its
// group. The rest of the gate does not apply, because the new node is not ready yet. But until etcd-manager has removed a
// stale member, quorum may come to depend on it again.
func (r *Run) PermitStale(ctx context.Context, instance string) (*disruption.Permit, error) {
	observedAt := time.Now()
	if instance != "" {
		s, err := r.Status(ctx)
		if err != nil {
			return nil, err
		}
		if why := s.standsWithout(instance); why.Code != "" {
			return nil, condition.Wait(why)
		}
		observedAt = s.known
	}
	return r.CheckPause.Issue(ctx, disruption.QuorumGate, disruption.Finish, observedAt)
}
