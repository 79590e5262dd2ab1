package history

import (
	"fmt"
	"slices"
	"time"
)

// The rules in this file are about what ends a halt, and whom it blames.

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
