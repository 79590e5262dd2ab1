package node

import (
	"context"
	"slices"
	"sync"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Stop drains the workers of a cluster that is being scaled to zero.
type Stop struct {
	r      *Remover
	cordon func() (map[string]kube.Node, error)
}

// NewStop returns a Stop. It makes no API call. ctx is used later to cordon the workers, which happens once for all groups.
func (r *Remover) NewStop(ctx context.Context) *Stop {
	s := &Stop{r: r}
	s.cordon = sync.OnceValues(func() (map[string]kube.Node, error) { return s.cordonWorkers(ctx) })
	return s
}

// listWorkers returns the instances of a group that can run pods, including detached ones.
func (s *Stop) listWorkers(group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(slices.Clone(s.r.cfg.Instances), func(m topology.Instance) bool {
		inGroup := m.Group == group || m.Detached == group
		runsPods := m.Role.RunsWorkloads() && !m.IsGone() && !m.IsInWarmPool()
		return !inGroup || !runsPods
	})
}

// cordonWorkers cordons the workers of all stopping groups before any is drained, so that no pod moves to another worker only
// to be deleted again. It returns all nodes by instance ID.
func (s *Stop) cordonWorkers(ctx context.Context) (map[string]kube.Node, error) {
	nodes, err := s.r.cfg.Kubernetes.Nodes(ctx)
	if err != nil {
		return nil, condition.WaitIdle(condition.Of(condition.StopCannotDrain, "why", err))
	}
	for _, c := range s.r.cfg.Plan.Changes {
		for _, m := range s.listWorkers(c.Ref) {
			if node, known := nodes[m.ID]; known && c.Stops() {
				if err := s.r.cfg.Kubernetes.Cordon(ctx, node); err != nil {
					return nil, err
				}
			}
		}
	}
	return nodes, nil
}

// DrainGroup deletes the pods on a group's workers, with their grace period. It does not evict them: with no node left to move
// to, no PodDisruptionBudget could ever be met. It waits for a pod to terminate for at most quorate.dev/ready-within.
func (s *Stop) DrainGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	workers := s.listWorkers(group.Ref())
	if len(workers) == 0 {
		return nil
	}
	if s.r.cfg.Kubernetes == nil {
		return s.r.requireKubernetes(group)
	}
	nodes, err := s.cordon()
	if err != nil {
		return err
	}
	var waits []condition.Condition
	for _, m := range workers {
		node, known := nodes[m.ID]
		if !known || s.r.hasDrainedFor(node, s.r.cfg.Rolling[group.Ref()].RecoveryLimit()) {
			continue
		}
		progress, err := s.r.cfg.Kubernetes.Drain(ctx, node, kube.DrainOptions{Unmanaged: true, DisableEviction: true})
		if err != nil {
			return err
		}
		if !progress.IsDrained() {
			waits = append(waits, progress.WaitCondition(m.ID, m.Zone))
		}
	}
	if len(waits) > 0 {
		return condition.Wait(waits[0].Prefix("stopping: "))
	}
	return nil
}
