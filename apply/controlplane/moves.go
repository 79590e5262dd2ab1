package controlplane

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Instances has the calls that change one instance of the control plane.
type Instances interface {
	// TagInstance sets a tag on an instance, and UntagInstance removes it.
	TagInstance(ctx context.Context, instance, key, value string) error
	UntagInstance(ctx context.Context, instance, key string) error
}

// A Remover takes nodes out of service, and returns them to it; apply/node implements it.
type Remover interface {
	// Deregister removes an instance from a load balancer, and Register adds it again.
	Deregister(ctx context.Context, balancer topology.Ref, instance string) error
	Register(ctx context.Context, balancer topology.Ref, instance string) error
	// DrainNode evicts the pods that can be evicted now, and returns what remains. Uncordon undoes the drain and returns the node
	// to service.
	DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kube.Progress, error)
	Uncordon(ctx context.Context, node kube.Node) error
	// PostponeDrain is Uncordon for a node that could not be drained. It also records that on the node.
	PostponeDrain(ctx context.Context, node kube.Node) error
	// Terminate terminates an instance; its group launches another.
	Terminate(ctx context.Context, instance string) error
	// CompleteHooks releases the drained instances of a group that wait at its termination hook.
	CompleteHooks(ctx context.Context, group topology.Ref, live Group, nodes map[string]kube.Node) error
}

// executeMove performs one action of a node's replacement, such as a snapshot, a drain or the termination, and records its effect
// in p.facts.
func (p *replacement) executeMove(ctx context.Context, verb rollout.Verb) error {
	switch verb {
	case rollout.TakeBackup:
		return p.takeBackups(ctx)
	case rollout.UpdateGroup:
		return p.updateGroup(ctx)
	case rollout.MarkLeaving:
		if err := p.CheckPause.Allow(ctx, p.disruptionPhase()); err != nil {
			return err
		}
		p.result.Acted = true
		p.facts.Leaving = true
		p.node.Leaving = p.Now()
		return p.Writer.TagInstance(ctx, p.facts.ID, topology.TagLeaving, p.Now().UTC().Format(time.RFC3339))
	case rollout.Deregister:
		return p.deregisterInstance(ctx)
	case rollout.Drain:
		return p.drainNode(ctx)
	case rollout.TransferLeadership:
		p.facts.TransferAttempted = true
		return p.transferLeadership(ctx)
	case rollout.RecheckGate:
		// Draining takes minutes, in which another instance may have failed.
		p.facts.GateRechecked = true
		if err := p.RequireLaunchable(ctx, p.group); err != nil {
			return err
		}
		return p.checkAgain(ctx)
	case rollout.Terminate:
		return p.terminateInstance(ctx)
	case rollout.Release:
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
	if err := p.CheckPause.Allow(ctx, p.disruptionPhase()); err != nil {
		return err
	}
	if err := p.BeginGroupRollout(ctx, p.group); err != nil {
		return err
	}
	p.result.Acted = true
	p.facts.GroupUpdated = true
	return p.Writer.UpdateGroup(disruption.WithPermits(ctx, p.permitWithFreshStatus), p.group)
}

// takeBackups starts a snapshot for each etcd cluster that has no recent or pending one, and prunes old snapshots.
func (p *replacement) takeBackups(ctx context.Context) error {
	for i := range p.facts.Backups {
		b := &p.facts.Backups[i]
		if b.Fresh || b.Pending != "" || b.SourceMember == "" {
			continue
		}
		p.result.Acted = true
		from, _ := p.status.findSnapshotSource(b.Etcd, p.node)
		if err := p.Writer.BackUp(ctx, from, p.status.facts.Volumes[from.Volume]); err != nil {
			return err
		}
		b.Pending = "just started"
		if err := p.Writer.Prune(ctx, p.backups, b.Etcd); err != nil {
			return err
		}
	}
	return nil
}

// deregisterInstance removes the instance from each load balancer that may send clients to it.
func (p *replacement) deregisterInstance(ctx context.Context) error {
	p.result.Acted = true
	for i, ref := range balancersOf(p.node.wanted) {
		if !p.facts.NeedsDeregistration(p.facts.Balancers[i]) {
			continue
		}
		if err := p.Remover.Deregister(ctx, ref, p.facts.ID); err != nil {
			return err
		}
		p.facts.Balancers[i].State = rollout.Draining
	}
	return nil
}

// drainNode evicts the pods that can be evicted now. If the cluster is paused and the drain of a rollout is blocked or overdue,
// it returns the node to service.
func (p *replacement) drainNode(ctx context.Context) (err error) {
	if p.broken == nil {
		// The error is ignored: the node is already out of service, and its drain must finish even if the record cannot be
		// stored. After such an error no further node is started.
		_ = p.Validator.RecordDrain(ctx, p.node.kubeNode)
	}
	p.drainProgress, err = p.Remover.DrainNode(ctx, p.group.Ref(), p.node.kubeNode)
	if err != nil {
		return err
	}
	p.facts.Node.Drained = true
	if !p.drainProgress.IsDrained() {
		p.facts.Node.RemainingPods = p.drainProgress.WaitCondition(p.facts.ID, p.facts.Zone)
	}
	if p.Paused.Code == "" || p.broken != nil || !p.drainProgress.IsStuck() {
		return nil
	}
	// The node must not stay out of service for as long as the pause lasts.
	p.result.Acted = true
	if err := p.returnToService(ctx, p.node); err != nil {
		return err
	}
	if err := p.Remover.PostponeDrain(ctx, p.node.kubeNode); err != nil {
		return err
	}
	return condition.Wait(p.Paused)
}

// terminateInstance terminates the instance, or calls p.remove instead if the node's etcd members get new volumes. For a repair
// it first records the termination on the group.
func (p *replacement) terminateInstance(ctx context.Context) error {
	p.result.Acted = true
	if p.broken != nil {
		if err := p.RecordTermination(ctx, *p.broken, p.facts.ID); err != nil {
			return err
		}
	}
	var err error
	if p.remove != nil {
		err = p.remove(disruption.WithPermits(ctx, p.permitWithFreshStatus), Removal{Down: p.facts.Down, Confirm: p.confirmGate})
	} else {
		err = p.Remover.Terminate(ctx, p.facts.ID)
	}
	p.facts.Terminated = err == nil
	return err
}
