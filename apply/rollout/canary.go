package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// CanaryStatus has the canaries of a rollout. The other nodes wait until those have shown that the change does no harm. Whether a
// template boots at all is tracked without Kubernetes, in [groupstatus.BootCanary].
type CanaryStatus struct {
	// Canaries has the first node replacement of each role, from the start of its drain.
	Canaries map[topology.Role]*Canary `json:"canaries,omitempty"`
	// LabelCanaries has the first node of each group that has got new labels in place. The control plane has one, for all its groups.
	LabelCanaries map[topology.Ref]*Canary `json:"labelCanaries,omitempty"`
	// DrainCanaries has the first node that each worker group has drained.
	DrainCanaries map[topology.Ref]*DrainCanary `json:"firstDrains,omitempty"`
	// Bake is how long everything must stay healthy after the first node of a role is replaced. It comes from the last reconcile
	// that applied the plan.
	Bake time.Duration `json:"bake,omitempty"`
}

// A Canary is the first replacement of a node of one role. No other node of the role is drained until the canary has
// succeeded.
type Canary struct {
	Group topology.Ref `json:"group"`
	// Instance is the ID of the old instance that is replaced.
	Instance string `json:"instance"`
	// HealthySince is when the bake time began; zero while the replacement is in progress or anything is failing.
	HealthySince time.Time `json:"healthySince,omitzero"`
	Passed       bool      `json:"passed,omitempty"`
}

// A DrainCanary is the first node that a group drains. It shows whether evicted pods run on the new nodes. Until it has passed,
// the group drains one node at a time.
type DrainCanary struct {
	Instance string `json:"instance"`
	// EndedAt is when the instance was first seen to be empty or gone.
	EndedAt time.Time `json:"endedAt,omitzero"`
	Passed  bool      `json:"passed,omitempty"`
}

// updateCanaries counts how long each canary's replacement has been healthy, and resets that time if it is not. The canary
// succeeds once the time reaches the configured bake time.
func (p *CanaryStatus) updateCanaries(a *assessment) {
	if !a.in.Mode.AppliesPlan() && p.Bake > 0 {
		return // the checks are not evaluated
	}

	for role, canary := range p.Canaries {
		if canary.Passed {
			continue
		}

		if canary.isAbandoned(a) {
			delete(p.Canaries, role) // the next drain picks a new canary
			continue
		}
		p.advanceBake(canary, a.in.At, canary.isReplaced(a) && !a.isAnyReplacementBlocked())
	}

	for _, change := range a.in.Plan.Changes {
		if change.ChangesNodeLabels() && p.Bake > 0 {
			p.updateLabelCanary(a, change)
		}
	}
}

// advanceBake counts one observation of a canary.
func (p *CanaryStatus) advanceBake(canary *Canary, now time.Time, isHealthy bool) {
	if !isHealthy {
		canary.HealthySince = time.Time{}
		return
	}

	canary.HealthySince = cmp.Or(canary.HealthySince, now)
	canary.Passed = now.Sub(canary.HealthySince) >= p.Bake
}

// updateLabelCanary bakes the first node that has got a group's new labels. A revert has none.
func (p *CanaryStatus) updateLabelCanary(a *assessment, change diff.Change) {
	canaries := p.LabelCanaries
	labeled := newLabelRollout(Input{Cluster: a.in}, change).labeled
	isTried := slices.ContainsFunc(labeled, func(instance diff.RelabeledInstance) bool { return instance.GetsNewLabels })

	canary := canaries[change.Ref]
	switch {
	case change.ChangesTemplateVersion():
		delete(canaries, change.Ref)
	case canary == nil && isTried && !p.hasBakedInOtherZone(a, change):
		canaries[change.Ref] = &Canary{Group: change.Ref, HealthySince: a.in.At}
	case canary != nil && !canary.Passed:
		p.advanceBake(canary, a.in.At, isTried && !a.checkRelabeledNodes(change).IsSet())
	}
}

func (p *CanaryStatus) hasBakedInOtherZone(a *assessment, change diff.Change) bool {
	for group, canary := range p.LabelCanaries {
		if canary.Passed && a.findGroup(group).Role == topology.ControlPlane {
			return diff.HostsEtcdMember(change.Want)
		}
	}
	return false
}

// isAbandoned reports whether the canary's node was returned to service, or its group is gone.
func (canary *Canary) isAbandoned(a *assessment) bool {
	if _, exists := a.instances[canary.Instance]; exists && !a.isDraining(canary.Instance) {
		return true
	}
	return a.findGroup(canary.Group).Desired == 0 && IsEmpty(a.in, canary.Group)
}

// isReplaced reports whether the canary's old instance is empty or gone, and its group has a validated replacement.
func (canary *Canary) isReplaced(a *assessment) bool {
	if a.runsPods(canary.Instance) {
		return false
	}

	// If the surge was launched before the record began, its replacement is in the baseline and is never validated.
	if isShort := a.checkGroupSize(a.findGroup(canary.Group), 0).IsSet(); !isShort {
		return true
	}
	return a.hasValidatedNewNode(canary.Group)
}

func (a *assessment) hasValidatedNewNode(group topology.Ref) bool {
	return slices.ContainsFunc(topology.ActiveInstances(group, a.in.Instances), func(instance topology.Instance) bool {
		return a.record.Validated[instance.ID] && !a.in.Dispositions[instance.ID].IsOld()
	})
}

// updateDrainCanaries lets a group's drain canary pass once its pods run again. While another group keeps pods moving, it is enough that
// they have had their time to start: one that is still missing then blocks all drains by itself.
func (p *CanaryStatus) updateDrainCanaries(a *assessment) {
	isMoving := a.record.Workloads.Has(func(entry eviction.Entry) bool { return entry.Moving })

	// Of the nodes that have left their load balancers ahead of their drains, any may be the first to evict.
	for _, id := range slices.Sorted(maps.Keys(a.instances)) {
		drain := p.DrainCanaries[a.instances[id].Owner()]
		if drain != nil && a.isEvicting(id) && a.isDraining(drain.Instance) && !a.isEvicting(drain.Instance) {
			drain.Instance = id
		}
	}

	for group, drain := range p.DrainCanaries {
		_, exists := a.instances[drain.Instance]
		switch {
		case exists && !a.isDraining(drain.Instance):
			delete(p.DrainCanaries, group) // its node was returned to service
		case !a.runsPods(drain.Instance) && !drain.Passed:
			drain.EndedAt = cmp.Or(drain.EndedAt, a.in.At)
			drain.Passed = !isMoving || a.in.At.Sub(drain.EndedAt) >= kube.StartupTime
		}
	}

	// Pods that run on the new nodes of one zone run on the same nodes in another.
	kinds := a.listKinds()
	cohorts := a.listCohorts(kinds)
	for group, drain := range p.DrainCanaries {
		drain.Passed = drain.Passed || cohorts[kinds[group]].HasMovedPods
	}
}

// checkCanary returns a wait for every replacement in a role except the first, until that first one, the canary, has stayed
// healthy for the configured time. Without a bake time, the canary's own group may launch its surge meanwhile, and so may all that share
// its pace, once it has a validated node. With one, the surge would only stand empty.
func (p *CanaryStatus) checkCanary(a *assessment, group trackedGroup, id string, drains bool) condition.Condition {
	plan := a.plan
	canary := p.Canaries[group.Role]

	isProven := func(other trackedGroup) bool {
		return a.in.Rolling[other.Ref].SlowStart && a.hasValidatedNewNode(other.Ref)
	}
	if !drains && p.Bake == 0 && a.in.Rolling[group.Ref].SlowStart && slices.ContainsFunc(plan.groups, isProven) {
		return condition.Condition{}
	}

	if canary == nil {
		first := slices.IndexFunc(plan.groups, func(other trackedGroup) bool { return other.ReplacesInstances && other.Role == group.Role })

		// Say a commit arrives while a later group has all the room for extra instances. An earlier one could never launch its canary.
		holdsRoom := func(other trackedGroup) bool {
			return other.ReplacesInstances && a.in.Plan.SharesPace(a.in.Plan.Change(other.Ref)) && a.in.CountSurge(other.Ref) > 0
		}
		if holder := slices.IndexFunc(plan.groups, holdsRoom); holder >= 0 && a.in.Plan.SharesPace(a.in.Plan.Change(group.Ref)) {
			first = holder
		}

		// The control plane is replaced one node at a time anyway, in an order that can change.
		if group.Role == topology.ControlPlane || first < 0 || plan.groups[first].Ref == group.Ref {
			return condition.Condition{}
		}
		return condition.Of(condition.CanaryFirst)
	}

	mayLaunch := !drains && (p.Bake == 0 || !a.hasValidatedNewNode(group.Ref))
	isPartOfCanary := canary.Group == group.Ref && (mayLaunch || id == canary.Instance)
	if canary.Passed || isPartOfCanary {
		return condition.Condition{}
	}
	return condition.First(p.checkBake(canary), condition.Of(condition.CanaryFirst))
}

// checkBake returns a wait while the bake time of a canary runs. canary may be nil.
func (p *CanaryStatus) checkBake(canary *Canary) condition.Condition {
	if canary == nil || canary.Passed || canary.HealthySince.IsZero() || p.Bake == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.CanaryBaking, "group", canary.Group.Name, "time", p.Bake).
		WithPeriod(canary.HealthySince, canary.HealthySince.Add(p.Bake))
}
