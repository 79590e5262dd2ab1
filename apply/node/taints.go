package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// patchesPerRun limits how many taints or annotations are set or removed at once, which keeps the step of a large group well within
// its timeout.
const patchesPerRun = 1000

// Taint makes the scheduler prefer other nodes to those of these instances.
func (r *Remover) Taint(ctx context.Context, ids []string) error {
	var nodes []kube.Node
	for _, instance := range r.in.Instances {
		node, hasNode := r.in.Kubernetes.Nodes.ByInstance[instance.ID]
		if hasNode && !node.Tainted && !instance.IsGone() && slices.Contains(ids, instance.ID) {
			node.Stale = r.in.PredatesRestore(instance)
			nodes = append(nodes, node)
		}
	}

	return forEach(nodes[:min(len(nodes), patchesPerRun)], func(_ int, node kube.Node) error {
		r.tainted.add(node.Instance)
		return r.cfg.Kubernetes.SetTaint(ctx, node, true)
	})
}

// untaint removes the taints of the nodes. One that fails does not keep the others tainted.
func (r *Remover) untaint(ctx context.Context, nodes []kube.Node) error {
	errs := make([]error, len(nodes))
	err := forEach(nodes, func(i int, node kube.Node) error {
		errs[i] = r.cfg.Kubernetes.SetTaint(ctx, node, false)
		return nil
	})
	return cmp.Or(err, cmp.Or(errs...))
}

// shouldKeepTaint reports whether a tainted node still needs its taint. removedSoon means that the plan is about to remove the
// node.
func (r *Remover) shouldKeepTaint(instance topology.Instance, removedSoon bool) bool {
	if r.tainted.has(instance.ID) || r.in.PredatesRestore(instance) || r.in.IsHarmful(instance) { // a pod might never run on the latter two
		return true
	}
	return removedSoon && !r.overdue.has(instance.Owner().Name)
}
