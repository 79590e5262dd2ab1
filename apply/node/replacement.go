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
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// A purpose is why a control-plane node is replaced.
type purpose int

const (
	// forRollout replaces an outdated node.
	forRollout purpose = iota
	// forRepair replaces a broken node, which has nothing to return to.
	forRepair
	// forNewVolumes removes a node whose etcd members get new volumes.
	forNewVolumes
)

// A replacer replaces the node of one group. It gathers the facts from which [Replacement.Next] chooses the next action,
// such as a snapshot, a drain or the termination, and executes that.
type replacer struct {
	ControlPlane
	purpose purpose
	group   topology.AutoScalingGroup
	// update changes the group in a rollout, and record precedes the termination in a repair.
	update, record action.Decision
	// broken is the group as a repair has observed it.
	broken input.Group
	// remove takes the place of the termination in forNewVolumes.
	remove func(context.Context, Removal) error

	status  health.ControlPlane
	node    health.Node
	backups actual.Snapshots
	facts   Replacement
	// drainProgress is the result of the last drain step, including the pods that could not be evicted.
	drainProgress kubeclient.Progress
	result        Result
}

// run replaces the given instance. In a rollout it may be empty, and only the group's settings are updated.
func (r *replacer) run(ctx context.Context, status health.ControlPlane, instance string, blocker condition.Condition) error {
	r.facts.ID = instance
	r.facts.Stalled = r.Input.HasWaitedTooLong(status.Node(r.group.Ref()))
	r.facts.Zone = status.Node(r.group.Ref()).Zone
	r.updateFacts(status)

	if instance != "" && r.node.Instance != instance {
		return condition.WaitIdle(condition.Of(condition.InstanceLeft, "instance", instance).Prefix(r.progressPrefix()))
	}
	if blocker.IsSet() {
		return r.keepInService(ctx, blocker)
	}

	all, err := r.Reader.Snapshots(ctx)
	if err != nil {
		return err
	}
	r.backups = all.Routine(status.EtcdByVolumeID())
	r.facts.Backups = status.BackupsFor(r.backups, r.node)

	return r.runActions(ctx)
}

// keepInService returns the node to service, unless it stays out for its repair. The result is always a wait for blocker, which is joined
// with the error if the node cannot return.
func (r *replacer) keepInService(ctx context.Context, blocker condition.Condition) error {
	wait := condition.WaitIdle(blocker)
	if !r.facts.Leaving || slices.Contains(r.Broken, r.group.Ref()) {
		return wait
	}

	if err := r.returnToService(ctx, r.node); err != nil {
		// The step reports only the wait, so the failure would otherwise go unseen.
		r.Log.Warn("cannot return a control-plane node to service", "instance", r.node.Instance, "error", err)
		return errors.Join(err, wait)
	}
	return wait
}

// runActions executes actions until the replacement is done or has to wait. The process may die after any action. If the status is more
// than a few seconds old, it is refreshed before a deregistration or a termination.
func (r *replacer) runActions(ctx context.Context) error {
	for {
		decision := r.facts.Next()
		r.Log.Debug("decision",
			"operation", "remove control-plane node",
			"subject", r.group.Ref(),
			"actions", decision.Verb,
			"reason", condition.First(decision.Wait, r.facts.GateReason).String(),
		)

		if decision.Verb == "" {
			return r.errorFor(decision.Wait)
		}

		needsFreshStatus := decision.Verb == Deregister || decision.Verb == Terminate
		if needsFreshStatus && r.status.IsStale() {
			if err := r.checkAgain(ctx); err != nil {
				return err
			}
			continue // the new facts may call for another action
		}

		err := r.execute(disruption.WithPermits(ctx, r.permitAction), decision.Verb)

		// A broken node has nothing to return to, and neither has one whose volumes are being taken away.
		losesVolumes := r.purpose == forNewVolumes && decision.Verb == Terminate
		mayBeMarked := r.facts.Leaving || decision.Verb == MarkLeaving
		canReturn := mayBeMarked && r.purpose != forRepair && !losesVolumes
		if refused := AsRefused(err); refused != nil && canReturn {
			return WithFailedReturn(refused, r.returnToService(ctx, r.node))
		}
		if err != nil {
			return err
		}
	}
}

// updateFacts updates r.facts from a status.
func (r *replacer) updateFacts(status health.ControlPlane) {
	if r.purpose != forNewVolumes {
		r.deriveFacts(status)
		return
	}

	// A member replacement removes whichever instance the group has now.
	r.facts.ID = status.Node(r.group.Ref()).Instance
	r.deriveFacts(status)
	r.adjustFactsForRemoval()
}

// deriveFacts sets the facts that every kind of replacement needs: the gate's verdict, and the health of the instance.
func (r *replacer) deriveFacts(status health.ControlPlane) {
	r.status = status
	r.node = status.Node(r.group.Ref())

	verdict := quorum.CheckRemoval(status, r.group.Ref())
	r.result.Verdict = &verdict
	r.facts.GateOpen = verdict.Answer == quorum.Proceed
	r.facts.GateReason = verdict.Reason
	if r.purpose == forRepair && !isStillBroken(r.node, r.broken) {
		r.facts.GateOpen = false
		r.facts.GateReason = condition.Of(condition.NoLongerBroken)
	}

	r.facts.OtherNodeFault = status.DescribeOtherFault(r.group.Ref())
	r.facts.Unhealthy = r.isUnhealthy()
	r.facts.Repair = r.purpose == forRepair
	r.facts.Downtime = status.IsOnlyNode(r.node)
	r.facts.HostsLeader = len(r.node.LedEtcdClusters()) > 0
	r.facts.LeaderCutOff = r.node.HostsUnreachableLeader() && r.node.IsNotReadyInKubernetes()
	r.facts.Transfer = r.transferState(r.node)
	r.facts.Transfer.Failure = quorum.WithSafeRemedy(status, r.node.Group, r.facts.Transfer.Failure)
	r.facts.Balancers = r.node.Balancers

	if r.node.Instance == "" {
		return
	}
	r.facts.Leaving = r.facts.ID != "" && !r.node.Leaving.IsZero()

	working := !r.facts.Unhealthy && !r.facts.Repair
	if r.facts.GateOpen && r.facts.ID != "" && working {
		if wait := r.admitWorkingNode(); wait.IsSet() {
			r.facts.GateOpen = false
			r.facts.GateReason = wait
		}
	}

	r.facts.Node = Node{
		HasAccess:     status.KubeNodes.HasAccess,
		Error:         status.KubeError,
		Ready:         r.node.KubeNode.Ready,
		Drained:       r.facts.Node.Drained,
		RemainingPods: r.facts.Node.RemainingPods,
	}
}

// isUnhealthy reports whether the node may be removed without waiting for the health of the rollout. An etcd member that does not
// answer counts only if the manifests replace it. Otherwise one lost probe could get a working node terminated despite a halt.
func (r *replacer) isUnhealthy() bool {
	if r.purpose == forNewVolumes {
		return r.node.FirstSymptom().IsSet()
	}
	return len(r.node.Faults) > 0
}

// admitWorkingNode returns what a node without a fault waits for although the gate is open, or zero.
func (r *replacer) admitWorkingNode() condition.Condition {
	switch {
	case r.node.HostsUnreachableLeader() && !r.facts.LeaderCutOff:
		// The other members follow it, so only Quorate's route fails. Each attempt to transfer leadership would be wasted.
		return condition.Of(condition.EtcdLeaderUnreachable, "instance", r.facts.ID, "zone", r.facts.Zone)
	case r.status.ReadOnly():
		return r.MayReplaceReadOnly(r.status)
	case !r.facts.Leaving:
		return r.Rollout.MayReplace(r.group.Ref(), r.facts.ID)
	}
	return condition.Condition{}
}

// adjustFactsForRemoval adapts r.facts to a node whose etcd members get new volumes. An unhealthy node is removed as in a repair,
// and one on which no member works needs no drain or leadership transfer.
func (r *replacer) adjustFactsForRemoval() {
	works := func(member health.Member) bool { return member.Health == topology.MemberHealthy || member.IsLeader }
	r.facts.Down = !slices.ContainsFunc(r.node.Members, works)
	r.facts.Repair = r.facts.Unhealthy
	if r.facts.Down {
		r.facts.Transfer.Failure = condition.Condition{}
	}

	// While the CORRUPT alarm is raised etcd rejects writes, so no pod can be evicted.
	if slices.ContainsFunc(r.status.Etcd, func(c etcdstatus.Report) bool { return len(c.Corrupt) > 0 }) {
		r.facts.Node.Ready = false
	}
}

// isStillBroken reports whether terminating the instance is still justified. After a halted rollout, a failed validation or two
// failing checks justify it. Otherwise two checks must fail, and none may succeed.
func isStillBroken(node health.Node, group input.Group) bool {
	switch {
	case group.FailedValidation():
		return true
	case group.Marks.IsHalted:
		return health.HasTwoFailedChecks(node.Checks)
	}
	return health.IsConfirmedBroken(node.Checks)
}

// checkAgain observes the control plane again and updates the facts. It returns a [*condition.WaitError] if the group's instance
// is no longer the one being replaced.
func (r *replacer) checkAgain(ctx context.Context) error {
	fresh, err := r.Gate.Observe(ctx)
	if err != nil {
		return fmt.Errorf("check quorum again: %w", err)
	}

	r.updateFacts(fresh)
	hasLeft := r.node.Instance == "" || r.node.Instance != r.facts.ID
	if hasLeft && !r.facts.Down {
		return condition.Wait(condition.Of(condition.InstanceLeft, "instance", r.facts.ID))
	}
	return nil
}

// errorFor turns the reason for waiting into the error of the step, and adds timing and progress. It returns nil for the zero
// reason, and a [*condition.FailureError] if waiting cannot help.
func (r *replacer) errorFor(reason condition.Condition) error {
	if !reason.IsSet() {
		return nil
	}
	if r.facts.LeaderStuck() {
		return condition.Fail(reason)
	}
	verdict := r.result.Verdict
	isRefusedByGate := verdict.Answer == quorum.Refuse && !r.facts.GateOpen && reason.IsSame(verdict.Reason)
	if r.purpose != forRepair && isRefusedByGate {
		return condition.Fail(reason.Prefix("refused: "))
	}

	if !r.facts.GateOpen {
		other, _ := r.status.FindUnreadyNode(r.group.Ref())
		reason = r.status.AddTiming(reason, other)
	} else if r.node.Instance != "" {
		reason.Since = r.node.Leaving
	}
	if blocked := r.drainProgress.Blocked; len(blocked) > 0 && blocked[0].Owner != "" {
		reason.Who = condition.Actor(blocked[0].Owner)
	}
	return condition.Wait(reason.Prefix(r.progressPrefix()))
}

// progressPrefix returns a prefix such as "control plane 1/3: ", which counts the nodes that are up to date and ready. It is
// empty outside a rollout.
func (r *replacer) progressPrefix() string {
	if r.purpose != forRollout {
		return ""
	}

	done := 0
	for _, node := range r.status.Nodes {
		isHeld := len(r.Input.Plan.Held[node.Group]) > 0
		if _, outdated := r.Input.OutdatedInstance(node.Group); !outdated && !isHeld && node.Ready() {
			done++
		}
	}
	return fmt.Sprintf("control plane %d/%d: ", done, len(r.status.Nodes))
}
