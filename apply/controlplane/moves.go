package controlplane

import (
	"cmp"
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
	// TagInstance writes a tag on an instance, and UntagInstance takes it away.
	TagInstance(ctx context.Context, instance, key, value string) error
	UntagInstance(ctx context.Context, instance, key string) error
}

// A Remover takes nodes out of service, and returns them to it; apply/node implements it.
type Remover interface {
	// Deregister takes an instance out of a load balancer, and Register puts it back.
	Deregister(ctx context.Context, balancer topology.Ref, instance string) error
	Register(ctx context.Context, balancer topology.Ref, instance string) error
	// DrainNode takes one step in draining a node, and says what is left. Release gives one back for good.
	DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kube.Progress, error)
	Release(ctx context.Context, node kube.Node) error
	// SetAside is Release for a node that could not be drained, and notes that on the node.
	SetAside(ctx context.Context, node kube.Node) error
	// Terminate terminates an instance; its group launches another.
	Terminate(ctx context.Context, instance string) error
	// CompleteHooks releases the drained instances of a group that wait at its termination hook.
	CompleteHooks(ctx context.Context, group topology.Ref, live Group, nodes map[string]kube.Node) error
}

// make makes one move, and notes what it changed.
func (p *replacement) make(ctx context.Context, verb rollout.Verb) error {
	switch verb {
	case rollout.TakeBackup:
		return p.takeBackups(ctx)
	case rollout.Settle:
		return p.settle(ctx)
	case rollout.Begin:
		if err := p.CheckPause.Allow(ctx, p.phase()); err != nil {
			return err
		}
		p.result.Acted = true
		p.facts.Leaving = true
		p.mine.Leaving = p.Now()
		return p.Writer.TagInstance(ctx, p.facts.ID, topology.TagLeaving, p.Now().UTC().Format(time.RFC3339))
	case rollout.Deregister:
		return p.deregister(ctx)
	case rollout.Drain:
		return p.drain(ctx)
	case rollout.TransferLeadership:
		p.facts.HandedOver = true
		return p.transferLeadership(ctx)
	case rollout.CheckAgain:
		// Draining takes minutes, in which another instance may have failed.
		p.facts.Sure = true
		if err := p.RequireLaunchable(ctx, p.group); err != nil {
			return err
		}
		return p.checkAgain(ctx)
	case rollout.Terminate:
		return p.terminate(ctx)
	case rollout.Release:
		p.result.Acted = true
		if err := p.release(ctx, p.mine); err != nil {
			return err
		}
		why := p.facts.Closed
		if p.facts.LeaderStuck() {
			why = p.facts.Transfer.Failure
		}
		return condition.Wait(condition.Of(condition.GivenBack, "instance", p.facts.ID, "zone", p.facts.Zone, "why", why))
	}
	return fmt.Errorf("a control-plane node knows no %s", verb)
}

// settle writes down what the group made its instances from until now, and then what it is to be.
func (p *replacement) settle(ctx context.Context) error {
	if err := p.CheckPause.Allow(ctx, p.phase()); err != nil {
		return err
	}
	if err := p.Begin(ctx, p.group); err != nil {
		return err
	}
	p.result.Acted = true
	p.facts.Settled = true
	return p.Writer.Settle(disruption.WithPermits(ctx, p.permitSettle), p.group)
}

func (p *replacement) takeBackups(ctx context.Context) error {
	for i := range p.facts.Backups {
		b := &p.facts.Backups[i]
		if b.Fresh || b.Pending != "" || b.From == "" {
			continue
		}
		p.result.Acted = true
		from, _ := p.status.source(b.Etcd, p.mine)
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

func (p *replacement) deregister(ctx context.Context) error {
	p.result.Acted = true
	for i, ref := range balancersOf(p.mine.wanted) {
		if !p.facts.SentClientsBy(p.facts.Balancers[i]) {
			continue
		}
		if err := p.Remover.Deregister(ctx, ref, p.facts.ID); err != nil {
			return err
		}
		p.facts.Balancers[i].State = rollout.Draining
	}
	return nil
}

func (p *replacement) drain(ctx context.Context) (err error) {
	if p.broken == nil {
		// The node is out of service, and must reach a safe point whatever the store does. After an error no other follows.
		_ = p.Validator.RecordDrain(ctx, p.mine.joined)
	}
	p.blocked, err = p.Remover.DrainNode(ctx, p.group.Ref(), p.mine.joined)
	if err != nil {
		return err
	}
	p.facts.Node.Drained = true
	if !p.blocked.Empty() {
		p.facts.Node.Left = p.blocked.Wait(p.facts.ID, p.facts.Zone)
	}
	if p.Paused.Code == "" || p.broken != nil || !p.blocked.IsStuck() {
		return nil
	}
	// The node must not stay out of service for as long as the pause lasts.
	p.result.Acted = true
	if err := p.release(ctx, p.mine); err != nil {
		return err
	}
	return cmp.Or(p.Remover.SetAside(ctx, p.mine.joined), condition.Wait(p.Paused))
}

func (p *replacement) terminate(ctx context.Context) error {
	p.result.Acted = true
	if p.broken != nil {
		if err := p.MarkEnded(ctx, *p.broken, p.facts.ID); err != nil {
			return err
		}
	}
	var err error
	if p.remove != nil {
		err = p.remove(disruption.WithPermits(ctx, p.permitSettle), Removal{Down: p.facts.Down, Confirm: p.confirmGate})
	} else {
		err = p.Remover.Terminate(ctx, p.facts.ID)
	}
	p.facts.Ended = err == nil
	return err
}
