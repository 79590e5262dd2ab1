package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// taintsPerRun limits how many taints are set or removed at once, which keeps the step of a large group well within its
// timeout.
const taintsPerRun = 1000

// taintOld taints the nodes that are about to be replaced. The scheduler then prefers other nodes, so that a pod moves only
// once.
func (r *Remover) taintOld(ctx context.Context, workers []worker) error {
	todo := slices.DeleteFunc(slices.Clone(workers), func(w worker) bool {
		isOldNode := w.Old && w.hasNode && !w.Leaving
		return !isOldNode || w.node.Tainted
	})

	return forEach(todo[:min(len(todo), taintsPerRun)], func(_ int, w worker) error {
		r.tainted.add(w.ID)
		return r.cfg.Kubernetes.SetTaint(ctx, w.node, true)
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

// TaintStale taints the workers that were launched before an etcd restore, because pods might never start on them.
func (r *Remover) TaintStale(ctx context.Context) error {
	return r.taintInAllGroups(ctx, r.isStale)
}

// TaintHarmful taints the new nodes of a group that has halted because a workload fails on them. Otherwise they would attract that
// workload's pods from every old node that is lost.
func (r *Remover) TaintHarmful(ctx context.Context) error {
	var workers []worker
	for _, instance := range r.in.Instances {
		if node, hasNode := r.in.Kubernetes.Nodes.ByInstance[instance.ID]; hasNode && r.isHarmful(instance) {
			workers = append(workers, worker{Instance: pace.Instance{ID: instance.ID, Old: true}, node: node, hasNode: true})
		}
	}
	return r.taintOld(ctx, workers)
}

func (r *Remover) isHarmful(instance topology.Instance) bool {
	return instance.InService() && r.in.MarksOf(instance.Group).Halt.KeepsNodes && r.in.IsFromAttempt(instance)
}

// taintInAllGroups taints the matching old nodes of every group, not only of the group that is being rolled. An evicted pod
// should not land on any of them.
func (r *Remover) taintInAllGroups(ctx context.Context, matches func(topology.Instance) bool) error {
	nodes := r.in.Kubernetes.Nodes.ByInstance
	var workers []worker
	for _, instance := range r.in.Instances {
		node, known := nodes[instance.ID]
		node.Stale = r.isStale(instance)
		if matches(instance) && (r.IsOld(instance) || r.in.Plan.IsHeld(instance)) {
			workers = append(workers, worker{Instance: pace.Instance{ID: instance.ID, Old: true}, node: node, hasNode: known})
		}
	}
	return r.taintOld(ctx, workers)
}

// shouldKeepTaint reports whether a tainted node still needs its taint. removedSoon means that the plan is about to remove the
// node.
func (r *Remover) shouldKeepTaint(instance topology.Instance, removedSoon bool) bool {
	if r.tainted.has(instance.ID) || r.isStale(instance) || r.isHarmful(instance) { // a pod might never run on the latter two
		return true
	}
	return removedSoon && !r.overdue.has(instance.Owner().Name)
}
