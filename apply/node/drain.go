package node

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/topology"
)

// drainWorkers advances the drains of some workers of a group, and returns what is left of each, by instance ID. As in kops, no pod is
// evicted before its instance has left the load balancers of the group.
func (r *Remover) drainWorkers(ctx context.Context, group topology.Ref, workers []worker) (map[string]kubeclient.Progress, error) {
	for _, w := range workers {
		r.keepCordoned.add(w.ID)
	}

	connected, err := r.deregisterWorkers(ctx, workers)
	if err != nil {
		return nil, err
	}

	drains := map[string]kubeclient.Progress{}
	var evicting []worker
	for i, w := range workers {
		isForced := r.hasDrainedFor(w.node, r.in.Rolling[group].ForceAfter)
		if connected[i] != "" && !isForced {
			drains[w.ID] = r.flagOverdueDrain(group, w.node, kubeclient.Progress{Balancer: connected[i]})
		} else {
			evicting = append(evicting, w)
		}
	}

	left, err := r.evictFrom(ctx, group, evicting)
	if err != nil {
		return nil, err
	}
	for i, w := range evicting {
		drains[w.ID] = left[i]
	}
	return drains, nil
}

// evictFrom evicts the pods that may leave the workers now, and returns what is left on each. The first ones get the waves first.
func (r *Remover) evictFrom(ctx context.Context, group topology.Ref, workers []worker) ([]kubeclient.Progress, error) {
	keep := make([]kube.KeptPods, len(workers))
	for i, w := range workers {
		if !w.node.Ready || w.node.Stale {
			continue // its kubelet may never stop an evicted pod, so waiting for the successor could take for ever
		}
		if wait := askEvictions(r.cfg.Recorder, (*rollout.Evictions).AwaitEvidence); wait.IsSet() {
			return nil, condition.Wait(wait)
		}
		keep[i] = askEvictions(r.cfg.Recorder, func(e *rollout.Evictions) kube.KeptPods { return e.ClaimPods(w.ID) })
	}

	left := make([]kubeclient.Progress, len(workers))
	err := forEach(workers, func(i int, w worker) (err error) {
		left[i], err = r.drainNode(ctx, group, w.node, keep[i])
		if err != nil {
			return fmt.Errorf("drain %s: %w", w.ID, err)
		}
		if len(left[i].Terminating) > 0 {
			r.cfg.Recorder.stage(func(s *rollout.State) { s.Removals.RecordEviction(w.ID) })
		}
		if left[i].IsDrained() && w.node.Ready {
			left[i].DrainedAt, err = r.cfg.Kubernetes.RecordDrained(ctx, w.node)
		}
		return err
	})

	// The error can be ignored: if the rollout's state is not saved, no further node is terminated or drained in this reconcile.
	if len(workers) > 0 {
		_ = r.cfg.Recorder.flush(ctx)
	}
	return left, err
}

// drainNode advances the drain of a node of any role, and returns what is left.
func (r *Remover) drainNode(ctx context.Context, group topology.Ref, node kube.Node, keep kube.KeptPods) (kubeclient.Progress, error) {
	r.keepCordoned.add(node.Instance)
	settings := r.in.Rolling[group]
	progress, err := r.cfg.Kubernetes.Drain(ctx, node, kubeclient.DrainOptions{
		Unmanaged:  settings.Unmanaged,
		ForceAfter: settings.ForceAfter,
		Keep:       keep,
		Cache:      &r.drainCache,
	})

	// Even a drain that has failed partway can show that it is overdue.
	progress = r.flagOverdueDrain(group, node, progress)
	if err != nil {
		return kubeclient.Progress{}, err
	}
	return progress, nil
}

// flagOverdueDrain records the group as overdue if the drain has stalled. It then sets progress.Overdue if an operator must act,
// and otherwise the time by which the drain ends.
func (r *Remover) flagOverdueDrain(group topology.Ref, node kube.Node, progress kubeclient.Progress) kubeclient.Progress {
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
func (r *Remover) awaitsItsWave(node kube.Node, progress kubeclient.Progress) bool {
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
	if keepsPods && askEvictions(r.cfg.Recorder, func(e *rollout.Evictions) bool { return e.AwaitsFix(w.ID) }) {
		return true
	}

	isRefused := (keepsPods || len(w.progress.Blocked) > 0) && !r.awaitsItsWave(w.node, w.progress)
	return w.progress.BlockedForever || (isRefused && r.hasDrainStalled(group, w.node))
}

// hasDrainedFor reports whether the node has been draining for at least d. It returns false if d is zero.
func (r *Remover) hasDrainedFor(node kube.Node, d time.Duration) bool {
	return d > 0 && !node.Draining.IsZero() && r.cfg.Now().Sub(node.Draining) >= d
}
