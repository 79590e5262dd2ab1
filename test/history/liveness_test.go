package history

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

// mayAct reports whether Quorate can read the head of Git, and that is valid and has no pause.
func (c *cluster) mayAct() bool {
	head := c.operator.head()
	return c.outages.gitDownAt.IsZero() && !head.isPaused() && !head.Typo
}

// mustApply reports whether nothing in Git or in the other clusters lets an ordinary change wait.
func (c *cluster) mustApply() bool {
	return c.mayAct() && !c.operator.head().isStopped() && !c.mayAwaitOthers()
}

func stallsWithoutFault(c *cluster) string {
	if c.hasFaults() || !c.mustApply() || c.difference() == "" {
		return ""
	}
	return fmt.Sprintf("%s, nothing is at fault, and nothing has moved since %s", c.difference(), c.format(c.progressAt))
}

func withholdsCapacity(c *cluster, g *group) string {
	want := c.operator.head().Groups[g.name]
	hasGrown := g.Desired >= want.Min && g.Max >= want.Max
	if isControlPlane(g.name) || hasGrown || !c.mayAct() {
		return ""
	}
	return fmt.Sprintf("%s has not been raised to its minSize of %d and its maxSize of %d", g.name, want.Min, want.Max)
}

// staysBroken is about the control plane. A worker that hangs after it has joined is left to the operator.
func staysBroken(c *cluster, i *instance) string {
	canRollBack := c.operator.isGood(i.group.Launches) && c.faults.noCapacity == ""
	if !i.isControlPlane() || !i.isOff || !i.stays() || !canRollBack || !c.isSpare(i) {
		return ""
	}

	// The instance that has halted an upgrade stays for the operator to look at, until a retry or a fix.
	if i.group.Tags[haltTag] != "" && !i.isOutdated() && c.isUpgrading(i.group) {
		return ""
	}
	return i.name + " hangs, and is not replaced"
}

// outlastsGracePeriod is [staysBroken] for a node that had settled, and so gets no time to boot.
func outlastsGracePeriod(c *cluster, i *instance) string {
	if !i.hasSettled {
		return ""
	}
	return staysBroken(c, i)
}

// withholdsRevert finds a revert of an unfinished rollout that waits, although only a pause may stop it.
func withholdsRevert(c *cluster, g *group) string {
	o := c.operator
	hasBothTemplates := c.count(g, func(i *instance) bool { return i.stays() && i.Template == g.settled }) > 0 && g.Launches != g.settled
	wasHeld := slices.ContainsFunc(o.commits[g.settledCommit:], func(earlier *commit) bool { return earlier.Groups[g.name].Held })
	if !hasBothTemplates || o.wanted(g) != g.settled || wasHeld || c.hasFaults() || !c.mayAct() {
		return ""
	}
	return fmt.Sprintf("the rollout of %s is not reverted, and nothing has moved since %s", g.name, c.format(c.changedAt()))
}

// outlivesItsFix finds a control-plane instance that cannot boot, although its group launches the good template of Git.
func outlivesItsFix(c *cluster, i *instance) string {
	o := c.operator
	hasFix := i.group.Launches == o.wanted(i.group) && o.isGood(i.group.Launches)
	if !i.isControlPlane() || i.Type != typeNoBoot || !i.stays() || !hasFix || !c.mustApply() {
		return ""
	}
	return i.name + " does not boot, and is not replaced with the fix"
}

// isUpgrading reports whether Git has had another version of Kubernetes since the group was settled.
func (c *cluster) isUpgrading(g *group) bool {
	since := c.operator.commits[g.settledCommit:]
	return slices.ContainsFunc(since, func(later *commit) bool { return later.Cluster.Version != since[0].Cluster.Version })
}

// canRollBack reports whether Quorate can give the group a template that has worked.
func (c *cluster) canRollBack(g *group) bool {
	isIrreversible := isControlPlane(g.name) && c.isUpgrading(g)
	return c.operator.isGood(g.settled) && !isIrreversible && !c.isExcused(forgotten, g.name)
}

// keepsFailedTemplate finds a halted group that still launches what has failed, although it has a way back.
func keepsFailedTemplate(c *cluster, g *group) string {
	hasFailed := g.Tags[haltTag] != "" && !slices.Contains(goodTypes, g.Launches.Type) && !g.proven[g.Launches]
	if !hasFailed || !c.canRollBack(g) || !c.mayAct() || g.switchedBy == byWorld {
		return ""
	}
	return fmt.Sprintf("the rollout has halted, and %s still launches %s", g.name, g.Launches.Type)
}

func withholdsFix(c *cluster, g *group) string {
	o := c.operator
	isFailing := c.count(g, func(i *instance) bool { return i.stays() && !slices.Contains(goodTypes, i.Type) }) > 0
	// A template that AWS has misread is bad too, but is not the cause of these instances' flaw.
	launchesFlaw := !slices.Contains(goodTypes, g.Launches.Type) || o.isDangling(g.Launches)
	if !isFailing || !launchesFlaw || !o.isGood(o.wanted(g)) || !c.isAPIUp() {
		return ""
	}

	waitsForQuorumSlot := c.shows(condition.ClustersStuck) || c.shows(condition.ClusterInterrupted) || c.shows(condition.OtherPaused)
	replacesControlPlane := slices.ContainsFunc(c.instances, func(i *instance) bool {
		return i.isControlPlane() && i.stays() && i.Template != o.wanted(i.group)
	})
	waitsForSlot := c.shows(condition.ClustersAtWork) || (waitsForQuorumSlot && replacesControlPlane)

	// The revert of a finished rollout is an ordinary change.
	isRemedy := o.wanted(g) == g.finished && c.mayAct() && !o.head().isRefused() && !waitsForSlot
	if !isRemedy && !c.mustApply() {
		return ""
	}

	// Version skew may forbid the fix. The status must then say so.
	isOlderServer := func(i *instance) bool {
		return i.isControlPlane() && i.stays() && i.version != o.head().Cluster.Version
	}
	isExplained := c.shows(condition.AwaitsAPIServers)
	if isExplained && slices.ContainsFunc(c.instances, isOlderServer) {
		return ""
	}
	return g.name + " still launches a bad template, although Git has a good one"
}

const haltTag = "quorate.dev/halted"

// marks are the tags of a group that is in a rollout or a repair.
var marks = []string{haltTag, "quorate.dev/rolled-from", "quorate.dev/limits", "quorate.dev/suspended", "quorate.dev/surge", "quorate.dev/unhealthy"}

// describeUnrest returns why the cluster is not at rest.
func describeUnrest(c *cluster) string {
	if difference := c.difference(); difference != "" {
		return difference
	}

	for _, g := range c.groups {
		mark := slices.IndexFunc(marks, func(key string) bool { return g.Tags[key] != "" })
		switch {
		case c.count(g, (*instance).works) != g.Desired || c.count(g, (*instance).stays) != g.Desired:
			return fmt.Sprintf("%s does not have exactly %d working nodes", g.name, g.Desired)
		case c.outOfService(g) != "":
			return c.outOfService(g)
		case g.isRaised():
			return g.name + " has kept its surge"
		case c.describeProtection(g) != "":
			return c.describeProtection(g)
		case mark >= 0:
			return g.name + " has the tag " + marks[mark]
		}
	}

	for _, pool := range c.karpenter.pools {
		if what := c.outOfService(pool); what != "" {
			return what
		}
	}

	for _, node := range c.kube.Nodes() {
		for _, taint := range node.Spec.Taints {
			if !strings.HasPrefix(taint.Key, "node-role.kubernetes.io/") && taint.ToString() != dedicatedTaint {
				return c.instance(node.Name).name + " has the taint " + taint.Key
			}
		}
	}

	shown := c.status
	if shown.Sync != status.Synced || !c.showsHealthy() || !c.showsHead() {
		return "the status is not Healthy and Synced"
	}
	return c.describeOpenNotice()
}
