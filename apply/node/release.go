package node

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// launch is the scaling process that a scale-down suspends: an autoscaler would bring back what leaves.
const launch = "Launch"

// suspendLaunches writes [topology.TagSuspended] first, so that the suspension is never forgotten. It leaves alone one that
// is not Quorate's.
func (r *Remover) suspendLaunches(ctx context.Context, live asgtypes.AutoScalingGroup) error {
	if !r.cfg.Proceeds || resource.GroupOf(live).Suspended {
		return nil
	}
	name := aws.ToString(live.AutoScalingGroupName)
	if err := r.groups.SetMark(ctx, name, topology.TagSuspended, launch); err != nil {
		return err
	}
	return r.groups.Suspend(ctx, name, []string{launch})
}

// ResumeLaunches ends the suspensions that this reconcile has not used. It is called after the last step.
func (r *Remover) ResumeLaunches(ctx context.Context) (errs error) {
	for group, marks := range r.cfg.Marks {
		if marks[topology.TagSuspended] != "" && !r.inUse.has(group.Name) {
			errs = errors.Join(errs, r.resumeLaunches(ctx, group.Name))
		}
	}
	return errs
}

func (r *Remover) resumeLaunches(ctx context.Context, group string) error {
	found, err := r.groups.Find(ctx, group)
	if err != nil {
		return err
	}
	if isDeleted := len(found) == 0 || aws.ToString(found[0].Status) != ""; isDeleted {
		return nil
	}
	if err := r.groups.Resume(ctx, group, []string{launch}); err != nil {
		return err
	}
	return r.groups.Unmark(ctx, group, []string{topology.TagSuspended})
}

// ReleaseNodes uncordons, registers and untaints the nodes that this reconcile has not used. It is called after the last step.
// stalled says that no rollout will go on soon, as after a halt. The control-plane nodes for which busy is true are left alone.
func (r *Remover) ReleaseNodes(ctx context.Context, stalled bool, busy func(topology.Instance) bool) (errs error) {
	nodes, _ := r.cfg.Health.Nodes()
	untainted := 0
	for _, m := range r.cfg.Instances {
		node := r.withRemovalReason(nodes[m.ID], m)
		serves := m.InService() || !m.Detached.IsZero() && !m.Gone()
		if !serves || m.Role == topology.ControlPlane && busy(m) {
			continue
		}
		goesSoon := r.cfg.Proceeds && !stalled && r.IsOld(m)
		if r.isUnused(m, node, goesSoon) {
			errs = errors.Join(errs, r.releaseWorker(ctx, m, node))
		}
		if node.Tainted && !r.keepsTaint(m, node, goesSoon) && untainted < taintsPerRun {
			errs = errors.Join(errs, r.cfg.Kubernetes.SetTaint(ctx, node, false))
			untainted++
		}
	}
	return errs
}

func (r *Remover) keepsTaint(m topology.Instance, node kube.Node, goesSoon bool) bool {
	switch {
	case r.tainted.has(m.ID), r.isStale(m): // a pod might never start on a stale node
		return true
	case !goesSoon, !node.HasTaint(), r.overdue.has(cmp.Or(m.Group, m.Detached).Name):
		return false
	}
	return !node.Surplus || r.scalesDown.Load()
}

// isUnused reports that a node has the marks of a drain that is not going on.
func (r *Remover) isUnused(m topology.Instance, node kube.Node, goesSoon bool) bool {
	switch {
	case r.inUse.has(m.ID):
		return false
	case node.Draining.IsZero():
		return node.SetAside && !r.IsOld(m)
	case goesSoon: // a short wait for something else does not undo a drain
		return r.hasDrainedFor(node, r.cfg.Rolling[cmp.Or(m.Group, m.Detached)].RecoveryLimit())
	}
	return true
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
	todo := slices.DeleteFunc(slices.Clone(workers), func(w worker) bool {
		isOldNode := w.Old && w.known && !w.Leaving
		return !isOldNode || w.node.HasTaint()
	})
	for _, w := range todo[:min(len(todo), taintsPerRun)] {
		r.tainted.add(w.ID)
		if err := r.cfg.Kubernetes.SetTaint(ctx, w.node, true); err != nil {
			return err
		}
	}
	return nil
}

// TaintStale taints the workers from before a restore. A pod might never start on them.
func (r *Remover) TaintStale(ctx context.Context) error {
	return r.taintInAllGroups(ctx, func(n kube.Node) bool { return n.Stale })
}

// taintInAllGroups does not go by the group whose turn it is: a pod that is evicted must land on none of these nodes.
func (r *Remover) taintInAllGroups(ctx context.Context, matches func(kube.Node) bool) error {
	nodes, _ := r.cfg.Health.Nodes()
	var workers []worker
	for _, m := range r.cfg.Instances {
		node, known := nodes[m.ID]
		if node = r.withRemovalReason(node, m); matches(node) && r.IsOld(m) {
			workers = append(workers, worker{Instance: pace.Instance{ID: m.ID, Old: true}, node: node, known: known})
		}
	}
	return r.taintOld(ctx, workers)
}
