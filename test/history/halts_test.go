package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// The rules in this file are about what ends a halt, whom it blames, and how it contains the damage.

// hasHalted reports whether the group's change has halted in an earlier reconcile, whatever Quorate says of it now.
func (g *group) hasHalted() bool {
	return !g.change.haltedAt.IsZero() && time.Since(g.change.haltedAt) > tick
}

func retriesUnasked(c *cluster, g *group) string {
	hasSwitchedSince := g.switchedBy == byQuorate && g.switchedAt.After(g.change.haltedAt)
	if !g.hasHalted() || !hasSwitchedSince || g.Launches != c.operator.wanted(g) {
		return ""
	}

	// A rollback that AWS refuses is undone, or the group could launch nothing.
	if n := len(g.superseded); n > 0 && c.operator.isDangling(g.superseded[n-1]) {
		return ""
	}
	return fmt.Sprintf("Quorate gave %s the template that halted at %s again, without a fix or a confirmation", g.name, c.format(g.change.haltedAt))
}

func blamesSoundGroup(c *cluster, g *group) string {
	if c.isExcused(faulted, g.name) || c.isAffected(damaged, g) {
		return ""
	}
	return fmt.Sprintf("Quorate halted %s, although nothing is wrong with its template or its nodes", g.name)
}

// blamesWrongCommit checks the commit that the status tells the operator to revert. It judges only a halt that a commit has caused.
func blamesWrongCommit(c *cluster) string {
	o := c.operator
	if !c.status.Operation.Halted || !slices.ContainsFunc(c.groups, c.failsByCommit) {
		return ""
	}

	at := slices.IndexFunc(o.commits, func(made *commit) bool { return made.hash == c.status.Operation.HaltedBy })
	if at < 1 {
		return "a commit has halted the rollout, and the status does not name it"
	}

	before, blamed := o.commits[at-1], o.commits[at]
	mayHaveHarmed := func(g *group) bool {
		changesTemplate := o.template(before.spec, g.name) != o.template(blamed.spec, g.name)
		changesLabels := before.Groups[g.name].Labels != blamed.Groups[g.name].Labels
		areLabelsSuspect := g.triesLabels || blamed.Groups[g.name].Labels.Project == badProject
		isFailing := c.isExcused(faulted, g.name) || g.Tags[haltTag] != ""
		return isFailing && (changesTemplate || (changesLabels && areLabelsSuspect))
	}
	if slices.ContainsFunc(c.allGroups(), mayHaveHarmed) {
		return ""
	}
	return fmt.Sprintf("the halt blames the commit of %s, which has changed nothing that fails", c.format(blamed.at))
}

// failsByCommit reports whether a flaw that is still in Git has reached the group, and Quorate has its records of that.
func (c *cluster) failsByCommit(g *group) bool {
	wanted := c.operator.head().Groups[g.name]
	hasBadTemplate := g.hasHalted() && !wanted.Node.isGood()
	breaksApplication := wanted.Node.Type == typeBadApp && g.Launches.Type == typeBadApp && c.hasBrokenApplication()
	hasBadLabel := wanted.Labels.Project == badProject && c.count(g, (*instance).gotBadLabel) > 0
	return (hasBadTemplate || breaksApplication || hasBadLabel) && !c.isExcused(forgotten, g.name)
}

// failsOnlyOnNewNodes reports whether a rollout has moved the application to a node of the group on which it crashes, while it runs on
// an old one.
func (c *cluster) failsOnlyOnNewNodes(g *group) bool {
	var failsOnNew, worksOnOld bool
	for _, pod := range c.kube.Pods(appNamespace) {
		i := c.instance(pod.Spec.NodeName)
		if i == nil || i.group != g {
			continue
		}

		failsOnNew = failsOnNew || (i.Type == typeBadApp && !i.isOutdated())
		worksOnOld = worksOnOld || (kubesim.IsPodReady(pod) && i.isOutdated())
	}
	return failsOnNew && worksOnOld && c.hasBrokenApplication()
}

// keepsHarmfulTemplate finds a group in which each lost node would cost the application more pods.
func keepsHarmfulTemplate(c *cluster, g *group) string {
	isOwnRollout := g.switchedBy == byQuorate && g.Launches == c.operator.wanted(g) && !c.operator.head().Groups[g.name].Held
	if !isOwnRollout || !c.failsOnlyOnNewNodes(g) || !c.canRollBack(g) || !c.mayAct() || !c.isAPIUp() {
		return ""
	}
	return g.name + " still launches the template on which the application crashes"
}

// replacesToContain finds a node that goes during a halt for the application's sake: a new one to roll back, or an old one to go on.
func replacesToContain(c *cluster, removed *instance) string {
	g := removed.group
	isContained := g.hasHalted() && c.operator.wanted(g).Type == typeBadApp && !c.isAffected(damaged, g)
	if !isContained || !removed.works() || removed.isSurplus || !c.isPaced(g) || c.isIdleSurge(removed) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s, although only the application has halted its group", removed.name)
}

// hidesHalt lets a colleague finish a halted rollout with kops.
func hidesHalt(c *cluster) string {
	isHalted := func(g *group) bool {
		stillFails := c.failsByCommit(g) && c.hasNotified(g.change.beganAt, status.EventHalted)
		return (g.hasHalted() || stillFails) && g.switchedBy == byQuorate
	}
	hasHalt := c.status.Operation.Halted || slices.ContainsFunc(c.groups, isHalted)
	if state, _ := statustext.CommitStatus(c.status, 0); state != commitstatus.Success || !hasHalt {
		return ""
	}
	return "the rollout has halted, and its commit is a success"
}
