package controlplane

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// issuePermit issues a permit, the short-lived authorization for one AWS call that can terminate the group's instance. It returns
// a [*condition.WaitError] if a pause blocks the call, or unless the quorum gate agrees: all other nodes must be ready, and etcd
// must keep its quorum without this one.
func (r *Run) issuePermit(ctx context.Context, s Status, group topology.Ref, phase disruption.Phase) (*disruption.Permit, error) {
	if verdict := s.CheckRemoval(group); verdict.Answer != quorum.Proceed {
		return nil, condition.Wait(verdict.Reason)
	}
	return r.CheckPause.Issue(ctx, disruption.QuorumGate, phase, s.probedAt)
}

// BeginChange starts an in-place change of a control-plane group's settings. It checks the quorum gate once for the whole
// change, including fields that are written by non-disruptive calls. what names the change for the operator. The error is a
// [*condition.WaitError], or a [*condition.FailureError] if the gate refuses.
func (r *Run) BeginChange(ctx context.Context, group topology.Ref, what string) error {
	s, err := r.Status(ctx)
	if err == nil {
		err = r.FinishReplacements(ctx, s)
	}
	if err == nil && !r.terminatingBroken {
		err = r.ReturnToServiceExcept(ctx, s, group) // another node that is out of service would keep the gate closed
	}
	if err == nil {
		_, err = r.PermitChange(ctx, group, what)
	}
	return err
}

// PermitChange checks the quorum gate for a change of a group that replaces no instance itself, but may make Auto Scaling do so.
// what names the change for the operator, such as "max". It always observes the control plane again. The error is a
// [*condition.WaitError], or a [*condition.FailureError] if the gate refuses.
func (r *Run) PermitChange(ctx context.Context, group topology.Ref, what string) (*disruption.Permit, error) {
	s, err := r.ObserveNow(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkScaledUp(); err != nil {
		return nil, err
	}
	switch verdict := s.CheckRemoval(group); verdict.Answer {
	case quorum.Refuse:
		return nil, condition.Fail(verdict.Reason.Prefix("refused: changing " + what + " can terminate a control-plane instance: "))
	case quorum.Wait:
		reason := condition.Of(condition.ChangeGated, "what", what, "zone", s.findNode(group).Zone, "why", verdict.Reason)
		if s.isRecovering(r.Now()) {
			reason = reason.WithActor(condition.Service)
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

// checkOneGroup returns a [*condition.WaitError] if this run has changed the settings of another group. Auto Scaling applies new
// settings asynchronously, so the gate could not see their effect yet.
func (r *Run) checkOneGroup(group topology.Ref) error {
	if other := r.reconfigured.Load(); other != nil && *other != group {
		return &condition.WaitError{Reason: condition.Of(condition.LeftToNext, "why", "one control-plane zone at a time: "+other.String()+" was just changed"), Idle: true}
	}
	return nil
}

// checkScaledUp returns a [*condition.WaitError] while a control-plane group is scaled to several instances. The gate cannot
// tell which one Auto Scaling would terminate. By default it is the oldest, which has the etcd volumes.
func (s Status) checkScaledUp() error {
	for _, n := range s.Nodes {
		group := s.facts.Groups[n.Group.Name]
		if count := len(group.activeInstances()); count > 1 && group.Desired >= count {
			return &condition.WaitError{Reason: condition.Of(condition.ControlPlaneScaled, "count", count).Prefix(n.Zone + ": "), Idle: true}
		}
	}
	return nil
}

// isRecovering reports whether some node is not ready because it is being replaced, or still has time to become ready after its
// launch.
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
		if found := s.nodeProblems(n); len(found) > 0 {
			problems = append(problems, n.Zone+": "+found[0].String())
		}
	}
	if len(problems) > 0 {
		return &condition.WaitError{Reason: condition.Of(condition.EtcdGrowthGated, "why", strings.Join(problems, "; ")), Idle: true}
	}
	return r.CheckPause.Allow(ctx, disruption.Start)
}

// disruptionPhase classifies the replacement's next action as starting, repairing or finishing a disruption. That determines
// whether a pause blocks it.
func (p *replacement) disruptionPhase() disruption.Phase {
	switch {
	case p.facts.Leaving:
		return disruption.Finish
	case p.broken != nil, p.Paused.Code != "" && p.facts.Unhealthy: // the rollout takes the place of a repair here
		return disruption.Repair
	}
	return disruption.Start
}

// permitMove issues the permit for one AWS call of the replacement's current action, from the status that the action was chosen
// on.
func (p *replacement) permitMove(ctx context.Context) (*disruption.Permit, error) {
	return p.issuePermit(ctx, p.status, p.group.Ref(), p.disruptionPhase())
}

// permitWithFreshStatus issues a permit like permitMove, but observes again if the status is more than a few seconds old. It is
// for actions that make many calls, such as updating the group's settings.
func (p *replacement) permitWithFreshStatus(ctx context.Context) (permit *disruption.Permit, err error) {
	s := p.status
	if s.isStale() {
		if s, err = p.ObserveNow(ctx); err != nil {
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
	return p.issuePermit(ctx, s, p.group.Ref(), p.disruptionPhase())
}

// confirmGate returns an error unless the quorum gate allows the node's removal. It is for a step that needs no permit.
func (p *replacement) confirmGate(ctx context.Context) error {
	_, err := p.permitWithFreshStatus(ctx)
	return err
}

// PermitStaleTermination issues a permit for a call that can only terminate an instance whose etcd members were already replaced,
// and so are stale. instance is empty for a call on its group.
//
// The full gate does not apply, because the new node is not ready yet. etcd must still have a majority without the instance:
// until etcd-manager has removed a stale member, quorum may come to depend on it again.
func (r *Run) PermitStaleTermination(ctx context.Context, instance string) (*disruption.Permit, error) {
	observedAt := time.Now()
	if instance != "" {
		s, err := r.Status(ctx)
		if err != nil {
			return nil, err
		}
		if why := s.checkQuorumWithout(instance); why.Code != "" {
			return nil, condition.Wait(why)
		}
		observedAt = s.probedAt
	}
	return r.CheckPause.Issue(ctx, disruption.QuorumGate, disruption.Finish, observedAt)
}
