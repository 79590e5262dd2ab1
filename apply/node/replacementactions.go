package node

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// execute performs one action of a node's replacement, such as a snapshot, a drain or the termination, and records its effect
// in r.facts once it has succeeded. r.result.Acted is set before a call, because one that fails may still have changed something.
func (r *replacer) execute(ctx context.Context, verb Verb) error {
	switch verb {
	case TakeSnapshot:
		return r.takeSnapshots(ctx)
	case UpdateGroup:
		return r.updateGroup(ctx)
	case MarkLeaving:
		return r.markLeaving(ctx)
	case Deregister:
		return r.deregisterInstance(ctx)
	case Register:
		return r.registerDuringDrain(ctx)
	case Drain:
		return r.drainNode(ctx)
	case TransferLeadership:
		if err := r.transferLeadership(ctx); err != nil {
			return err
		}
		r.facts.TransferAttempted = true
		return nil
	case CheckAgain:
		return r.checkAfterDrain(ctx)
	case Terminate:
		return r.terminateInstance(ctx)
	case Release:
		return r.release(ctx)
	default:
		return fmt.Errorf("unknown move %q for a control-plane node", verb)
	}
}

// checkAfterDrain repeats the checks that allowed the replacement. Draining takes minutes, in which another instance may have failed.
func (r *replacer) checkAfterDrain(ctx context.Context) error {
	if err := RequireLaunchable(ctx, r.Reader, r.Input.Bindings, r.group); err != nil {
		return err
	}
	if err := r.checkAgain(ctx); err != nil {
		return err
	}

	r.facts.CheckedAgain = true
	return nil
}

// markLeaving tags the instance, so that no process takes a node in another zone out of service.
func (r *replacer) markLeaving(ctx context.Context) error {
	if err := r.Gate.CheckPause.Allow(ctx, r.disruptionPhase()); err != nil {
		return err
	}

	r.result.Acted = true
	now := r.Now()
	mark := action.TagInstance{Instance: r.facts.ID, Key: topology.TagLeaving, Value: now.UTC().Format(time.RFC3339)}
	if err := r.Do(ctx, mark); err != nil {
		return err
	}

	r.facts.Leaving = true
	r.facts.Stalled = false
	r.node.Leaving = now
	return nil
}

// release returns the node to service, and returns a wait that says why.
func (r *replacer) release(ctx context.Context) error {
	r.result.Acted = true
	if err := r.returnToService(ctx, r.node); err != nil {
		return err
	}

	why := r.facts.GateReason
	if r.facts.LeaderStuck() {
		why = r.facts.Transfer.Failure
	}
	return condition.Wait(condition.Of(condition.GivenBack, "instance", r.facts.ID, "zone", r.facts.Zone, "why", why))
}

// updateGroup records the group's current launch template version for a rollback, and then writes the desired settings.
func (r *replacer) updateGroup(ctx context.Context) error {
	if err := r.Gate.CheckPause.Allow(ctx, r.disruptionPhase()); err != nil {
		return err
	}

	r.result.Acted = true
	if err := r.Do(disruption.WithPermits(ctx, r.permitWithFreshStatus), r.update.Actions...); err != nil {
		return err
	}
	if err := r.update.Err(); err != nil {
		return err
	}

	r.facts.GroupUpdated = true
	return nil
}

// takeSnapshots starts a snapshot for each etcd cluster that has no recent or pending one, and prunes old snapshots.
func (r *replacer) takeSnapshots(ctx context.Context) error {
	for i := range r.facts.Backups {
		backup := &r.facts.Backups[i]
		if !canStart(*backup) {
			continue
		}

		r.result.Acted = true
		from, _ := r.status.FindSnapshotSource(backup.Etcd, r.node)
		snapshot := action.Snapshot{Etcd: backup.Etcd, Member: from.Name, Volume: r.status.AWS.Volumes[from.Volume]}
		if err := r.Do(ctx, snapshot, action.PruneSnapshots{Etcd: backup.Etcd, Snapshots: r.backups}); err != nil {
			return err
		}
		backup.Pending = "just started"
	}
	return nil
}

// deregisterInstance removes the instance from each load balancer that may send clients to it.
func (r *replacer) deregisterInstance(ctx context.Context) error {
	r.result.Acted = true
	for i, ref := range actual.BalancersOf(r.node.Spec) {
		if !r.facts.NeedsDeregistration(r.facts.Balancers[i]) {
			continue
		}
		if err := r.Calls.Deregister(ctx, ref, r.facts.ID); err != nil {
			return fmt.Errorf("deregister %s from %s: %w", r.facts.ID, ref, err)
		}
		r.facts.Balancers[i].State = health.Draining
	}
	return nil
}

// registerDuringDrain lets the instance serve clients again, and returns what its drain waits for.
func (r *replacer) registerDuringDrain(ctx context.Context) error {
	r.result.Acted = true
	if err := r.register(ctx, r.node); err != nil {
		return err
	}
	return r.errorFor(r.facts.Node.RemainingPods)
}

// drainNode evicts the pods that can be evicted now. If the cluster is paused and the drain of a rollout is blocked or overdue,
// it returns the node to service.
func (r *replacer) drainNode(ctx context.Context) error {
	if node := r.node.KubeNode; r.purpose != forRepair && node.Name != "" && node.Draining.IsZero() {
		// The error is ignored: the node is already out of service, and its drain must finish even if the record cannot be
		// stored. After such an error no further node is started.
		_ = r.Rollout.RecordDrain(ctx, node.Instance)
	}

	progress, err := r.Calls.DrainNode(ctx, r.group.Ref(), r.node.KubeNode)
	if err != nil {
		return fmt.Errorf("drain %s: %w", r.facts.ID, err)
	}

	r.drainProgress = progress
	r.facts.Node.Drained = true
	if !r.drainProgress.IsDrained() {
		r.facts.Node.RemainingPods = r.drainProgress.WaitCondition(r.facts.ID, r.facts.Zone)
	}

	isPausedRollout := r.Input.Paused.IsSet() && r.purpose != forRepair
	if !isPausedRollout || !r.drainProgress.IsStuck() {
		return nil
	}

	// The node must not stay out of service for as long as the pause lasts.
	r.result.Acted = true
	if err := r.returnToService(ctx, r.node); err != nil {
		return err
	}
	if err := r.Calls.PostponeDrain(ctx, r.node.KubeNode); err != nil {
		return err
	}
	return condition.Wait(r.Input.Paused)
}

// terminateInstance terminates the instance, or calls r.remove instead if the node's etcd members get new volumes. For a repair
// it first records the termination on the group.
func (r *replacer) terminateInstance(ctx context.Context) error {
	r.result.Acted = true
	if err := r.Do(ctx, r.record.Actions...); err != nil {
		return fmt.Errorf("record the repair: %w", err)
	}

	if r.purpose == forNewVolumes {
		ctx := disruption.WithPermits(ctx, r.permitWithFreshStatus)
		if err := r.remove(ctx, Removal{Down: r.facts.Down, Confirm: r.confirmGate}); err != nil {
			return err
		}
	} else if err := r.Calls.Terminate(ctx, r.facts.ID); err != nil {
		return fmt.Errorf("terminate %s: %w", r.facts.ID, err)
	}

	r.facts.Terminated = true
	r.result.Terminated = true
	return nil
}

// disruptionPhase classifies the replacement's next action as starting, repairing or finishing a disruption. That determines
// whether a pause blocks it.
func (r *replacer) disruptionPhase() disruption.Phase {
	switch {
	case r.facts.Leaving:
		return disruption.Finish
	case r.purpose == forRepair, r.Input.Paused.IsSet() && r.facts.Unhealthy: // the rollout takes the place of a repair here
		return disruption.Repair
	}
	return disruption.Start
}

// permitAction issues the permit for one AWS call of the replacement's current action, from the status that the action was chosen
// on.
func (r *replacer) permitAction(ctx context.Context) (*disruption.Permit, error) {
	return r.Gate.PermitRemoval(ctx, r.status, r.group.Ref(), r.disruptionPhase())
}

// permitWithFreshStatus issues a permit like permitAction, but observes again if the status is more than a few seconds old. It is
// for actions that make many calls, such as updating the group's settings.
func (r *replacer) permitWithFreshStatus(ctx context.Context) (*disruption.Permit, error) {
	status := r.status
	if status.IsStale() {
		fresh, err := r.Gate.Observe(ctx)
		if err != nil {
			return nil, fmt.Errorf("check quorum again: %w", err)
		}
		status = fresh
	}
	if r.purpose == forNewVolumes {
		r.status = status // observing a dead zone is slow, and more calls follow
	}

	if err := quorum.CheckScaledUp(status); err != nil {
		return nil, err
	}
	return r.Gate.PermitRemoval(ctx, status, r.group.Ref(), r.disruptionPhase())
}

// confirmGate returns an error unless the quorum gate allows the node's removal. It is for a step that needs no permit.
func (r *replacer) confirmGate(ctx context.Context) error {
	_, err := r.permitWithFreshStatus(ctx)
	return err
}
