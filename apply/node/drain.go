package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// drainWorker advances the drain of a worker, and returns what is left. As in kops, no pod is evicted before the instance has
// left the load balancers of its group.
func (r *Remover) drainWorker(ctx context.Context, group topology.Ref, w worker) (kube.Progress, error) {
	r.inUse.add(w.ID)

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
	r.inUse.add(node.Instance)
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

// deregisterWorker deregisters a worker from the load balancers of its group. It returns the name of one that still has
// connections to the instance, or "" if none has. If Quorate may not change a load balancer, it is skipped: Auto Scaling
// deregisters the instance at termination.
func (r *Remover) deregisterWorker(ctx context.Context, w worker) (stillConnected string, err error) {
	ctx = r.WithPermits(ctx, disruption.Finish, time.Now)
	refs := sortedRefs(w.balancers)
	states, err := r.cfg.Reader.Targets(ctx, refs, w.balancers)
	if err != nil {
		return "", err
	}

	for _, ref := range refs {
		state := states[ref][w.ID]
		if state == "" {
			continue
		}

		isDraining := state == actual.TargetDraining || state == actual.TargetUnhealthyDraining
		if !isDraining {
			err := r.aws.deregister(ctx, ref.Kind, w.balancers[ref], w.ID)
			if isDenied(err) {
				continue
			}
			if err != nil {
				return "", fmt.Errorf("deregister from %s: %w", ref.Name, err)
			}
		}
		stillConnected = ref.Name
	}
	return stillConnected, nil
}

// registerWorker registers an instance that returns to service with the load balancers of its group.
func (r *Remover) registerWorker(ctx context.Context, instance string, balancers topology.Bindings) error {
	attached := r.cfg.Resources.Balancers.WithBindings(balancers)
	for _, ref := range sortedRefs(balancers) {
		if err := attached.Register(ctx, ref, instance); err != nil && !isDenied(err) {
			return fmt.Errorf("register %s with %s: %w", instance, ref.Name, err)
		}
	}
	return nil
}

func isDenied(err error) bool { return awsapi.Code(err) == "AccessDenied" }

func sortedRefs(ids topology.Bindings) []topology.Ref {
	return topology.SortRefs(slices.Collect(maps.Keys(ids)))
}

// workerBalancers returns all load balancers that are attached to a group, including those that Quorate did not attach. It
// returns none if the group uses ELB health checks, because Auto Scaling would then terminate a deregistered instance in the
// middle of its drain.
func workerBalancers(live asgtypes.AutoScalingGroup) topology.Bindings {
	ids := topology.Bindings{}
	if strings.Contains(aws.ToString(live.HealthCheckType), "ELB") {
		return ids
	}

	for _, arn := range live.TargetGroupARNs {
		name := arn[strings.LastIndex(arn, ":")+1:]
		ids[topology.Ref{Kind: topology.KindTargetGroup, Name: name}] = arn
	}
	for _, name := range live.LoadBalancerNames {
		ids[topology.Ref{Kind: topology.KindClassicELB, Name: name}] = name
	}
	return ids
}
