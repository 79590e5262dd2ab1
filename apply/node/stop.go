package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// cordonWorkers cordons the workers of all stopping groups before any is drained, so that no pod moves to another worker only
// to be deleted again.
func (r *Remover) cordonWorkers(ctx context.Context) error {
	nodes, err := r.cfg.Kubernetes.Nodes(ctx)
	if err != nil {
		return condition.WaitIdle(condition.Of(condition.StopCannotDrain, "why", err))
	}
	r.cordoned = nodes

	for _, change := range r.in.Plan.Changes {
		if !change.Stops() {
			continue
		}

		for _, instance := range r.listWorkers(change.Ref) {
			node, known := nodes[instance.ID]
			if !known {
				continue
			}
			if _, err := r.cfg.Kubernetes.Cordon(ctx, node); err != nil {
				return err
			}
		}
	}
	return nil
}

// DrainForStop deletes the pods on a group's workers, with their grace period. It does not evict them: with no node left to move
// to, no PodDisruptionBudget could ever be met. It waits for a pod to terminate for at most quorate.dev/ready-within.
func (r *Remover) DrainForStop(ctx context.Context, group topology.AutoScalingGroup) error {
	workers := r.listWorkers(group.Ref())
	if len(workers) == 0 {
		return nil
	}
	if r.cfg.Kubernetes == nil {
		return condition.WaitIdle(r.in.RequireKubernetes(group))
	}

	r.cordonOnce.Do(func() { r.cordonErr = r.cordonWorkers(ctx) })
	if r.cordonErr != nil {
		return r.cordonErr
	}

	var waits []condition.Condition
	for _, instance := range workers {
		node, known := r.cordoned[instance.ID]
		if !known || hasDrainedFor(node, r.in.Rolling[group.Ref()].RecoveryLimit(), r.cfg.Now()) {
			continue
		}

		progress, err := r.cfg.Kubernetes.Drain(ctx, node, kubeclient.DrainOptions{Unmanaged: true, DisableEviction: true})
		if err != nil {
			return fmt.Errorf("delete the pods of %s: %w", instance.ID, err)
		}
		if !progress.IsDrained() {
			waits = append(waits, progress.WaitCondition(instance.ID, instance.Zone))
		}
	}

	if len(waits) > 0 {
		return condition.Wait(waits[0].Prefix("stopping: "))
	}
	return nil
}

// listWorkers returns the instances of a group that can run pods, including detached ones.
func (r *Remover) listWorkers(group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(r.in.InstancesOf(group), func(instance topology.Instance) bool {
		return !instance.Role.RunsWorkloads() || instance.IsGone()
	})
}
