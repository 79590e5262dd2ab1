package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/topology"
)

// Release returns the nodes to service that Quorate began to drain and that stay: the commit was reverted, or the rollout
// halted. goes says which instances are still to be removed, and inRepair which ones a repair may be draining.
func (r *Remover) Release(ctx context.Context, halted bool, goes, inRepair func(topology.Instance) bool) (released bool, errs []error) {
	nodes, _ := r.cfg.Health.Nodes()
	for _, m := range r.cfg.Instances {
		node, serves := nodes[m.ID], m.InService() || !m.Detached.IsZero() && !m.Gone()
		if node.Draining.IsZero() && !node.SetAside || !serves || goes(m) && (!halted || m.Role == topology.ControlPlane) || inRepair(m) {
			continue
		}
		released = true
		errs = append(errs, r.releaseWorker(ctx, m, node))
	}
	return released, append(errs, cmp.Or(r.untaint(ctx, nodes, halted, goes), r.taintStale(ctx, nodes, halted, goes)))
}

// releaseWorker returns a node to service that was being drained.
func (r *Remover) releaseWorker(ctx context.Context, m topology.Instance, node kube.Node) error {
	if group, attached := topology.Find[topology.AutoScalingGroup](r.cfg.Have, m.Group); attached && group.Role != topology.ControlPlane && !node.Draining.IsZero() {
		live, err := r.groups.Live(ctx, group)
		if err != nil {
			return err
		}
		if err := r.registerWorker(ctx, m.ID, workerBalancers(live)); err != nil {
			return err
		}
	}
	return r.cfg.Kubernetes.Release(ctx, node)
}

// taintsPerRun keeps a step of a large group well within its timeout.
const taintsPerRun = 100

// taintOld makes the scheduler prefer other nodes to those that are replaced next, so that a pod moves only once.
func (r *Remover) taintOld(ctx context.Context, workers []worker) error {
	todo := slices.DeleteFunc(slices.Clone(workers), func(w worker) bool { return !w.Old || !w.known || w.Leaving || w.node.Tainted })
	for _, w := range todo[:min(len(todo), taintsPerRun)] {
		if err := r.cfg.Kubernetes.SetTaint(ctx, w.node, true); err != nil {
			return err
		}
	}
	return nil
}

// untaint removes that taint from the nodes that stay: the commit was reverted, or the rollout has halted.
func (r *Remover) untaint(ctx context.Context, nodes map[string]kube.Node, halted bool, goes func(topology.Instance) bool) error {
	done := 0
	for _, m := range r.cfg.Instances {
		if node := nodes[m.ID]; node.Tainted && !m.Gone() && (halted || !goes(m)) && done < taintsPerRun {
			if err := r.cfg.Kubernetes.SetTaint(ctx, node, false); err != nil {
				return err
			}
			done++
		}
	}
	return nil
}

// taintStale taints the stale workers of all groups at once, and not only of the one whose turn it is: a pod that is evicted
// must not land on any of them.
func (r *Remover) taintStale(ctx context.Context, nodes map[string]kube.Node, halted bool, goes func(topology.Instance) bool) error {
	var workers []worker
	for _, m := range r.cfg.Instances {
		if node, known := nodes[m.ID]; r.isStale(m) && goes(m) && r.cfg.Proceeds && !halted {
			node.Stale = true
			workers = append(workers, worker{Instance: pace.Instance{Old: true}, node: node, known: known})
		}
	}
	return r.taintOld(ctx, workers)
}
