package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// launchProcess is the Auto Scaling process that a scale-down suspends. Otherwise an autoscaler would replace the removed
// instances.
const launchProcess = "Launch"

// suspendLaunches suspends the group's Launch process. It tags the group first, so that a later reconcile knows to resume the
// process. It does nothing if launches are already suspended, so it never takes over a user's suspension.
func (r *Remover) suspendLaunches(ctx context.Context, live asgtypes.AutoScalingGroup) error {
	if !r.in.Mode.AppliesPlan() || actual.GroupOf(live).Suspended {
		return nil
	}

	name := aws.ToString(live.AutoScalingGroupName)
	if err := r.groups.SetMark(ctx, name, topology.TagSuspended, launchProcess); err != nil {
		return fmt.Errorf("record that launches are suspended: %w", err)
	}
	return r.groups.Suspend(ctx, name, []string{launchProcess})
}

// ResumeLaunches resumes launches in the groups that Quorate has suspended, unless this reconcile still needs the suspension.
// It is called after the last step.
func (r *Remover) ResumeLaunches(ctx context.Context) error {
	var errs []error
	for group, marks := range r.in.Facts.Marks {
		if marks[topology.TagSuspended] == "" || r.inUse.has(group.Name) {
			continue
		}
		if err := r.resumeLaunches(ctx, group.Name); err != nil {
			errs = append(errs, fmt.Errorf("resume the launches of %s: %w", group.Name, err))
		}
	}
	return errors.Join(errs...)
}

func (r *Remover) resumeLaunches(ctx context.Context, group string) error {
	found, err := r.groups.Find(ctx, group)
	if err != nil {
		return err
	}
	if len(found) == 0 || isBeingDeleted(found[0]) {
		return nil
	}

	if err := r.groups.Resume(ctx, group, []string{launchProcess}); err != nil {
		return err
	}
	// The tag is removed last, so that a later reconcile tries again if resuming fails.
	return r.groups.Unmark(ctx, group, []string{topology.TagSuspended})
}

// ReleaseNodes uncordons, registers and untaints the nodes that this reconcile is not removing. It is called after the last
// step. stalled means that no rollout will continue soon, for example because one has failed. Control-plane nodes for which busy
// returns true are skipped.
func (r *Remover) ReleaseNodes(ctx context.Context, stalled bool, busy func(topology.Instance) bool) error {
	var errs []error
	nodes := r.in.Kubernetes.Nodes.ByInstance
	untainted := 0
	for _, instance := range r.in.Instances {
		node := nodes[instance.ID]
		isServing := instance.InService() || (!instance.Detached.IsZero() && !instance.IsGone())
		if !isServing || (instance.Role == topology.ControlPlane && busy(instance)) {
			continue
		}

		removedSoon := r.in.Mode.AppliesPlan() && !stalled && r.IsOld(instance) && !r.in.IsSetAside(instance.Owner())
		if r.hasAbandonedDrain(instance, node, removedSoon) {
			errs = append(errs, r.releaseWorker(ctx, instance, node))
		}
		if node.Tainted && !r.shouldKeepTaint(instance, removedSoon) && untainted < taintsPerRun {
			errs = append(errs, r.cfg.Kubernetes.SetTaint(ctx, node, false))
			untainted++
		}
	}
	return errors.Join(errs...)
}

// shouldKeepTaint reports whether a tainted node still needs its taint. removedSoon means that the plan is about to remove the
// node.
func (r *Remover) shouldKeepTaint(instance topology.Instance, removedSoon bool) bool {
	if r.tainted.has(instance.ID) || r.isStale(instance) { // a pod might never start on a node from before an etcd restore
		return true
	}
	return removedSoon && !r.overdue.has(instance.Owner().Name)
}

// GiveBack resumes the launches that Quorate has suspended, and removes its taints. It is for a command that ends before the
// rollout does. As with kops, a node in the middle of its drain stays cordoned.
func (r *Remover) GiveBack(ctx context.Context) error {
	resumeErr := r.ResumeLaunches(ctx)
	untaintErr := r.removeTaints(ctx)
	return errors.Join(resumeErr, untaintErr)
}

// removeTaints untaints all nodes, except those from before an etcd restore.
func (r *Remover) removeTaints(ctx context.Context) error {
	if r.cfg.Kubernetes == nil {
		return nil
	}

	nodes, err := r.cfg.Kubernetes.Nodes(ctx)
	if err != nil {
		return err
	}

	var errs []error
	for _, instance := range r.in.Instances {
		if node := nodes[instance.ID]; node.Tainted && !r.isStale(instance) {
			errs = append(errs, r.cfg.Kubernetes.SetTaint(ctx, node, false))
		}
	}
	return errors.Join(errs...)
}

// hasAbandonedDrain reports whether a node is marked as draining or as having a postponed drain, although no removal is working
// on it any more.
func (r *Remover) hasAbandonedDrain(instance topology.Instance, node kube.Node, removedSoon bool) bool {
	switch {
	case r.inUse.has(instance.ID):
		return false
	case node.Draining.IsZero():
		return node.DrainPostponed && !r.IsOld(instance)
	}

	// A short wait for something else does not undo a drain.
	return !removedSoon || r.budgetWanted.Load()
}

// releaseWorker returns a node that was being drained to service: it registers a worker with its load balancers again, and
// uncordons the node.
func (r *Remover) releaseWorker(ctx context.Context, instance topology.Instance, node kube.Node) error {
	group, attached := topology.Find[topology.AutoScalingGroup](r.in.Have(), instance.Group)
	if attached && group.Role != topology.ControlPlane && !node.Draining.IsZero() {
		live, err := r.groups.Describe(ctx, group)
		if err != nil {
			return fmt.Errorf("find the load balancers of %s: %w", instance.ID, err)
		}
		if err := r.registerWorker(ctx, instance.ID, workerBalancers(live)); err != nil {
			return err
		}
	}
	return r.cfg.Kubernetes.Uncordon(ctx, node)
}

// taintsPerRun limits how many taints are set or removed at once, which keeps the step of a large group well within its
// timeout.
const taintsPerRun = 100

// taintOld taints the nodes that are about to be replaced. The scheduler then prefers other nodes, so that a pod moves only
// once.
func (r *Remover) taintOld(ctx context.Context, workers []worker) error {
	todo := slices.DeleteFunc(slices.Clone(workers), func(w worker) bool {
		isOldNode := w.Old && w.hasNode && !w.Leaving
		return !isOldNode || w.node.Tainted
	})

	for _, w := range todo[:min(len(todo), taintsPerRun)] {
		r.tainted.add(w.ID)
		if err := r.cfg.Kubernetes.SetTaint(ctx, w.node, true); err != nil {
			return err
		}
	}
	return nil
}

// TaintStale taints the workers that were launched before an etcd restore, because pods might never start on them.
func (r *Remover) TaintStale(ctx context.Context) error {
	return r.taintInAllGroups(ctx, r.isStale)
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
