package apply

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// A cordonCopier copies each cordon to the status of its group at once, so that its annotations may be lost before the next
// observation. It saves nothing, because no node may stay out of service while the state store is down.
type cordonCopier struct {
	node.Kubernetes
	e *executor
}

// withCordonCopies returns the cluster's API for the removal of nodes, or nil without access to it.
func (e *executor) withCordonCopies() node.Kubernetes {
	if e.cfg.Kubernetes == nil {
		return nil
	}
	return cordonCopier{Kubernetes: e.cfg.Kubernetes, e: e}
}

func (c cordonCopier) Cordon(ctx context.Context, target kube.Node) (kube.Node, error) {
	cordoned, err := c.Kubernetes.Cordon(ctx, target)
	if err == nil {
		c.copy(target, groupstatus.Cordon{Since: cordoned.Draining, Prior: cordoned.PriorCordon})
	}
	return cordoned, err
}

func (c cordonCopier) Drain(ctx context.Context, target kube.Node, options kubeclient.DrainOptions) (kubeclient.Progress, error) {
	progress, err := c.Kubernetes.Drain(ctx, target, options)
	if err == nil && target.Draining.IsZero() {
		c.copy(target, groupstatus.Cordon{Since: c.e.cfg.Now().UTC().Truncate(time.Second), Prior: target.PriorCordon})
	}
	return progress, err
}

func (c cordonCopier) Uncordon(ctx context.Context, target kube.Node) error {
	return c.forgetAfter(c.Kubernetes.Uncordon(ctx, target), target)
}

func (c cordonCopier) PostponeDrain(ctx context.Context, target kube.Node) error {
	return c.forgetAfter(c.Kubernetes.PostponeDrain(ctx, target), target)
}

func (c cordonCopier) forgetAfter(err error, target kube.Node) error {
	if err == nil {
		c.copy(target, groupstatus.Cordon{})
	}
	return err
}

// copy skips the nodes of Karpenter, whose pools have no status.
func (c cordonCopier) copy(target kube.Node, cordon groupstatus.Cordon) {
	instances := c.e.in.Instances
	i := slices.IndexFunc(instances, func(instance topology.Instance) bool { return instance.ID == target.Instance })
	if i < 0 || instances[i].Owner().Kind != topology.KindAutoScalingGroup {
		return
	}
	c.e.status.use(func(r *statusRecorder) {
		r.statuses = r.statuses.WithCordon(instances[i].Owner(), target.Instance, cordon)
	})
}

// restoreCordons writes the annotations of a drain again that only the statuses still have.
func (e *executor) restoreCordons(ctx context.Context) error {
	var errs []error
	for _, id := range e.in.UnmarkedCordons {
		target := e.in.Kubernetes.Nodes.ByInstance[id]
		target.Schedulable = true // or nothing would be written
		_, err := e.cfg.Kubernetes.Cordon(ctx, target)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
