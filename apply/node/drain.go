package node

import (
	"context"
	"time"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// drainWorker advances the drain of a worker, and returns what is left. As in kops, no pod is evicted before the instance has
// left the load balancers of its group.
func (r *Remover) drainWorker(ctx context.Context, group topology.Ref, w worker) (kube.Progress, error) {
	r.keepCordoned.add(w.ID)

	if len(w.balancers) > 0 {
		// Cordon first: after a restart, that is how Quorate finds the node to register it again.
		if err := r.cfg.Kubernetes.Cordon(ctx, w.node); err != nil {
			return kube.Progress{}, err
		}

		balancer, err := r.deregisterWorker(ctx, w)
		if err != nil {
			return kube.Progress{}, err
		}

		isForced := r.hasDrainedFor(w.node, r.in.Rolling[group].ForceAfter)
		if balancer != "" && !isForced {
			return r.flagOverdueDrain(group, w.node, kube.Progress{Balancer: balancer}), nil
		}
	}

	// A stale kubelet may never stop an evicted pod, so waiting for its successor could take for ever.
	var keep kube.KeptPods
	if w.node.Ready && !w.node.Stale {
		if wait := Ask(r.cfg.Recorder, (*rollout.Tracker).AwaitEvidence); wait.IsSet() {
			return kube.Progress{}, condition.Wait(wait)
		}
		keep = Ask(r.cfg.Recorder, func(t *rollout.Tracker) kube.KeptPods { return t.ClaimEvictions(w.ID) })
	}

	progress, err := r.drainNode(ctx, group, w.node, keep)
	if err != nil {
		return kube.Progress{}, err
	}
	if len(progress.Terminating) == 0 {
		return progress, nil
	}

	// The error can be ignored: if the rollout's state is not saved, no further node is terminated or drained in this reconcile.
	_ = r.cfg.Recorder.Update(ctx, func(t *rollout.Tracker) { t.RecordEviction(w.ID) })
	return progress, nil
}

// drainNode advances the drain of a node of any role, and returns what is left.
func (r *Remover) drainNode(ctx context.Context, group topology.Ref, node kube.Node, keep kube.KeptPods) (kube.Progress, error) {
	r.keepCordoned.add(node.Instance)
	settings := r.in.Rolling[group]
	progress, err := r.cfg.Kubernetes.Drain(ctx, node, kube.DrainOptions{
		Unmanaged:  settings.Unmanaged,
		ForceAfter: settings.ForceAfter,
		Keep:       keep,
	})

	// Even a drain that has failed partway can show that it is overdue.
	progress = r.flagOverdueDrain(group, node, progress)
	if err != nil {
		return kube.Progress{}, err
	}
	return progress, nil
}

// flagOverdueDrain records the group as overdue if the drain has stalled. It then sets progress.Overdue if an operator must act,
// and otherwise the time by which the drain ends.
func (r *Remover) flagOverdueDrain(group topology.Ref, node kube.Node, progress kube.Progress) kube.Progress {
	if progress.IsDrained() || !r.hasDrainStalled(group, node) || r.awaitsItsWave(node, progress) {
		return progress
	}
	r.overdue.add(group.Name)

	switch forceAfter := r.in.Rolling[group].ForceAfter; {
	case forceAfter > 0:
		progress.EndsBy = node.Draining.Add(forceAfter)
	case progress.EndsByItself():
		progress.EndsBy = progress.GraceEnds
	default:
		progress.Overdue = true
	}
	return progress
}

// awaitsItsWave reports whether a drain only waits for workloads that are within their time limit. The nodes of a batch share the
// waves, so one of them can stand still for long while all is well.
func (r *Remover) awaitsItsWave(node kube.Node, progress kube.Progress) bool {
	if len(progress.Kept.LaterWaves) == 0 || len(progress.Blocked)+len(progress.Lingering) > 0 {
		return false
	}

	cause := r.cfg.Recorder.explainKept(node.Instance, progress)
	return !cause.Is(condition.HealthRegressed)
}

// hasDrainStalled reports whether no pod has left a draining node for quorate.dev/ready-within.
func (r *Remover) hasDrainStalled(group topology.Ref, node kube.Node) bool {
	lastAdvance := r.in.Limits.DrainAdvanced[node.Instance]
	return r.hasDrainedFor(node, lastAdvance+r.in.Rolling[group].RecoveryLimit())
}

// isBlocked reports whether other nodes should be drained first. A budget that only spaces evictions out is no reason.
func (r *Remover) isBlocked(group topology.Ref, w worker) bool {
	keepsPods := len(w.progress.Kept.All()) > 0
	if keepsPods && Ask(r.cfg.Recorder, func(t *rollout.Tracker) bool { return t.AwaitsFix(w.ID) }) {
		return true
	}

	isRefused := (keepsPods || len(w.progress.Blocked) > 0) && !r.awaitsItsWave(w.node, w.progress)
	return w.progress.BlockedForever || (isRefused && r.hasDrainStalled(group, w.node))
}

// hasDrainedFor reports whether the node has been draining for at least d. It returns false if d is zero.
func (r *Remover) hasDrainedFor(node kube.Node, d time.Duration) bool {
	return d > 0 && !node.Draining.IsZero() && r.cfg.Now().Sub(node.Draining) >= d
}
