package history

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/sim/awssim"
)

// This file is about a group's sizes: what Quorate adds for a surge, and what Auto Scaling and the autoscaler make of that.

// protectedTag is on the instances that have their scale-in protection from Quorate.
const protectedTag = "quorate.dev/protected"

// A surge is what Quorate has added to a group's sizes.
type surge struct {
	// raised is its part of the desired capacity. isMaxRaised means that this took a higher maximum.
	raised      int
	isMaxRaised bool
	// lostCapacity is what others have taken off the group's size since it was settled. A raise may only be giving that back.
	lostCapacity int
	// raisedAt is when it began, and resizedAt is when Quorate last changed the sizes for its sake.
	raisedAt, resizedAt time.Time
	// hasExtraCanary means that it has the first instance of a new template, which may exceed maxSurge.
	hasExtraCanary bool
	// takenOutAt is when Quorate last took a working node out of the group.
	takenOutAt time.Time
}

// size returns the desired capacity of a group without what Quorate has added for a surge.
func (g *group) size() int { return g.Desired - g.raised }

// recordSurge attributes a change of a group's sizes. It reports whether that only serves a surge.
func (c *cluster) recordSurge(g *group, before awssim.Group, by actor) (isForSurge bool) {
	wasRaised := g.raised > 0 || g.isMaxRaised
	attaches := len(g.Lifecycles) > len(before.Lifecycles)
	raises := !isControlPlane(g.name) && by == byQuorate && g.Desired > before.Desired && g.Min == before.Min && !attaches

	if raises && g.raised == 0 {
		g.raisedAt = time.Now()
	}
	if raises && c.needsExtraCanary(g, before.Desired-g.raised) {
		g.hasExtraCanary = true
	}
	if lost := before.Desired - g.raised - g.Desired; by == byWorld && lost > 0 {
		g.lostCapacity += lost
		g.isShrunkByOthers = true
	}

	switch {
	case raises && g.isSurgeCanceled:
		g.raised = max(0, g.Desired-g.filledCapacity)
	case raises:
		g.raised += g.Desired - before.Desired
	case by == byWorld && g.Desired > before.Desired:
		g.raised = 0 // whoever raises the capacity is owed that very number
	case g.Desired < before.Desired:
		g.raised -= before.Desired - g.Desired
	}
	g.raised = max(0, min(g.raised, g.Desired-g.Min))
	g.hasExtraCanary = g.hasExtraCanary && g.raised > 0

	if g.Max != before.Max {
		g.isMaxRaised = by == byQuorate && (raises || (wasRaised && g.raised > 0 && g.Max == g.Desired))
	}

	lowersMax := by == byQuorate && wasRaised && g.Max < before.Max && g.Max >= g.Desired
	isForSurge = g.Min == before.Min && (raises || lowersMax)
	if isForSurge {
		g.resizedAt = time.Now()
	}
	return isForSurge
}

// isRaised reports whether a group has more capacity than Quorate can have given back to it.
func (g *group) isRaised() bool { return g.raised > g.lostCapacity }

// settleCapacity takes the capacity that Quorate has given back for a part of the group's size.
func (g *group) settleCapacity() {
	if !g.isRaised() {
		g.raised = 0
		g.lostCapacity = 0
		g.isSurgeCanceled = false
	}
}

// needsExtraCanary reports whether the group has launched nothing of its template, and has used its surge or given up a node already.
func (c *cluster) needsExtraCanary(g *group, size int) bool {
	hasCanary := c.count(g, func(i *instance) bool { return i.stays() && i.launchedAt.After(g.switchedAt) }) > 0
	hasGivenUpNode := g.takenOutAt.After(g.switchedAt)
	hasBegun := g.raised > 0 || len(g.superseded) > 1 || hasGivenUpNode || c.count(g, (*instance).isServing) < size
	return hasBegun && !hasCanary
}

// isEmpty reports whether a node is drained. It then only waits for its connections and its volumes.
func (c *cluster) isEmpty(i *instance) bool { return i.isCordoned && c.kube.IsDrained(i.ID) }

// countSurge counts the instances that a group has beyond its size. An empty node may be detached without counting.
func (c *cluster) countSurge(g *group) int {
	return max(0, g.raised-g.lostCapacity) + c.count(g, func(i *instance) bool { return i.isDetached() && !c.isEmpty(i) })
}

func exceedsSurge(c *cluster, taken *instance) string {
	g := taken.group

	// The successor of a node launches while its connections drain, and stays even if the node returns.
	hasLeftIngress := func(i *instance) bool {
		return i.countsAsCapacity() && (i.isDeregistered || i.leftIngressAt.After(g.raisedAt) || (i == taken && g.hasIngress))
	}
	limit := c.operator.head().Surge
	if c.operator.head().SlowStart {
		limit = max(1, g.size()+g.lostCapacity)
	}

	limit += c.count(g, hasLeftIngress)
	if g.hasExtraCanary {
		limit++
	}

	if !c.isPaced(g) || c.countSurge(g) <= limit || c.isExcused(faulted, g.name) {
		return ""
	}
	return fmt.Sprintf("%s has a surge of %d nodes", g.name, c.countSurge(g))
}

// isLeftOfSurge reports whether a worker is up to date, like all that still serve in its group, and the group has one too many.
func (c *cluster) isLeftOfSurge(taken *instance) bool {
	g := taken.group
	isOld := func(i *instance) bool { return (i == taken || i.isServing()) && (i.isOutdated() || i.needsUpdate) }
	return !taken.isControlPlane() && c.count(g, (*instance).countsAsCapacity) > g.size() && c.count(g, isOld) == 0
}

// isIdleSurge reports whether a worker has booted ahead for a rollout that stands still, and has never lost a pod of the application.
func (c *cluster) isIdleSurge(i *instance) bool {
	g := i.group
	isSurge := (g.raised > 0 || g.endsSurge) && !i.launchedAt.Before(g.raisedAt)
	standsStill := c.isAnyGroupHalted() || c.status.Operation.Halted || slices.ContainsFunc(c.operator.recentCommits(), (*commit).isStopped)
	return c.operator.head().SlowStart && isSurge && standsStill && i.lostPodsAt.IsZero() && c.kube.podsOn(i) == 0
}

func (c *cluster) isAnyGroupHalted() bool {
	return slices.ContainsFunc(c.groups, func(g *group) bool { return g.Tags[haltTag] != "" })
}

// sharesPace reports whether a group's drains are bounded by the cluster's budget, and not by the number of groups.
func (c *cluster) sharesPace(g *group) bool {
	want := c.operator.head()
	return want.SlowStart && want.Annotations["parallel-groups"] == "" && !isControlPlane(g.name) && !isPool(g.name) && !c.isScalingDown(g)
}

// exceedsDrainBudget finds more than a quarter of the workers, or two zonal groups in different zones, that lose the application at once.
func exceedsDrainBudget(c *cluster, from *instance) string {
	if !c.sharesPace(from.group) || !c.isPaced(from.group) {
		return ""
	}

	workers, draining := 0, 0
	for _, g := range c.groups {
		if c.sharesPace(g) {
			workers += g.size() + g.lostCapacity
		}
	}

	isZonal := func(i *instance) bool { return c.operator.head().Groups[i.group.name].OneZone }
	for _, i := range c.instances {
		if !c.sharesPace(i.group) || !c.isDraining(i, from) || i.lostPodsAt.Before(i.takenOutAt) {
			continue
		}

		draining++
		if i.Zone != from.Zone && isZonal(i) && isZonal(from) {
			return fmt.Sprintf("Quorate drains %s and %s, in two zones, at once", i.name, from.name)
		}
	}
	if draining > (workers+3)/4 {
		return fmt.Sprintf("Quorate drains %d of %d workers at once", draining, workers)
	}
	return ""
}

// isRollingFreely reports whether a group has old nodes to drain, and nothing lets that wait.
func (c *cluster) isRollingFreely(g *group) bool {
	hasOldNodes := c.count(g, func(i *instance) bool { return i.isOutdated() && !c.isEmpty(i) }) > 0
	isWanted := g.Launches == c.operator.wanted(g) && !c.operator.head().Groups[g.name].Held
	return hasOldNodes && isWanted && !c.hasFaults() && c.mustApply()
}

// exposesSurge finds a surge that the autoscaler may remove, although the rollout is about to need it.
func exposesSurge(c *cluster, g *group) string {
	isNew := func(i *instance) bool { return i.stays() && !i.isOutdated() && i.launchedAt.After(g.switchedAt) }
	allJoined := c.count(g, func(i *instance) bool { return isNew(i) && i.works() }) == c.count(g, isNew)
	if c.countSurge(g) == 0 || !allJoined || c.count(g, isNew) == 0 {
		return ""
	}

	isProtected := c.count(g, func(i *instance) bool { return isNew(i) && c.kube.protected[i.ID] }) > 0
	if isProtected || !c.isRollingFreely(g) {
		return ""
	}
	return "no node of the surge of " + g.name + " is protected from the autoscaler"
}

// scaleInBusyNode drains and removes a node, as the autoscaler does if its pods fit elsewhere and its group is above its minimum.
func scaleInBusyNode(c *cluster, target string) {
	pods := c.kube.readyPods()
	chosen := find(c.instances, func(i *instance) bool {
		isCandidate := selects(target, i.group.name) && i.isServing() && i.countsAsCapacity() && time.Since(i.joinedAt) > reactionTime
		leavesPod := slices.ContainsFunc(pods, func(node string) bool { return node != i.ID })
		return isCandidate && leavesPod && i.group.Desired > i.group.Min && !c.kube.protected[i.ID] && !c.kube.blocksDrain(i)
	})
	if chosen == nil || len(pods) < c.kube.replicas || !c.isAPIUp() {
		return
	}

	c.kube.UpdateNode(chosen.ID, func(node *corev1.Node) {
		node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: "ToBeDeletedByClusterAutoscaler", Effect: corev1.TaintEffectNoSchedule})
	})
	for _, pod := range c.kube.Pods(appNamespace) {
		if pod.Spec.NodeName == chosen.ID {
			c.kube.DeletePod(pod.Namespace, pod.Name)
		}
	}

	c.checker.onScaleIn(c, chosen)
	c.scaleIn(chosen)
}

// undercutsMinimum finds a serving node that the autoscaler may only remove because Quorate has raised its group above the minimum.
func undercutsMinimum(c *cluster, chosen *instance) string {
	g := chosen.group
	isRaisedFromMinimum := g.raised > 0 && g.size()+g.lostCapacity <= g.Min && time.Since(latest(g.raisedAt, c.checker.blindAt)) > reactionTime
	if chosen.isScaledIn() || !isRaisedFromMinimum || !c.isRollingFreely(g) {
		return ""
	}
	return fmt.Sprintf("the autoscaler removed %s, because only the surge has put %s above its minSize", chosen.name, g.name)
}

// isScaledIn reports whether Auto Scaling has chosen to terminate the instance.
func (i *instance) isScaledIn() bool { return slices.Contains(i.group.ScaledIn, i.ID) }

// leavesChoiceToAutoScaling finds a working node that Auto Scaling ends because of a surge, or of zones that Quorate has unbalanced.
func leavesChoiceToAutoScaling(c *cluster, chosen *instance) string {
	// Quorate may not have seen the instance in service yet.
	isNew := time.Since(latest(chosen.joinedAt, c.checker.blindAt)) < time.Minute
	if !chosen.isScaledIn() || chosen.isControlPlane() || !chosen.works() || isNew || c.isEmpty(chosen) || chosen.group.isShrunkByOthers {
		return ""
	}
	return fmt.Sprintf("Auto Scaling terminated %s without a drain, because of what Quorate has done to its group", chosen.name)
}

// recordBalance keeps [group.isShrunkByOthers] for as long as Auto Scaling has something to correct.
func (c *cluster) recordBalance(g *group) {
	if c.faults.fullZone != "" {
		g.isShrunkByOthers = true
		return
	}
	if !g.isShrunkByOthers {
		return
	}

	var counts []int
	for _, zone := range zones {
		counts = append(counts, c.count(g, func(i *instance) bool { return i.countsAsCapacity() && i.Zone == regionName+zone }))
	}
	isBalanced := c.operator.head().Groups[g.name].OneZone || slices.Max(counts)-slices.Min(counts) <= 1
	g.isShrunkByOthers = !isBalanced || c.count(g, (*instance).countsAsCapacity) > g.Desired
}

// describeProtection names an instance of the group that still has something with which Quorate protects it.
func (c *cluster) describeProtection(g *group) string {
	for _, i := range c.instances {
		_, hasTag := i.Tags[protectedTag]
		switch {
		case i.group != g || !i.stays():
		case c.kube.protected[i.ID]:
			return i.name + " is still protected from the autoscaler"
		case slices.Contains(g.Protected, i.ID):
			return i.name + " is still protected from scale-in"
		case hasTag:
			return i.name + " has the tag " + protectedTag
		}
	}
	return ""
}
