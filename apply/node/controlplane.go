package node

import (
	"context"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// ControlPlane returns the calls that take a control-plane node out of service and terminate it. The caller must authorize each
// of them in its context, after checking that etcd keeps its quorum.
func (r *Remover) ControlPlane() controlplane.Remover { return controlPlane{r} }

// controlPlane implements [controlplane.Remover].
type controlPlane struct{ r *Remover }

func (c controlPlane) Deregister(ctx context.Context, balancer topology.Ref, instance string) error {
	id, err := resource.RequireID(c.r.cfg.Resources.IDs(), balancer)
	if err != nil {
		return err
	}
	return c.r.aws.deregister(ctx, balancer.Kind, id, instance)
}

func (c controlPlane) Register(ctx context.Context, balancer topology.Ref, instance string) error {
	return c.r.cfg.Resources.Balancers.Register(ctx, balancer, instance)
}

func (c controlPlane) DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kube.Progress, error) {
	return c.r.drainNode(ctx, group, node)
}

func (c controlPlane) Uncordon(ctx context.Context, node kube.Node) error {
	return c.r.cfg.Kubernetes.Uncordon(ctx, node)
}

func (c controlPlane) PostponeDrain(ctx context.Context, node kube.Node) error {
	return c.r.cfg.Kubernetes.PostponeDrain(ctx, node)
}

func (c controlPlane) Terminate(ctx context.Context, instance string) error {
	return c.r.aws.terminateInGroup(ctx, instance, false)
}

func (c controlPlane) CompleteHooks(ctx context.Context, group topology.Ref, live controlplane.Group, nodes map[string]kube.Node) error {
	return c.r.completeHooks(ctx, group, live, nodes)
}
