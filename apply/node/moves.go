package node

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// executeMove performs one action of a node's replacement, such as a snapshot, a drain or the termination, and records its effect
// in p.facts.
func (p *replacement) executeMove(ctx context.Context, verb Verb) error {
	switch verb {
	case TakeBackup:
		return p.takeBackups(ctx)
	case UpdateGroup:
		return p.updateGroup(ctx)
	case MarkLeaving:
		if err := p.Gate.CheckPause.Allow(ctx, p.disruptionPhase()); err != nil {
			return err
		}

		p.result.Acted = true
		p.facts.Leaving = true
		p.facts.Stalled = false
		p.node.Leaving = p.Now()
		return p.Do(ctx, action.TagInstance{
			Instance: p.facts.ID,
			Key:      topology.TagLeaving,
			Value:    p.Now().UTC().Format(time.RFC3339),
		})
	case Deregister:
		return p.deregisterInstance(ctx)
	case Register:
		return p.registerDuringDrain(ctx)
	case Drain:
		return p.drainNode(ctx)
	case TransferLeadership:
		p.facts.TransferAttempted = true
		return p.transferLeadership(ctx)
	case RecheckGate:
		// Draining takes minutes, in which another instance may have failed.
		p.facts.GateRechecked = true
		if err := requireLaunchable(ctx, p.Reader, p.Input.Bindings, p.group); err != nil {
			return err
		}
		return p.checkAgain(ctx)
	case Terminate:
		return p.terminateInstance(ctx)
	case Release:
		p.result.Acted = true
		if err := p.returnToService(ctx, p.node); err != nil {
			return err
		}

		why := p.facts.GateReason
		if p.facts.LeaderStuck() {
			why = p.facts.Transfer.Failure
		}
		return condition.Wait(condition.Of(condition.GivenBack, "instance", p.facts.ID, "zone", p.facts.Zone, "why", why))
	}
	return fmt.Errorf("a control-plane node knows no %s", verb)
}

// updateGroup records the group's current launch template version for a rollback, and then writes the desired settings.
func (p *replacement) updateGroup(ctx context.Context) error {
	if err := p.Gate.CheckPause.Allow(ctx, p.disruptionPhase()); err != nil {
		return err
	}

	p.result.Acted = true
	p.facts.GroupUpdated = true
	if err := p.Do(disruption.WithPermits(ctx, p.permitWithFreshStatus), p.update.Actions...); err != nil {
		return err
	}
	return p.update.Err()
}

// takeBackups starts a snapshot for each etcd cluster that has no recent or pending one, and prunes old snapshots.
func (p *replacement) takeBackups(ctx context.Context) error {
	for i := range p.facts.Backups {
		backup := &p.facts.Backups[i]
		if backup.Fresh || backup.Pending != "" || backup.SourceMember == "" {
			continue
		}

		p.result.Acted = true
		from, _ := p.status.FindSnapshotSource(backup.Etcd, p.node)
		snapshot := action.Snapshot{Etcd: backup.Etcd, Member: from.Name, Volume: p.status.AWS.Volumes[from.Volume]}
		backup.Pending = "just started"
		if err := p.Do(ctx, snapshot, action.PruneSnapshots{Etcd: backup.Etcd, Snapshots: p.backups}); err != nil {
			return err
		}
	}
	return nil
}

// deregisterInstance removes the instance from each load balancer that may send clients to it.
func (p *replacement) deregisterInstance(ctx context.Context) error {
	p.result.Acted = true
	for i, ref := range actual.BalancersOf(p.node.Spec) {
		if !p.facts.NeedsDeregistration(p.facts.Balancers[i]) {
			continue
		}
		if err := p.Calls.Deregister(ctx, ref, p.facts.ID); err != nil {
			return err
		}
		p.facts.Balancers[i].State = health.Draining
	}
	return nil
}

// registerDuringDrain lets the instance serve clients again, and returns what its drain waits for.
func (p *replacement) registerDuringDrain(ctx context.Context) error {
	p.result.Acted = true
	if err := p.register(ctx, p.node); err != nil {
		return err
	}
	return p.waitError(p.facts.Node.RemainingPods)
}

// drainNode evicts the pods that can be evicted now. If the cluster is paused and the drain of a rollout is blocked or overdue,
// it returns the node to service.
func (p *replacement) drainNode(ctx context.Context) (err error) {
	if p.broken == nil {
		// The error is ignored: the node is already out of service, and its drain must finish even if the record cannot be
		// stored. After such an error no further node is started.
		_ = p.Recorder.recordDrain(ctx, p.node.KubeNode)
	}

	p.drainProgress, err = p.Calls.DrainNode(ctx, p.group.Ref(), p.node.KubeNode)
	if err != nil {
		return err
	}

	p.facts.Node.Drained = true
	if !p.drainProgress.IsDrained() {
		p.facts.Node.RemainingPods = p.drainProgress.WaitCondition(p.facts.ID, p.facts.Zone)
	}
	if !p.Input.Paused.IsSet() || p.broken != nil || !p.drainProgress.IsStuck() {
		return nil
	}

	// The node must not stay out of service for as long as the pause lasts.
	p.result.Acted = true
	if err := p.returnToService(ctx, p.node); err != nil {
		return err
	}
	if err := p.Calls.PostponeDrain(ctx, p.node.KubeNode); err != nil {
		return err
	}
	return condition.Wait(p.Input.Paused)
}

// terminateInstance terminates the instance, or calls p.remove instead if the node's etcd members get new volumes. For a repair
// it first records the termination on the group.
func (p *replacement) terminateInstance(ctx context.Context) error {
	p.result.Acted = true
	err := p.Do(ctx, p.record.Actions...)
	if err != nil {
		return err
	}

	if p.remove != nil {
		err = p.remove(disruption.WithPermits(ctx, p.permitWithFreshStatus), Removal{Down: p.facts.Down, Confirm: p.confirmGate})
	} else {
		err = p.Calls.Terminate(ctx, p.facts.ID)
	}
	p.facts.Terminated = err == nil
	p.result.Terminated = err == nil
	return err
}
