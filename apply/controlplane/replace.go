package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A replacement replaces the node of one group. It gathers the facts from which [rollout.Replacement.Next] chooses the next move
// (an action such as a snapshot, a drain or the termination), and executes that move.
type replacement struct {
	*Run
	group topology.AutoScalingGroup
	// broken is set if the instance is terminated because it is broken. It is nil in a rollout.
	broken *repair.Group
	// remove is set if the node's etcd members get new volumes. It is called instead of terminating the instance.
	remove func(context.Context, Removal) error

	status  Status
	node    Node
	backups Backups
	facts   rollout.Replacement
	// drainProgress is the result of the last drain step, including the pods that could not be evicted.
	drainProgress kube.Progress
	result        Result
}

// A Result says how far a replacement got.
type Result struct {
	// Verdict is the last answer of the quorum gate, the check that the node may be removed without risk to etcd quorum; nil if
	// the gate was not checked.
	Verdict *quorum.Verdict
	// Acted reports that something was changed.
	Acted bool
}

// Replace advances the replacement of a group's node with one from the desired launch template, as far as is safe now. It
// returns a [*condition.WaitError] if a later reconcile has to continue.
func (r *Run) Replace(ctx context.Context, s Status, group topology.AutoScalingGroup) (Result, error) {
	if err := r.checkOneGroup(group.Ref()); err != nil {
		return Result{}, err
	}
	if err := r.ReturnToServiceExcept(ctx, s, group.Ref()); err != nil {
		return Result{}, err
	}
	p := &replacement{Run: r, group: group}
	old, _ := r.outdatedInstance(group.Ref())
	err := p.gatherFacts(ctx, s, old.ID, old.Zone)
	if err == nil {
		err = p.checkHaltAndPause()
		switch {
		case err == nil:
			err = p.runMoves(ctx)
		case p.facts.Leaving && !slices.Contains(r.brokenGroups, group.Ref()): // a broken node stays out: its repair continues
			err = errors.Join(r.returnToService(ctx, p.node), err)
		}
	}
	return p.result, err
}

// terminateBrokenNode terminates a broken node with the same moves as a rollout. It takes snapshots, deregisters and drains
// where that is still possible, and checks the gate again just before the termination. If the gate allows the termination, this
// run starts no rollout and terminates no second node.
func (r *Run) terminateBrokenNode(ctx context.Context, j RepairDecision) Repair {
	done := Repair{Advice: j.Advice}
	if j.gateOpen {
		r.terminatingBroken = true
		r.blockRollouts(j.Advice.Reason.Prefix(j.Group.Ref().String() + ": "))
	}
	p := &replacement{Run: r, group: j.Group, broken: &j.Facts}
	p.facts.GroupUpdated = true // a repair keeps the group's current launch template
	err := p.gatherFacts(ctx, *r.seen, j.Advice.Instance, r.seen.findNode(j.Group.Ref()).Zone)
	if err == nil {
		err = p.runMoves(ctx)
	}
	done.Acted = p.result.Acted
	if _, waits := errors.AsType[*condition.WaitError](err); waits && (!j.gateOpen || p.facts.Terminated) {
		return done // the advice already explains the wait
	}
	return done.WithError(err)
}

// runMoves executes moves until the replacement is done or has to wait. The process may die after any move. If the status is more
// than a few seconds old, it is refreshed before a deregistration or a termination.
func (p *replacement) runMoves(ctx context.Context) error {
	for {
		move := p.facts.Next()
		switch {
		case move.Verb == "":
			return p.waitError(move.Wait)
		case (move.Verb == rollout.Deregister || move.Verb == rollout.Terminate) && p.status.isStale():
			if err := p.checkAgain(ctx); err != nil {
				return err
			}
		default:
			if err := p.executeMove(disruption.WithPermits(ctx, p.permitMove), move.Verb); err != nil {
				return err
			}
		}
	}
}

// gatherFacts fills p.facts for the given instance. If instance is empty, only the group's settings are to be updated.
func (p *replacement) gatherFacts(ctx context.Context, s Status, instance, zone string) error {
	p.facts.ID = instance
	p.facts.Zone = zone
	p.updateFacts(s)
	if instance == "" {
		return nil
	}
	if p.node.Instance != instance {
		return &condition.WaitError{Reason: condition.Of(condition.InstanceLeft, "instance", instance).Prefix(p.progressPrefix()), Idle: true}
	}
	var err error
	if p.backups, err = p.Writer.Backups(ctx, p.status.etcdNamesByVolumeID()); err != nil {
		return err
	}
	p.facts.Backups = p.status.backupStates(p.backups, p.node, p.Now())
	return nil
}

// updateFacts updates p.facts from a status: the gate's verdict, and the health of the instance.
func (p *replacement) updateFacts(s Status) {
	if p.remove != nil {
		s = s.assumeDown(p.group.Ref())
		p.facts.ID = s.findNode(p.group.Ref()).Instance
		defer p.adjustFactsForRemoval()
	}
	p.status = s
	p.node = s.findNode(p.group.Ref())
	verdict := s.CheckRemoval(p.group.Ref())
	p.result.Verdict = &verdict
	p.facts.GateOpen = verdict.Answer == quorum.Proceed
	p.facts.GateReason = verdict.Reason
	if p.broken != nil && p.node.isNoLongerBroken(p.broken.Marks.Halt.IsSet()) && !p.broken.FailedValidation() {
		p.facts.GateOpen = false
		p.facts.GateReason = condition.Of(condition.NoLongerBroken)
	}
	p.facts.OtherNodeFault = s.describeOtherFault(p.group.Ref())
	p.facts.Unhealthy = len(p.node.Faults) > 0
	p.facts.Repair = p.broken != nil
	p.facts.Downtime = s.isOnlyNode(p.node)
	p.facts.HostsLeader = len(p.node.LedEtcdClusters()) > 0
	p.facts.Transfer = p.transferState(p.node)
	p.facts.Balancers = p.node.Balancers
	if p.node.Instance == "" {
		return
	}
	p.facts.Leaving = p.facts.ID != "" && !p.node.Leaving.IsZero()
	working := !p.facts.Unhealthy && !p.facts.Repair
	removesWorkingNode := p.facts.GateOpen && p.facts.ID != "" && working
	switch {
	case removesWorkingNode && s.ReadOnly():
		p.facts.GateReason = p.mayReplaceReadOnly(s)
		p.facts.GateOpen = p.facts.GateReason.Code == ""
	case removesWorkingNode && !p.facts.Leaving:
		p.facts.GateReason = p.Validator.MayReplace(p.group.Ref(), p.facts.ID, true)
		p.facts.GateOpen = p.facts.GateReason.Code == ""
	}
	p.facts.Node = rollout.Node{
		HasAccess: p.Nodes != nil, Error: s.kubeError, Ready: p.node.kubeNode.Ready,
		Drained: p.facts.Node.Drained, RemainingPods: p.facts.Node.RemainingPods,
	}
}

// isNoLongerBroken reports whether the health checks no longer justify terminating the instance. After a halted rollout two
// failing checks justify it. Otherwise there must also be no check that succeeds.
func (n Node) isNoLongerBroken(halted bool) bool {
	if halted {
		return !repair.HasTwoFailedChecks(n.healthChecks)
	}
	return !repair.IsConfirmedBroken(n.healthChecks)
}

// checkAgain observes the control plane again and updates the facts. It returns a [*condition.WaitError] if the group's instance
// is no longer the one being replaced.
func (p *replacement) checkAgain(ctx context.Context) error {
	fresh, err := p.ObserveNow(ctx)
	if err != nil {
		return err
	}
	p.updateFacts(fresh)
	if !p.facts.Down && (p.node.Instance == "" || p.node.Instance != p.facts.ID) {
		return condition.Wait(condition.Of(condition.InstanceLeft, "instance", p.facts.ID))
	}
	return nil
}

// waitError turns the reason for waiting into the error of the step, and adds timing and progress. It returns nil for the zero
// reason, and a [*condition.FailureError] if waiting cannot help.
func (p *replacement) waitError(reason condition.Condition) error {
	if reason.Code == "" {
		return nil
	}
	if p.facts.LeaderStuck() {
		return condition.Fail(reason)
	}
	if p.broken == nil && p.isRefusedByGate(reason) {
		return condition.Fail(reason.Prefix("refused: "))
	}
	if !p.facts.GateOpen {
		reason = p.status.addOtherNodeTiming(reason, p.group.Ref(), p.Now())
	} else if p.node.Instance != "" {
		reason.Since = p.node.Leaving
	}
	if b := p.drainProgress.Blocked; len(b) > 0 && b[0].Owner != "" {
		reason.Who = condition.Actor(b[0].Owner)
	}
	return condition.Wait(reason.Prefix(p.progressPrefix()))
}

// isRefusedByGate reports whether reason is a refusal of the quorum gate, which time alone does not resolve.
func (p *replacement) isRefusedByGate(reason condition.Condition) bool {
	verdict := p.result.Verdict
	return verdict.Answer == quorum.Refuse && !p.facts.GateOpen && reason.HasSameCodeAndSubject(verdict.Reason)
}

// progressPrefix returns a prefix such as "control plane 1/3: ", which counts the nodes that are up to date and ready. It is
// empty outside a rollout.
func (p *replacement) progressPrefix() string {
	if p.broken != nil || p.remove != nil {
		return ""
	}
	done := 0
	for _, n := range p.status.Nodes {
		if _, outdated := p.outdatedInstance(n.Group); !outdated && n.Ready() {
			done++
		}
	}
	return fmt.Sprintf("control plane %d/%d: ", done, len(p.status.Nodes))
}
