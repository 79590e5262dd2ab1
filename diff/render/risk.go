package render

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const seeBlockers = "⚠ would not finish now: see Blockers"

// riskLines returns the lines of the Risk row. They repeat the warnings from later rows that a reviewer must not miss.
func (p Plan) riskLines() []string {
	var lines []string
	switch {
	case len(p.Security) > 0:
		lines = append(lines, "⚠ "+diff.RiskSecurity.String()+", "+p.riskLine()+"; review the security changes below")
	case p.Risk != diff.RiskNothing:
		lines = append(lines, p.riskLine())
	}

	if p.Irreversible() {
		lines = append(lines, "⚠ cannot be undone")
	}
	if len(p.listBlockers()) > 0 {
		lines = append(lines, seeBlockers)
	}
	return lines
}

// riskLine returns the name that the risk has in quorate.yaml, and what the plan does to have it. That comes from the same counts as
// the other rows. A fixed text for each risk would say that workers are replaced above a row which says that none is.
func (p Plan) riskLine() string {
	label := p.Risk.String()
	if p.Risk == diff.RiskDestructive && p.anyChange(replacesMember) {
		label += ", " + diff.RiskQuorum.String()
	}

	var parts []string
	if effects := slices.Concat(p.listLosses(), p.listNodeEffects()); len(effects) > 0 {
		parts = append(parts, printable.JoinWithAnd(effects))
	}

	switch {
	case p.IndirectRisk == diff.LaterEffect:
		parts = append(parts, string(p.IndirectRisk))
	case p.IndirectRisk != "" && len(parts) > 0:
		parts = append(parts, string(p.IndirectRisk)+", which needs the approvals of a roll")
	case p.IndirectRisk != "":
		parts = append(parts, string(p.IndirectRisk)+", which replaces no node but needs the approvals of a roll")
	case len(parts) == 0:
		parts = append(parts, p.explainQuietRisk())
	}
	return label + ": " + strings.Join(parts, "; ")
}

// listLosses says what makes a plan destructive.
func (p Plan) listLosses() (losses []string) {
	if p.DeletesCluster {
		return []string{"deletes the cluster"}
	}

	if p.isOutage() {
		losses = append(losses, "stops the cluster")
	}
	if p.anyChange(replacesMember) {
		losses = append(losses, "gives etcd members empty volumes")
	}
	if p.anyChange(func(c diff.Change) bool { return c.Destroys() && !replacesMember(c) }) {
		losses = append(losses, "deletes something that may be in use")
	}

	cutsAccess := func(c diff.Change) bool { return slices.ContainsFunc(c.Fields, diff.FieldChange.CutsAccess) }
	if p.anyChange(cutsAccess) || p.rotationAccessLine() != "" {
		losses = append(losses, "takes away access that may be in use")
	}
	return losses
}

// listNodeEffects says which nodes a plan replaces, adds to the control plane, or removes.
func (p Plan) listNodeEffects() (effects []string) {
	if p.isOutage() || p.createsCluster() {
		return nil
	}

	replaced, removed := p.countNodes()
	if nodes := p.nameRoles(replaced); nodes != "" {
		effects = append(effects, "replaces "+nodes)
	}
	if nodes := p.nameRoles(removed); nodes != "" {
		effects = append(effects, "removes "+nodes)
	}

	addsMember := func(c diff.Change) bool { return c.Effect == diff.Create && diff.HostsEtcdMember(c.Want) }
	if p.Risk >= diff.RiskQuorum && p.anyChange(addsMember) && !p.anyChange(replacesMember) {
		effects = append(effects, "adds to the control plane")
	}

	if p.autoScalingLine() != "" {
		effects = append(effects, "lets AWS terminate nodes")
	}
	if p.karpenterLine() != "" || (p.anyChange(diff.Change.ReplacesKarpenterNodes) && !p.anyChange(diff.Change.DeletesNodePool)) {
		effects = append(effects, "lets Karpenter replace workers")
	}
	if p.upgradesLater() || (p.Rotation.IsSet() && len(formatNodeCounts(replaced)) == 0) {
		effects = append(effects, "replaces nodes in later steps")
	}
	return effects
}

// nameRoles returns a text such as "the control plane and workers" for the roles that have a count, or "".
func (p Plan) nameRoles(counts map[topology.Role]int) string {
	controlPlane := "the control plane"
	if margin, isKnown := p.Rollout.LowestMargin(); !isKnown || counts[topology.ControlPlane] < margin.Voters {
		controlPlane = printable.Count(counts[topology.ControlPlane], "control-plane node")
	}

	var names []string
	add := func(role topology.Role, name string) {
		if counts[role] > 0 {
			names = append(names, name)
		}
	}
	add(topology.ControlPlane, controlPlane)
	add(topology.APIServer, "API server nodes")
	add(topology.Worker, "workers")
	add(topology.Bastion, "bastions")
	return printable.JoinWithAnd(names)
}

// explainQuietRisk explains the risk of a plan that takes no node and no resource away now.
func (p Plan) explainQuietRisk() string {
	launchesOtherNodes := func(c diff.Change) bool {
		return c.RestoresTemplate() || (c.Effect == diff.Roll && c.ChangesTemplateVersion())
	}

	switch {
	case p.Risk <= diff.RiskMetadata:
		return "only tags change"
	case p.Risk == diff.RiskInPlace && p.anyChange(relabelsInstances):
		return "running nodes only get new tags or labels"
	case p.Risk == diff.RiskInPlace:
		return "no running node is touched"
	case p.anyChange(launchesOtherNodes):
		return "the launch template of future nodes changes"
	}
	return "no node is replaced now, but later ones can be"
}
