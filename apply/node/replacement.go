package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A replacement replaces the node of one group. It gathers the facts from which [Replacement.Next] chooses the next move
// (an action such as a snapshot, a drain or the termination), and executes that move.
type replacement struct {
	ControlPlane
	group topology.AutoScalingGroup
	// broken is set if the instance is terminated because it is broken. It is nil in a rollout.
	broken *input.Group
	// update changes the group in a rollout, and record precedes the termination in a repair.
	update, record action.Decision
	// remove is set if the node's etcd members get new volumes. It is called instead of terminating the instance.
	remove func(context.Context, Removal) error

	status  health.ControlPlane
	node    health.Node
	backups actual.Snapshots
	facts   Replacement
	// drainProgress is the result of the last drain step, including the pods that could not be evicted.
	drainProgress kube.Progress
	result        Result
}

// run replaces the given instance. In a rollout it may be empty, and only the group's settings are updated.
func (p *replacement) run(ctx context.Context, status health.ControlPlane, instance string, hold condition.Condition) error {
	p.facts.ID = instance
	p.facts.Stalled = p.Input.Limits.Stalled
	p.facts.Zone = status.Node(p.group.Ref()).Zone
	p.updateFacts(status)

	switch {
	case instance != "" && p.node.Instance != instance:
		return condition.WaitIdle(condition.Of(condition.InstanceLeft, "instance", instance).Prefix(p.progressPrefix()))
	case hold.IsSet() && p.facts.Leaving && !slices.Contains(p.Broken, p.group.Ref()): // a broken node stays out for its repair
		return errors.Join(p.returnToService(ctx, p.node), condition.WaitIdle(hold))
	case hold.IsSet():
		return condition.WaitIdle(hold)
	}

	all, err := p.Reader.Snapshots(ctx)
	if err != nil {
		return err
	}
	p.backups = all.Routine(status.EtcdByVolumeID())
	p.facts.Backups = status.BackupsFor(p.backups, p.node)

	return p.runMoves(ctx)
}

// runMoves executes moves until the replacement is done or has to wait. The process may die after any move. If the status is more
// than a few seconds old, it is refreshed before a deregistration or a termination.
func (p *replacement) runMoves(ctx context.Context) error {
	for {
		move := p.facts.Next()
		p.Log.Debug("decision",
			"operation", "remove control-plane node",
			"subject", p.group.Ref(),
			"actions", move.Verb,
			"reason", condition.First(move.Wait, p.facts.GateReason).String(),
		)

		switch {
		case move.Verb == "":
			return p.waitError(move.Wait)
		case (move.Verb == Deregister || move.Verb == Terminate) && p.status.IsStale():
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

// updateFacts updates p.facts from a status: the gate's verdict, and the health of the instance.
func (p *replacement) updateFacts(status health.ControlPlane) {
	if p.remove != nil {
		p.facts.ID = status.Node(p.group.Ref()).Instance
		// This is deferred because it overrides facts that are set below.
		defer p.adjustFactsForRemoval()
	}

	p.status = status
	p.node = status.Node(p.group.Ref())

	verdict := quorum.CheckRemoval(status, p.group.Ref())
	p.result.Verdict = &verdict
	p.facts.GateOpen = verdict.Answer == quorum.Proceed
	p.facts.GateReason = verdict.Reason
	if p.broken != nil && isNoLongerBroken(p.node, p.broken.Marks.Halt.IsSet()) && !p.broken.FailedValidation() {
		p.facts.GateOpen = false
		p.facts.GateReason = condition.Of(condition.NoLongerBroken)
	}

	p.facts.OtherNodeFault = status.DescribeOtherFault(p.group.Ref())
	p.facts.Unhealthy = p.isUnhealthy()
	p.facts.Repair = p.broken != nil
	p.facts.Downtime = status.IsOnlyNode(p.node)
	p.facts.HostsLeader = len(p.node.LedEtcdClusters()) > 0
	p.facts.LeaderCutOff = p.node.HostsUnreachableLeader() && p.node.IsNotReadyInKubernetes()
	p.facts.Transfer = p.transferState(p.node)
	p.facts.Balancers = p.node.Balancers

	if p.node.Instance == "" {
		return
	}
	p.facts.Leaving = p.facts.ID != "" && !p.node.Leaving.IsZero()

	working := !p.facts.Unhealthy && !p.facts.Repair
	if p.facts.GateOpen && p.facts.ID != "" && working {
		if wait := p.admitWorkingNode(); wait.IsSet() {
			p.facts.GateOpen = false
			p.facts.GateReason = wait
		}
	}

	p.facts.Node = Node{
		HasAccess:     status.KubeNodes.HasAccess,
		Error:         status.KubeError,
		Ready:         p.node.KubeNode.Ready,
		Drained:       p.facts.Node.Drained,
		RemainingPods: p.facts.Node.RemainingPods,
	}
}

// isUnhealthy reports whether the node may go without waiting for the health of the rollout. A silent member is enough only if
// the manifests give it up. Otherwise one lost probe would take a working node past a halt.
func (p *replacement) isUnhealthy() bool {
	if p.remove != nil {
		return p.node.FirstSymptom().IsSet()
	}
	return len(p.node.Faults) > 0
}

// admitWorkingNode returns what a node without a fault waits for although the gate is open, or zero.
func (p *replacement) admitWorkingNode() condition.Condition {
	switch {
	case p.node.HostsUnreachableLeader() && !p.facts.LeaderCutOff:
		// The other members follow it, so only Quorate's route fails. Each attempt to transfer leadership would be wasted.
		return condition.Of(condition.EtcdLeaderUnreachable, "instance", p.facts.ID, "zone", p.facts.Zone)
	case p.status.ReadOnly():
		return p.MayReplaceReadOnly(p.status)
	case !p.facts.Leaving:
		return p.Recorder.mayReplace(p.group.Ref(), p.facts.ID, true)
	}
	return condition.Condition{}
}

// adjustFactsForRemoval adapts p.facts to a node whose etcd members get new volumes. An unhealthy node is removed as in a repair,
// and one on which no member works needs no drain or leadership transfer.
func (p *replacement) adjustFactsForRemoval() {
	works := slices.ContainsFunc(p.node.Members, func(m health.Member) bool { return m.Health == topology.MemberHealthy || m.IsLeader })
	p.facts.Down = !works
	p.facts.Repair = p.facts.Unhealthy
	if p.facts.Down {
		p.facts.Transfer.Failure = condition.Condition{}
	}

	// While the CORRUPT alarm is raised etcd rejects writes, so no pod can be evicted.
	if slices.ContainsFunc(p.status.Etcd, func(c etcdclient.Report) bool { return len(c.Corrupt) > 0 }) {
		p.facts.Node.Ready = false
	}
}

// isNoLongerBroken reports whether the health checks no longer justify terminating the instance. After a halted rollout two
// failing checks justify it. Otherwise there must also be no check that succeeds.
func isNoLongerBroken(n health.Node, halted bool) bool {
	if halted {
		return !health.HasTwoFailedChecks(n.Checks)
	}
	return !health.IsConfirmedBroken(n.Checks)
}

// checkAgain observes the control plane again and updates the facts. It returns a [*condition.WaitError] if the group's instance
// is no longer the one being replaced.
func (p *replacement) checkAgain(ctx context.Context) error {
	fresh, err := p.Gate.Observe(ctx)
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
	if !reason.IsSet() {
		return nil
	}
	if p.facts.LeaderStuck() {
		return condition.Fail(reason)
	}
	if p.broken == nil && p.isRefusedByGate(reason) {
		return condition.Fail(reason.Prefix("refused: "))
	}

	if !p.facts.GateOpen {
		other, _ := p.status.FindUnreadyNode(p.group.Ref())
		reason = p.status.AddTiming(reason, other)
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
		isHeld := len(p.Input.Plan.Held[n.Group]) > 0
		if _, outdated := p.Input.OutdatedInstance(n.Group); !outdated && !isHeld && n.Ready() {
			done++
		}
	}
	return fmt.Sprintf("control plane %d/%d: ", done, len(p.status.Nodes))
}

// disruptionPhase classifies the replacement's next action as starting, repairing or finishing a disruption. That determines
// whether a pause blocks it.
func (p *replacement) disruptionPhase() disruption.Phase {
	switch {
	case p.facts.Leaving:
		return disruption.Finish
	case p.broken != nil, p.Input.Paused.IsSet() && p.facts.Unhealthy: // the rollout takes the place of a repair here
		return disruption.Repair
	}
	return disruption.Start
}

// permitMove issues the permit for one AWS call of the replacement's current action, from the status that the action was chosen
// on.
func (p *replacement) permitMove(ctx context.Context) (*disruption.Permit, error) {
	return p.Gate.PermitRemoval(ctx, p.status, p.group.Ref(), p.disruptionPhase())
}

// permitWithFreshStatus issues a permit like permitMove, but observes again if the status is more than a few seconds old. It is
// for actions that make many calls, such as updating the group's settings.
func (p *replacement) permitWithFreshStatus(ctx context.Context) (permit *disruption.Permit, err error) {
	status := p.status
	if status.IsStale() {
		if status, err = p.Gate.Observe(ctx); err != nil {
			return nil, err
		}
	}
	if p.remove != nil {
		p.status = status // observing a dead zone is slow, and more calls follow
	}

	if err := quorum.CheckScaledUp(status); err != nil {
		return nil, err
	}
	return p.Gate.PermitRemoval(ctx, status, p.group.Ref(), p.disruptionPhase())
}

// confirmGate returns an error unless the quorum gate allows the node's removal. It is for a step that needs no permit.
func (p *replacement) confirmGate(ctx context.Context) error {
	_, err := p.permitWithFreshStatus(ctx)
	return err
}
