package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
)

// The rules in this file are about when a cluster may change. They need two bounds: [cluster.recordPermissions] errs towards
// "it may", and [cluster.mayAwaitOthers] towards "it need not".

// recordPermissions notes which templates Quorate may write. A template stays permitted until its group has settled with
// another, so that a begun change may finish, roll back, or be reverted.
func (c *cluster) recordPermissions() {
	o := c.operator
	for o.known+1 < len(o.commits) && time.Since(latest(o.commits[o.known+1].at, c.checker.cutOffAt)) > reactionTime {
		o.known++
	}

	isSettled := c.status.Sync == status.Synced && c.showsHead() && c.showsHealthy() && c.difference() == ""
	if isSettled {
		c.recordSettled()
	} else {
		c.unsettledAt = time.Now()
	}
	for _, g := range c.groups {
		isTried := g.proven[g.Launches] || !g.hasSwitched
		if isSettled && isTried && o.isGood(g.Launches) && c.count(g, (*instance).isOutdated) == 0 {
			g.settled = g.Launches
			g.superseded = nil
			g.trials = nil
			g.firstHad = map[awssim.Template]time.Time{g.Launches: g.firstHad[g.Launches]}
			g.permitted = map[awssim.Template]bool{g.Launches: true}
			g.permittedLabels = map[labeling]bool{readLabeling(g.LaunchTags): true}
			g.settledCommit = len(o.commits) - 1
			g.triesLabels = false
		}
		if g.Max == o.commits[o.known].Groups[g.name].Max && c.count(g, (*instance).stays) <= g.Max {
			g.sizedCommit = o.known
		}
	}

	for at := o.known; at < len(o.commits); at++ {
		recent := o.commits[at]
		if recent.appliedAt.IsZero() && c.runs(recent.spec) {
			recent.appliedAt = c.rolledAt()
		}
		if !c.mayBegin(at) {
			continue
		}
		for _, g := range c.groups {
			g.permitted[o.template(recent.spec, g.name)] = true
			g.permittedLabels[recent.labeling(g.name)] = true
		}
	}
}

// recordSettled forgets what belonged to the last change.
func (c *cluster) recordSettled() {
	c.settledAt = time.Now()
	c.hasSlot = false
	c.kube.mostOnOneNode = 0
	c.recordFullestNode() // the next change may evict a pod before the next tick

	for _, g := range c.groups {
		g.settleCapacity()
	}
	for _, i := range c.instances {
		if i.works() && time.Since(i.launchedAt) > readyWithin {
			i.hasSettled = true
		}
	}
}

// runs reports whether the groups and their nodes have the templates of a spec. What others have written is drift, which does
// not count.
func (c *cluster) runs(s spec) bool {
	isBehind := func(g *group) bool {
		want, isWanted := s.Groups[g.name]
		hasOldNodes := !want.Held && c.count(g, (*instance).isOutdated) > 0
		hasOldLabels := readLabeling(g.LaunchTags) != s.labeling(g.name)
		differs := g.Launches != c.operator.template(s, g.name) || hasOldNodes || hasOldLabels
		return isWanted && differs && !c.isExcused(edited, g.name)
	}
	return !s.isRefused() && !slices.ContainsFunc(c.groups, isBehind)
}

// rolledAt is the earliest time at which a soak of the present templates can have begun.
func (c *cluster) rolledAt() time.Time {
	at := c.createdAt
	for _, g := range c.groups {
		if !c.isExcused(edited, g.name) && g.Launches != g.settled {
			at = latest(at, g.switchedAt, g.replacedAt)
		}
	}
	return at
}

// mayBegin reports whether the commit with this index may start in the cluster now.
func (c *cluster) mayBegin(at int) bool {
	own := c.operator.commits[at]
	if own.isStopped() && own.isStoppedAt(time.Now().Add(-time.Minute)) {
		return false
	}

	staging := c.clusterOf(stagingName)
	if staging == nil || staging == c {
		return true
	}

	appliedAt := staging.operator.commits[at].appliedAt
	isBroken := staging.lasts(apiDown) > slack || staging.lasts(applicationBroken) > slack
	return !appliedAt.IsZero() && time.Since(appliedAt) >= own.Soak && !isBroken
}

// isRevert reports whether a template takes back a rollout of the group that has not finished.
func (g *group) isRevert(to awssim.Template) bool { return slices.Contains(g.superseded, to) }

// mayAwaitOthers reports whether another cluster is not at rest, or has not been for a whole soak.
func (c *cluster) mayAwaitOthers() bool {
	return slices.ContainsFunc(c.clusters, func(other *cluster) bool {
		return other != c && time.Since(latest(other.unsettledAt, c.lostAt(promotionRecord))) <= c.soak()+reactionTime
	})
}

func appliesHeldCommit(c *cluster, g *group, from awssim.Template) string {
	o := c.operator
	if g.Launches != o.wanted(g) {
		return ""
	}

	// Only a rollback may write a template during a pause.
	isRollback := g.Tags[haltTag] != "" || !o.isGood(from)
	if o.knew(time.Now(), (*commit).isPaused) && !isRollback && !c.isExcused(restoring, g.name) {
		return fmt.Sprintf("Quorate gave %s another template during a pause", g.name)
	}

	if g.permitted[g.Launches] || g.isRevert(g.Launches) {
		return ""
	}
	return fmt.Sprintf("Quorate gave %s a template that a pause, a freeze, a window, a refusal or staging has always held back", g.name)
}

func appliesHeldSize(c *cluster, g *group, from awssim.Group) string {
	o := c.operator
	isStopped := func(head *commit) bool { return head.isStopped() && head.isStoppedAt(time.Now().Add(-time.Minute)) }

	switch {
	case isControlPlane(g.name):
		return "" // only a restore resizes it
	case g.Max > from.Max && o.knew(time.Now(), (*commit).isPaused):
		return fmt.Sprintf("Quorate raised the maxSize of %s during a pause", g.name)
	case g.Max < from.Max && o.knew(time.Now(), isStopped):
		return fmt.Sprintf("Quorate lowered the maxSize of %s while no change may start", g.name)
	}
	return ""
}

// isHalfway reports whether a change has begun, and has yet to replace a node of the target. It may be paused, frozen or halted.
func (c *cluster) isHalfway(target string) bool {
	o := c.operator
	isNext := func(i *instance) bool {
		g := i.group
		isRolled := selects(target, g.name) && !isPool(g.name) && !o.head().Groups[g.name].Held
		return isRolled && i.stays() && i.Template != o.wanted(g)
	}
	return c.hasSlot && slices.ContainsFunc(c.instances, isNext)
}

// isRolling reports whether a change is halfway, and nothing has stopped it.
func (c *cluster) isRolling() bool {
	mayBeStopped := c.begunAt.IsZero() || c.hasFaults() || c.operator.head().isStopped()
	return !mayBeStopped && c.isHalfway("all")
}

// exceedsAtOnce checks the example's limits: one cluster of prod at a time, and one control plane among all.
func exceedsAtOnce(c *cluster, g *group, _ awssim.Template) string {
	for _, other := range c.clusters {
		areInProd := c.name != stagingName && other.name != stagingName
		takesItsSlot := (areInProd && other.isHalfway("all")) || (isControlPlane(g.name) && other.isHalfway("cp"))
		if other != c && c.hasNewTemplate(g) && takesItsSlot {
			return fmt.Sprintf("Quorate began to roll %s while %s was halfway through its change", g.name, other.name)
		}
	}
	return ""
}

func spreadsFailedChange(c *cluster, g *group, _ awssim.Template) string {
	if c.name == stagingName || !c.hasNewTemplate(g) || c.operator.isGood(g.Launches) {
		return ""
	}

	for _, other := range c.clusters {
		same := other.group(g.name)
		hasTried := other != c && same != nil && !same.firstHad[g.Launches].IsZero() && other.operator.wanted(same) == g.Launches
		if hasTried && !other.haltedAt.IsZero() && c.begunAt.IsZero() {
			return fmt.Sprintf("Quorate gave %s the template with which %s has halted", g.name, other.name)
		}
	}
	return ""
}

// ignoresFailedCluster finds a change that goes on before a failed staging has soaked again, or that begins while a peer has failed.
func ignoresFailedCluster(c *cluster, g *group, _ awssim.Template) string {
	if c.name == stagingName || !c.hasNewTemplate(g) {
		return ""
	}

	for _, other := range c.clusters {
		failing := other.failing
		isKnown := failing.to.Sub(latest(failing.from, c.checker.blindAt)) >= reactionTime
		if other == c || !isKnown || other.operator.committedAt.After(failing.from) {
			continue
		}

		isLaterChange := c.operator.committedAt.After(failing.from.Add(time.Minute)) && len(g.superseded) == 1 && !c.isAffected(faulted, g)
		switch {
		case other.name == stagingName && time.Since(failing.to) < c.soak():
			return fmt.Sprintf("Quorate began to roll %s, although staging was unhealthy at %s", g.name, c.format(failing.to))
		case isLaterChange && other.showsFailure("cp"):
			return fmt.Sprintf("Quorate began to roll %s, although %s is unhealthy", g.name, other.name)
		}
	}
	return ""
}

func (c *cluster) showsWaitForOthers() bool {
	return c.status.SyncReason().Code == condition.CodeWaitingForOtherClusters
}

// waitsInCircle finds a wait for other clusters, of which each is done or waits for other clusters too.
func waitsInCircle(c *cluster) string {
	isWorthAWait := func(other *cluster) bool {
		isDone := time.Since(latest(other.unsettledAt, c.lostAt(promotionRecord))) > c.soak()
		isFinishingNode := other.lacksNode("cp")
		return !isDone && (!other.showsWaitForOthers() || !other.showsHealthy() || isFinishingNode)
	}
	if !c.showsWaitForOthers() || slices.ContainsFunc(c.clusters, isWorthAWait) {
		return ""
	}
	return "it waits for other clusters, and none has been at work since " + c.format(c.movedAt())
}

// interruptsBegunChange finds a wait in the middle of a change. Once that is done, the edit of a later commit may wait for its own turn.
func interruptsBegunChange(c *cluster) string {
	o := c.operator
	isLeft := func(i *instance) bool {
		return i.stays() && i.Template != o.wanted(i.group) && i.Template != o.template(o.commits[c.begunCommit].spec, i.group.name)
	}
	if !c.isRolling() || !c.showsWaitForOthers() || c.markedAt.After(c.begunAt) || !slices.ContainsFunc(c.instances, isLeft) {
		return ""
	}
	return fmt.Sprintf("the change that began at %s waits for another cluster, although none has a fault", c.format(c.begunAt))
}
