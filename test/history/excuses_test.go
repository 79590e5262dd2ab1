package history

import (
	"maps"
	"slices"
	"time"
)

// A ground is a kind of event after which some rules cannot be expected to hold for a group. Each has a row in
// docs/concepts/how-quorate-works.md#during-a-fault.
type ground struct {
	name string
	// lasts reports whether the world still shows the event's effect on a group. It must not read Quorate's outputs, or Quorate could
	// prolong its own excuse. It is nil if only time ends the excuse.
	lasts func(*cluster, *group) bool
	// grace is how long the excuse outlasts the effect.
	grace time.Duration
}

var (
	// faulted is for anything that may call for an alarm or a remedy.
	faulted = &ground{name: "a fault", lasts: (*cluster).isUnsettled, grace: slack}
	// damaged is for a fault that keeps the instances of a good template from working.
	damaged = &ground{name: "damage", grace: progressDeadline + slack}
	// edited is for a launch template that another client has written.
	edited = &ground{name: "an edit", lasts: (*cluster).isUnsettled, grace: reactionTime}
	// unnoticed is for a change outside Git, which only the next drift check finds.
	unnoticed = &ground{name: "drift", grace: driftInterval + slack}
	// forgotten is for a rollout whose record is lost.
	forgotten = &ground{name: "a lost record", lasts: (*cluster).isUnsettled}
	// restoring is for a confirmed restore of etcd.
	restoring = &ground{name: "a restore", lasts: (*cluster).isRestoring, grace: reactionTime}
	// outageAccepted is for the confirmation that lets Quorate replace control-plane nodes without quorum.
	outageAccepted = &ground{name: "an accepted outage", lasts: func(c *cluster, _ *group) bool { return c.lacksNode("cp") }}
)

// An excuse is a ground that applies to one group. The group is nil for a fault that harms no node, such as an outage of Git.
type excuse struct {
	ground *ground
	group  *group
}

// noGroup is the target of a fault that harms no node.
const noGroup = ""

// excuse begins or renews an excuse for each group of the target.
func (c *cluster) excuse(why *ground, target string) {
	c.excuses[excuse{ground: why}] = time.Now()
	for _, g := range c.allGroups() {
		if selects(target, g.name) {
			c.excuses[excuse{ground: why, group: g}] = time.Now()
		}
	}
}

// isExcused reports whether a group of the target has an excuse.
func (c *cluster) isExcused(why *ground, target string) bool {
	for e := range c.excuses {
		if e.ground == why && e.group != nil && selects(target, e.group.name) {
			return true
		}
	}
	return false
}

// hasFaults reports whether anything may call for an alarm about the cluster.
func (c *cluster) hasFaults() bool {
	_, found := c.excuses[excuse{ground: faulted}]
	return found || c.isExcused(faulted, "all")
}

// isAffected reports whether the group has an excuse, or the control plane on which its nodes depend.
func (c *cluster) isAffected(why *ground, g *group) bool {
	return c.isExcused(why, g.name) || c.isExcused(why, "cp")
}

// expireExcuses is called in each tick. An effect that has ended once does not return, so a later rollout inherits no excuse.
func (c *cluster) expireExcuses() {
	for e, seenAt := range c.excuses {
		mayLast := e.ground.lasts != nil && time.Since(seenAt) <= tick && slices.Contains(c.allGroups(), e.group)

		switch {
		case mayLast && e.ground.lasts(c, e.group):
			c.excuses[e] = time.Now()
		case time.Since(seenAt) >= e.ground.grace:
			delete(c.excuses, e)
			c.checker.reached["end of the excuse for "+e.ground.name]++
		}
	}
}

// excuseLastingFaults renews the excuses for the faults that only [heal] ends.
func (c *cluster) excuseLastingFaults() {
	if c.outages != (outages{}) || c.faults != (faults{}) || time.Since(c.lostAt(records...)) < driftInterval {
		c.excuse(faulted, noGroup)
	}
	if c.findCrowdedBalancer() != nil || c.findMissingGroup() != nil || c.lacksRule() || c.isHeldByRelease() {
		c.excuse(faulted, noGroup)
	}
	if c.kube.maxUnavailable == 0 {
		c.excuse(faulted, "workers")
	}
	if c.faults.noCapacity != "" {
		c.recordDamage(c.faults.noCapacity)
	}
	if c.faults.fullZone != "" {
		c.recordDamage("workers")
	}
	if i := c.instance(c.faults.cutOff); i != nil {
		c.recordDamage(i.group.name)
	}
	if !c.isAPIUp() {
		c.excuse(damaged, "cp")
	}

	for _, g := range c.groups {
		if g.hasHook || c.isExcused(restoring, g.name) {
			c.excuse(faulted, g.name)
		}
	}
}

// excuseBadManifests renews the excuses for what is wrong in Git. A revert can bring a flaw back, so the events do not tell.
func (c *cluster) excuseBadManifests() {
	o := c.operator
	want := o.head()
	for name, g := range want.Groups {
		if !o.isGood(o.template(want.spec, name)) || g.Rebalance || g.Labels.Project == badProject {
			c.excuse(faulted, name)
		}
	}

	if c.kube.needsPool && !slices.ContainsFunc(slices.Collect(maps.Keys(want.Groups)), isPool) {
		c.excuse(faulted, "pool")
	}

	holdsUpgrade := slices.ContainsFunc(c.instances, func(i *instance) bool {
		return i.isControlPlane() && want.Groups[i.group.name].Held && i.version != want.Cluster.Version
	})
	if want.isRefused() || o.wantsRestore || holdsUpgrade || c.isDenying() {
		c.excuse(faulted, noGroup)
	}
}

// recordDamage notes that a fault keeps instances of the target from working.
func (c *cluster) recordDamage(target string) {
	c.excuse(faulted, target)
	c.excuse(damaged, target)
}

// recordEdit notes that another client writes the group's launch template.
func (c *cluster) recordEdit(g *group) {
	g.change.interfere()
	c.excuse(faulted, g.name)
	c.excuse(edited, g.name)
	c.excuse(unnoticed, g.name)
}

// recordMarks notes that nodes of the group are to be replaced although their template stays.
func (c *cluster) recordMarks(g *group) {
	// A second round within a day resembles the loop that a backstop is there to stop.
	if g.wasMarked {
		c.excuse(faulted, g.name)
	}

	g.wasMarked = true
	c.markedAt = time.Now()
	c.excuse(unnoticed, g.name)
}

// isUnsettled reports whether a group differs from Git, or is not in full service.
func (c *cluster) isUnsettled(g *group) bool {
	isFlawed := func(i *instance) bool {
		return i.hasForeignSetting || i.isDrifted() || crashesApplication(i.Type) || time.Now().Before(i.unhealthyUntil)
	}
	if g.hasForeignSetting || c.count(g, isFlawed) > 0 || c.lacksNode(g.name) {
		return true
	}
	return c.differenceIn(func(other *group) bool { return other == g }) != ""
}

// isRestoring reports whether a restore has yet to replace a node of the group. It is done with the control plane once that is whole,
// and has replaced one more node since etcd got its data.
func (c *cluster) isRestoring(g *group) bool {
	switch {
	case c.operator.awaitsRestore():
		return true
	case isControlPlane(g.name):
		isLater := func(i *instance) bool { return i.isControlPlane() && !c.predatesRestore(i) }
		return !slices.ContainsFunc(c.instances, isLater) || c.lacksNode("cp")
	}
	return c.count(g, c.predatesRestore) > 0
}

// lostAt returns when one of these [records] was last deleted, alone or with all others.
func (w *world) lostAt(names ...string) time.Time {
	at := w.lostRecords[allRecords]
	for _, name := range names {
		at = latest(at, w.lostRecords[name])
	}
	return at
}
