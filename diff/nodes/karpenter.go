package nodes

import (
	"regexp"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// PlanNodePools plans the removal of the instances that Karpenter would not replace by itself, or would remove all at once.
func PlanNodePools(in diff.Input, plan *diff.Plan) {
	if in.Stopped {
		return
	}

	stored := karpenter.ReadAddon(in.Have)
	for _, ref := range topology.NodePoolsIn(in.Rolling) {
		planPoolRoll(in, plan, stored.Pool(ref.Name))
	}
	for _, pool := range stored.Pools() {
		if _, isWanted := in.Rolling[pool.Ref()]; !isWanted {
			planPoolDeletion(in, plan, pool)
		}
	}

	for _, instance := range in.Instances {
		isPlanned := diff.ContainsInstance(plan.Change(instance.Pool).Old, instance) || plan.IsHeld(instance)
		if instance.Pool.IsZero() || instance.IsGone() || isPlanned {
			continue
		}

		pool := topology.NodePool{Name: instance.Pool.Name}
		if in.Drifted[instance.ID] || requestedReason(in, pool, instance) != "" {
			plan.LeftToKarpenter = append(plan.LeftToKarpenter, instance.ID)
		}
	}
}

// planPoolRoll plans the replacement of the instances that are outdated for a reason that Karpenter does not know.
func planPoolRoll(in diff.Input, plan *diff.Plan, pool topology.NodePool) {
	members := topology.ActiveInstances(pool.Ref(), in.Instances)
	change := diff.Change{Ref: pool.Ref(), Want: pool, Have: pool}
	for _, instance := range slices.SortedFunc(slices.Values(members), compareByAge) {
		why := requestedReason(in, pool, instance)
		if why == "" && in.Drifted[instance.ID] && in.Rolling[pool.Ref()].Held {
			why = "Karpenter has found it outdated"
		}
		if why != "" {
			change.Old = append(change.Old, diff.OldInstance{Instance: instance, Reason: why})
		}
	}

	change.Fields = diff.DescribeOldInstances(pool, change.Old)
	change.UpdateEffect()
	Hold(in, plan, &change)
	if change.Effect != diff.None {
		plan.Changes = append(plan.Changes, change)
	}
}

// planPoolDeletion plans the drain of a deleted group's instances. The first plan without them takes the pool out of the addon.
func planPoolDeletion(in diff.Input, plan *diff.Plan, pool topology.NodePool) {
	if in.KeepUnwanted {
		plan.Kept = append(plan.Kept, diff.Kept{Ref: pool.Ref(), Reason: diff.PruneDisabledReason})
		return
	}

	change := diff.Change{Ref: pool.Ref(), Effect: diff.Delete, Have: pool, Reason: condition.Of(condition.NoLongerWanted)}
	drainFirst(&change, karpenter.InstancesOf(pool, in.Instances))
	if len(change.Old) > 0 {
		plan.Changes = append(plan.Changes, change)
	}
}

// CheckKarpenter adds to the change of a state store file what it means for Karpenter's instances, and forbids it if Karpenter could
// no longer manage them.
func CheckKarpenter(in diff.Input, plan *diff.Plan, c *diff.Change) {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)

	if want.Ref() == diff.CompletedSpecRef && disablesKarpenter(want, have) {
		refuseOrphanedPools(in, c)

		isKarpenters := func(instance topology.Instance) bool { return instance.NodePool != "" && !instance.IsGone() }
		if slices.ContainsFunc(in.Instances, isKarpenters) {
			plan.AddNote(c.Ref,
				"Karpenter is switched off, and its instances keep running; have it terminate them first: kubectl delete nodepools --all")
		}
	}
	if !c.ReplacesKarpenterNodes() {
		return
	}

	wanted := karpenter.ParseAddon(want.Content)
	stored := karpenter.ParseAddon(have.Content)
	if refusal := checkPoolModes(wanted, stored); refusal.IsSet() {
		c.Refuse(refusal)
		return
	}

	c.Disrupted = countDisrupted(wanted, stored, in.Instances)
	note := "Karpenter then replaces or terminates the nodes that no longer match, at its own pace"
	if slices.ContainsFunc(wanted.Pools(), func(pool topology.NodePool) bool { return wanted.IsHeld(pool.Name) }) {
		note += "; held groups keep their outdated nodes"
	}
	plan.AddNote(c.Ref, note)
}

// refuseOrphanedPools forbids switching Karpenter off while a deleted group has instances. Only its addon records such a group, so
// no later plan would drain them or mention them.
func refuseOrphanedPools(in diff.Input, c *diff.Change) {
	for _, instance := range in.Instances {
		_, isWanted := in.Rolling[instance.Pool]
		if !instance.Pool.IsZero() && !instance.IsGone() && !isWanted {
			c.Refuse(condition.Of(condition.KarpenterStillNeeded, "group", instance.Pool.Name))
			return
		}
	}
}

// checkPoolModes returns the reason to refuse an addon in which an existing node pool gains or loses spec.replicas. Karpenter's CRD
// rejects that, so the control plane would fail to apply the addon from then on.
func checkPoolModes(wanted, stored karpenter.Addon) condition.Condition {
	existing := stored.Pools()
	for _, pool := range wanted.Pools() {
		hasOtherMode := func(old topology.NodePool) bool { return old.Name == pool.Name && old.IsStatic() != pool.IsStatic() }
		if slices.ContainsFunc(existing, hasOtherMode) {
			return condition.Of(condition.NodePoolModeChanged, "group", pool.Name)
		}
	}
	return condition.Condition{}
}

// countDisrupted returns how many instances Karpenter replaces or removes by itself, once the wanted addon is written.
func countDisrupted(wanted, stored karpenter.Addon, instances []topology.Instance) int {
	count := 0
	for _, pool := range wanted.Pools() {
		size := len(karpenter.InstancesOf(pool, instances))
		mayBeOutdated := pool.Template != stored.Pool(pool.Name).Template || stored.IsHeld(pool.Name)
		if mayBeOutdated && !wanted.IsHeld(pool.Name) {
			count += size
		} else if pool.IsStatic() {
			count += max(0, size-pool.Replicas)
		}
	}
	return count
}

// karpenterEnabledPattern matches spec.karpenter.enabled: true in the completed cluster spec, as kops formats it.
var karpenterEnabledPattern = regexp.MustCompile(`(?m)^  karpenter:\n(?:    .*\n)*?    enabled: true$`)

func disablesKarpenter(want, have topology.StoreFile) bool {
	return karpenterEnabledPattern.MatchString(have.Content) && !karpenterEnabledPattern.MatchString(want.Content)
}
