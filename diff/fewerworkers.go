package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// LeavesFewerWorkers reports whether one of the plan's changes removes workers without replacing them. capacity is the desired
// capacity of the change's Auto Scaling group, if it has one. It includes the workers that are still being launched.
func (p Plan) LeavesFewerWorkers(c Change, capacity int) bool {
	if c.ReplacesKarpenterNodes() {
		return c.shrinksStaticPool() || slices.ContainsFunc(p.Changes, Change.DeletesNodePool)
	}

	have, isGroup := c.Have.(topology.AutoScalingGroup)
	if !isGroup || !have.Role.RunsWorkloads() {
		return false
	}
	if c.Effect == Delete {
		return capacity > 0
	}

	want, _ := c.Want.(topology.AutoScalingGroup)
	return c.Has("max") && want.Max < capacity
}

// shrinksStaticPool reports whether a change of Karpenter's addon lowers the replicas of a pool.
func (c Change) shrinksStaticPool() bool {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	stored := karpenter.ParseAddon(have.Content)

	return slices.ContainsFunc(karpenter.ParseAddon(want.Content).Pools(), func(pool topology.NodePool) bool {
		return pool.Replicas < stored.Pool(pool.Name).Replicas
	})
}
