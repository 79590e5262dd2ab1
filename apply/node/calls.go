package node

import (
	"context"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// Calls take a control-plane node out of service, and return it to service.
type Calls interface {
	// Deregister removes an instance from a load balancer, and Register adds it again.
	Deregister(ctx context.Context, balancer topology.Ref, instance string) error
	Register(ctx context.Context, balancer topology.Ref, instance string) error
	// DrainNode evicts the pods that can be evicted now, and returns what remains. Uncordon undoes the drain and returns the node
	// to service.
	DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kubeclient.Progress, error)
	Uncordon(ctx context.Context, node kube.Node) error
	// PostponeDrain is Uncordon for a node that could not be drained. It also records that on the node.
	PostponeDrain(ctx context.Context, node kube.Node) error
	// Terminate terminates an instance; its group launches another.
	Terminate(ctx context.Context, instance string) error
	// CompleteHooks releases the drained instances of a group that wait at its termination hook.
	CompleteHooks(ctx context.Context, group topology.Ref, live actual.Group, nodes map[string]kube.Node) error
}

// Calls returns the calls that take a control-plane node out of service and terminate it. The caller must authorize each
// of them in its context, after checking that etcd keeps its quorum.
func (r *Remover) Calls() Calls { return calls{remover: r} }

// calls implements [Calls].
type calls struct{ remover *Remover }

func (c calls) Deregister(ctx context.Context, balancer topology.Ref, instance string) error {
	id, err := resource.RequireID(c.remover.cfg.Resources.IDs(), balancer)
	if err != nil {
		return err
	}
	return c.remover.aws.deregister(ctx, balancer.Kind, id, instance)
}

func (c calls) Register(ctx context.Context, balancer topology.Ref, instance string) error {
	return c.remover.cfg.Resources.Balancers.Register(ctx, balancer, instance)
}

func (c calls) DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kubeclient.Progress, error) {
	r := c.remover
	r.keepCordoned.add(node.Instance)

	progress, err := r.drainNode(ctx, group, node, kube.KeptPods{})
	if err != nil {
		return kubeclient.Progress{}, err
	}

	settings := r.in.Rolling[group]
	limit := r.in.Limits.DrainAdvanced[node.Instance] + settings.RecoveryLimit()
	if !progress.IsDrained() && hasDrainedFor(node, limit, r.cfg.Now()) {
		progress = flagOverdue(progress, node, settings)
	}
	return progress, nil
}

func (c calls) Uncordon(ctx context.Context, node kube.Node) error {
	return c.remover.cfg.Kubernetes.Uncordon(ctx, node)
}

func (c calls) PostponeDrain(ctx context.Context, node kube.Node) error {
	return c.remover.cfg.Kubernetes.PostponeDrain(ctx, node)
}

func (c calls) Terminate(ctx context.Context, instance string) error {
	return c.remover.aws.terminateInGroup(ctx, instance, keepCapacity)
}

func (c calls) CompleteHooks(ctx context.Context, group topology.Ref, live actual.Group, nodes map[string]kube.Node) error {
	return c.remover.completeHooks(ctx, group, live, nodes)
}
