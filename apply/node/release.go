package node

import (
	"context"
	"errors"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// KeepForWorkers notes what the removal of a group's workers still uses, so that the end of the reconcile does not give it back. wait is
// what the group waits for.
func (r *Remover) KeepForWorkers(remove action.RemoveWorkers, workers []*Worker, wait condition.Condition) {
	isOverdue := false
	for _, w := range workers {
		r.keepCordoned.add(w.ID)
		if w.HasStalled() {
			isOverdue = true
			r.overdue.add(w.Owner().Name)
		}
	}

	// The plan does not list the instances of a rollback as old, and their drains must stay postponed.
	for _, id := range remove.Instances {
		if r.in.Kubernetes.Nodes.ByInstance[id].DrainPostponed && remove.Reason == action.ForRollback {
			r.keepCordoned.add(id)
		}
	}

	// Launches stay suspended only while a scale-down is likely to advance soon.
	isHeld := wait.Who.IsPerson() || wait.Is(condition.WorkersStayFirst, condition.NodesNeeded, condition.TargetsNeeded)
	isStuck := r.in.Limits.Stalled || isOverdue || isHeld
	if remove.Reason == action.ForScaleDown && r.in.Mode.AppliesPlan() && !isStuck {
		r.keepSuspended.add(remove.Group.Ref().Name)
	}
}

// ReleaseWaitingDrains makes [Remover.ReleaseNodes] undo the drains that stand still, because another group's drain waits for them.
func (r *Remover) ReleaseWaitingDrains() { r.budgetWanted.Store(true) }

// ReleaseNodes uncordons, registers and untaints the nodes that this reconcile is not removing. It is called after the last
// step. stalled means that no rollout will continue soon, for example because one has failed. Control-plane nodes for which busy
// returns true are skipped.
func (r *Remover) ReleaseNodes(ctx context.Context, stalled bool, busy func(topology.Instance) bool) error {
	var errs []error
	nodes := r.in.Kubernetes.Nodes.ByInstance
	var tainted []kube.Node
	for _, instance := range r.in.Instances {
		node := nodes[instance.ID]
		runsDetached := !instance.Detached.IsZero() && !instance.IsGone()
		if !instance.InService() && !runsDetached {
			continue
		}
		if instance.Role == topology.ControlPlane && busy(instance) {
			continue
		}

		isDue := r.in.Mode.AppliesPlan() && r.in.Dispositions[instance.ID] != groupstatus.Keep && !r.in.IsSkipped(instance.Owner())
		removedSoon := isDue && !stalled
		if r.shouldUndoDrain(instance, node, removedSoon) {
			errs = append(errs, r.undoDrain(ctx, instance, node))
		}
		if node.Tainted && !r.shouldKeepTaint(instance, removedSoon) && len(tainted) < patchesPerRun {
			tainted = append(tainted, node)
		}
	}

	errs = append(errs, r.untaint(ctx, tainted))
	return errors.Join(errs...)
}

// shouldUndoDrain reports whether a node whose drain has begun, or was postponed, returns to service.
func (r *Remover) shouldUndoDrain(instance topology.Instance, node kube.Node, removedSoon bool) bool {
	switch {
	case r.keepCordoned.has(instance.ID):
		return false // this reconcile is working on it
	case node.Draining.IsZero():
		return node.DrainPostponed && r.in.Dispositions[instance.ID] == groupstatus.Keep
	case r.budgetWanted.Load():
		return true // a drain that stands still must not keep another group's drain waiting
	}

	// A short wait for something else does not undo a drain.
	return !removedSoon
}

// undoDrain returns a node that was being drained to service: it registers a worker with its load balancers again, and
// uncordons the node.
func (r *Remover) undoDrain(ctx context.Context, instance topology.Instance, node kube.Node) error {
	if instance.Role != topology.ControlPlane && !node.Draining.IsZero() {
		if err := r.registerWorker(ctx, instance); err != nil {
			return err
		}
	}
	return r.cfg.Kubernetes.Uncordon(ctx, node)
}

// CleanUp resumes the launches that Quorate has suspended, and removes its taints and its protection of surges. It is for a command
// that ends before the rollout does. As with kops, a node in the middle of its drain stays cordoned.
func (r *Remover) CleanUp(ctx context.Context) error {
	errs := []error{r.ResumeLaunches(ctx)}
	if r.cfg.Kubernetes == nil {
		return errs[0]
	}

	nodes, err := r.cfg.Kubernetes.Nodes(ctx)
	if err != nil {
		return errors.Join(append(errs, err)...)
	}

	var tainted []kube.Node
	for _, instance := range r.in.Instances {
		node := nodes[instance.ID]
		if node.ProtectedAsSurge {
			errs = append(errs, r.cfg.Kubernetes.ProtectAsSurge(ctx, node, false))
		}
		if node.Tainted && !r.in.PredatesRestore(instance) { // a pod might never start on a node from before an etcd restore
			tainted = append(tainted, node)
		}
	}
	return errors.Join(append(errs, r.untaint(ctx, tainted))...)
}
