package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// A cordonCopier tells [Config.OnCordon] of each cordon at once, so that its annotations may be lost before the next observation.
type cordonCopier struct {
	Kubernetes
	cfg       Config
	instances []topology.Instance
}

func (c cordonCopier) Cordon(ctx context.Context, target kube.Node) (kube.Node, error) {
	cordoned, err := c.Kubernetes.Cordon(ctx, target)
	if err == nil {
		c.copy(target, groupstatus.CordonCopy{Since: cordoned.Draining, Prior: cordoned.PriorCordon})
	}
	return cordoned, err
}

func (c cordonCopier) Drain(ctx context.Context, target kube.Node, options kubeclient.DrainOptions) (kubeclient.Progress, error) {
	progress, err := c.Kubernetes.Drain(ctx, target, options)
	if err == nil && target.Draining.IsZero() {
		c.copy(target, groupstatus.CordonCopy{Since: c.cfg.Now().UTC().Truncate(time.Second), Prior: target.PriorCordon})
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
		c.copy(target, groupstatus.CordonCopy{})
	}
	return err
}

// copy skips the nodes of Karpenter, whose pools have no status.
func (c cordonCopier) copy(target kube.Node, cordon groupstatus.CordonCopy) {
	i := slices.IndexFunc(c.instances, func(instance topology.Instance) bool { return instance.ID == target.Instance })
	if i >= 0 && c.instances[i].Owner().Kind == topology.KindAutoScalingGroup {
		c.cfg.OnCordon(c.instances[i].Owner(), target.Instance, cordon)
	}
}

// RestoreCordons writes the annotations of a drain again that only the statuses still have.
func (r *Remover) RestoreCordons(ctx context.Context) error {
	var errs []error
	for _, id := range r.in.UnmarkedCordons {
		target := r.in.Kubernetes.Nodes.ByInstance[id]
		target.Schedulable = true // or nothing would be written
		_, err := r.cfg.Kubernetes.Cordon(ctx, target)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
