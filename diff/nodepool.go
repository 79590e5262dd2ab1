package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// planNodePools plans the removal of the instances that Karpenter would not replace by itself, or would remove all at once.
func (p Policy) planNodePools(plan *Plan, instances []topology.Instance) {
	if p.Stopped {
		return
	}

	stored := karpenter.ReadAddon(p.have)
	for _, ref := range topology.NodePoolsIn(p.Rolling) {
		p.planPoolRoll(plan, stored.Pool(ref.Name), instances)
	}
	for _, pool := range stored.Pools() {
		if _, isWanted := p.Rolling[pool.Ref()]; !isWanted {
			p.planPoolDeletion(plan, pool, instances)
		}
	}

	for _, instance := range instances {
		isPlanned := ContainsInstance(plan.Change(instance.Pool).Old, instance) || plan.IsHeld(instance)
		if instance.Pool.IsZero() || instance.IsGone() || isPlanned {
			continue
		}

		pool := topology.NodePool{Name: instance.Pool.Name}
		if p.Drifted[instance.ID] || p.requestedReason(pool, instance) != "" {
			plan.LeftToKarpenter = append(plan.LeftToKarpenter, instance.ID)
		}
	}
}

// planPoolRoll plans the replacement of the instances that are outdated for a reason that Karpenter does not know.
func (p Policy) planPoolRoll(plan *Plan, pool topology.NodePool, instances []topology.Instance) {
	members := topology.ActiveInstances(pool.Ref(), instances)
	change := Change{Ref: pool.Ref(), Want: pool, Have: pool}
	for _, instance := range slices.SortedFunc(slices.Values(members), compareByAge) {
		if why := p.requestedReason(pool, instance); why != "" {
			change.Old = append(change.Old, OldInstance{Instance: instance, Reason: why})
		}
	}

	change.Fields = oldInstancesChange(pool, change.Old)
	change.updateEffect()
	p.addChange(plan, change, instances)
}

// planPoolDeletion plans the drain of a deleted group's instances. The first plan without them takes the pool out of the addon.
func (p Policy) planPoolDeletion(plan *Plan, pool topology.NodePool, instances []topology.Instance) {
	if p.KeepUnwanted {
		plan.Kept = append(plan.Kept, Kept{Ref: pool.Ref(), Reason: pruneDisabledReason})
		return
	}

	change := Change{Ref: pool.Ref(), Effect: Delete, Have: pool, Reason: condition.Of(condition.NoLongerWanted)}
	change.drainFirst(karpenter.InstancesOf(pool, instances))
	if len(change.Old) > 0 {
		plan.Changes = append(plan.Changes, change)
	}
}

// refuseOrphanedPools forbids switching Karpenter off while a deleted group has instances. Only its addon records such a group, so
// no later plan would drain them or mention them.
func (p Policy) refuseOrphanedPools(c *Change, instances []topology.Instance) {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	if want.Path != clusterFile || !disablesKarpenter(want, have) {
		return
	}

	for _, instance := range instances {
		_, isWanted := p.Rolling[instance.Pool]
		if !instance.Pool.IsZero() && !instance.IsGone() && !isWanted {
			c.forbid(condition.Of(condition.KarpenterStillNeeded, "group", instance.Pool.Name))
			return
		}
	}
}

// refusePoolModeChange forbids an addon in which an existing node pool gains or loses spec.replicas. Karpenter's CRD rejects that,
// so the control plane would fail to apply the addon from then on.
func (c *Change) refusePoolModeChange() {
	if !c.ReplacesKarpenterNodes() {
		return
	}

	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	stored := karpenter.ParseAddon(have.Content).Pools()

	for _, pool := range karpenter.ParseAddon(want.Content).Pools() {
		hasOtherMode := func(old topology.NodePool) bool { return old.Name == pool.Name && old.IsStatic() != pool.IsStatic() }
		if slices.ContainsFunc(stored, hasOtherMode) {
			c.forbid(condition.Of(condition.NodePoolModeChanged, "group", pool.Name))
			return
		}
	}
}

// countDisrupted returns how many instances Karpenter replaces or removes by itself, once the change has written its addon.
func countDisrupted(c Change, instances []topology.Instance) int {
	if !c.ReplacesKarpenterNodes() {
		return 0
	}

	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	stored := karpenter.ParseAddon(have.Content)

	count := 0
	for _, pool := range karpenter.ParseAddon(want.Content).Pools() {
		size := len(karpenter.InstancesOf(pool, instances))
		if pool.Template != stored.Pool(pool.Name).Template {
			count += size
		} else if pool.IsStatic() {
			count += max(0, size-pool.Replicas)
		}
	}
	return count
}

// IsNodePool reports whether the change removes instances of one of Karpenter's groups.
func (c Change) IsNodePool() bool { return c.Ref.Kind == topology.KindNodePool }

// DeletesNodePool reports whether the change drains one of Karpenter's groups that the manifests no longer have.
func (c Change) DeletesNodePool() bool { return c.IsNodePool() && c.Effect == Delete }

// KarpenterNotice returns the notice that names the instances in [Plan.LeftToKarpenter], or zero if there are none.
func (p Plan) KarpenterNotice() condition.Condition {
	if len(p.LeftToKarpenter) == 0 {
		return condition.Condition{}
	}

	nodes := printable.Count(len(p.LeftToKarpenter), "outdated node is", "outdated nodes are")
	instances := printable.JoinFirst(p.LeftToKarpenter, 3, ", ")
	return condition.Of(condition.NodesLeftToKarpenter, "nodes", nodes, "instances", instances)
}
