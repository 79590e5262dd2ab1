package render

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// This file has the texts of the rows that [Summarize] puts together. The Risk and Availability rows have files of their own.

// listRefusals returns one line for each distinct reason among the forbidden changes, with the resources that it applies to.
func (p Plan) listRefusals() []string {
	var refsByReason orderedGroups[string, topology.Ref]
	for _, line := range p.Lines {
		if line.Change.Effect == diff.Forbid {
			refsByReason.add(line.reason(), line.Change.Ref)
		}
	}

	var lines []string
	for reason, refs := range refsByReason.all() {
		lines = append(lines, printable.JoinFirst(refs, 1, ", ")+": "+reason)
	}
	return lines
}

// isOutage reports whether the plan takes the whole cluster down, by deleting it or scaling it to zero.
func (p Plan) isOutage() bool { return p.DeletesCluster || p.anyChange(diff.Change.Stops) }

// replacesLine returns the text of the Replaces row: which nodes are replaced, and how long that takes. It returns "" if the plan
// creates, stops or deletes the cluster.
func (p Plan) replacesLine() string {
	if p.isOutage() || p.createsCluster() {
		return ""
	}

	replaced, _ := p.countNodes()
	parts := formatNodeCounts(replaced)
	if len(parts) == 0 {
		return p.replacesNothingLine()
	}

	text := strings.Join(parts, ", then ") + "."
	if p.Rollout.Seconds > 0 {
		text += " Takes " + FormatEstimate(p.Rollout.Seconds) + "."
	}
	if step := p.Rollout.UpgradeStep; step != nil {
		text += " That is " + step.String() + "."
	}
	return text
}

// replacesNothingLine returns the text of the Replaces row if Quorate itself replaces no node.
func (p Plan) replacesNothingLine() string {
	if p.autoScalingLine() != "" || p.karpenterLine() != "" || p.upgradesLater() {
		return ""
	}
	if p.anyChange(diff.Change.ReplacesKarpenterNodes) && !p.anyChange(diff.Change.DeletesNodePool) {
		return "Karpenter replaces its nodes at its own pace."
	}
	if p.anyChange(diff.Change.Relabels) {
		return "No node is replaced."
	}
	if p.IndirectRisk == diff.LaterEffect {
		return "No nodes, as AWS is now."
	}
	return "No nodes."
}

func relabelsInstances(c diff.Change) bool { return len(c.Relabeled) > 0 }

// relabelsLine counts the instances that get new tags or labels in place. It returns "" if there are none.
func (p Plan) relabelsLine() string {
	count := 0
	for _, line := range p.Lines {
		count += len(line.Change.Relabeled)
	}

	instances := printable.Count(count, "running instance gets", "running instances get")
	switch {
	case count == 0:
		return ""
	case p.anyChange(diff.Change.ChangesNodeLabels):
		return instances + " new tags or labels in place, beginning with one node of each group."
	}
	return instances + " new tags in place."
}

// karpenterLine counts the workers that the plan makes Karpenter replace or remove. It returns "" if there are none.
func (p Plan) karpenterLine() string {
	for _, l := range p.Lines {
		if l.Change.Disrupted > 0 {
			return "Karpenter replaces or removes up to " + printable.Count(l.Change.Disrupted, "worker") + " at its own pace."
		}
	}
	return ""
}

// autoScalingLine counts the nodes that the plan lets AWS terminate, in one sentence for each cause. It returns "" if there are none.
func (p Plan) autoScalingLine() string {
	var byCause orderedGroups[string, diff.Termination]
	for _, line := range p.Lines {
		for _, termination := range line.Change.Terminations {
			if termination.Count > 0 {
				byCause.add(termination.Cause, termination)
			}
		}
	}

	var sentences []string
	for cause, terminations := range byCause.all() {
		count := 0
		for _, termination := range terminations {
			count += termination.Count
		}

		action := "AWS may terminate up to "
		if terminations[0].Field == diff.SpotShareField {
			action = "AWS replaces about "
		}
		sentences = append(sentences, action+printable.Count(count, "node")+" at its own pace, "+cause+".")
	}
	return strings.Join(sentences, " ")
}

// keepsLines returns the lines of the Keeps row: what has left the manifests, and stays until an operator removes it.
func (p Plan) keepsLines() []string {
	var names []string
	for _, kept := range p.Kept {
		if kept.Command != "" || kept.Ref.Kind == topology.KindAddon {
			names = append(names, kept.Name())
		}
	}

	lines := []string{printable.JoinFirst(names, maxRowLines, ", ")}
	for _, lost := range p.LostSettings {
		lines = append(lines, lost.String()+"; "+lost.Remedy()+".")
	}
	return lines
}

// deletesLines returns the lines of the Deletes row: the nodes, access and resources that the plan removes.
func (p Plan) deletesLines() []string {
	if p.DeletesCluster {
		text := printable.Count(len(p.Lines), "resource")
		if len(p.Instances) > 0 {
			text += " and " + printable.Count(len(p.Instances), "instance")
		}
		return []string{text + "."}
	}

	var lines []string
	_, removed := p.countNodes()
	if nodes := formatNodeCounts(removed); len(nodes) > 0 {
		lines = append(lines, strings.Join(nodes, " and ")+", drained first.")
	}

	var refs []topology.Ref
	for _, line := range p.Lines {
		change := line.Change
		if change.Destroys() && !replacesMember(change) { // the old volume is kept
			refs = append(refs, change.Ref)
		}
		for _, field := range change.Fields {
			if field.CutsAccess() && !field.CutsAPIAccess() { // a loss of API access is listed under Availability
				lines = append(lines, change.Ref.String()+": "+field.Reason.String())
			}
		}
	}
	return append(lines, printable.JoinFirst(refs, maxRowLines, ", "))
}

// explainIrreversible returns the text of the Rollback row if a revert does not undo the plan, and otherwise "".
func (p Plan) explainIrreversible() string {
	switch {
	case p.DeletesCluster:
		return "Not possible. A snapshot of each etcd volume is kept."
	case p.createsCluster():
		return ""
	case slices.ContainsFunc(p.Lines, upgradesAPIServers), p.upgradesLater():
		return "Not possible after the first control-plane node: Kubernetes cannot be downgraded."
	case slices.ContainsFunc(p.Lines, func(line Line) bool { return line.Irreversible }):
		return "Not possible once it has started: etcd cannot be downgraded."
	case p.MayUpgrade:
		return "Not possible if the old API servers run an older minor version, which is unknown without access to Kubernetes."
	case p.Rotation.IsSet():
		return "No commit takes back a step of a key rotation. If its rollout halts, remove the cause, and confirm a retry."
	case p.upgradesKops():
		return "A revert does not undo it: kops cannot be downgraded."
	case p.changesVolume(func(c diff.Change) bool { return replacesMember(c) && c.Has("encrypted") }):
		return "Not possible: encryption is never removed from an etcd volume. The old volumes are kept."
	case p.changesVolume(func(c diff.Change) bool { return c.Effect == diff.Create && !replacesMember(c) }):
		return "Not possible: etcd members cannot be removed again."
	case p.changesVolume(func(c diff.Change) bool { return c.Has("sizeGiB") && !canReplaceMember(c) }):
		return "Not possible: a volume cannot shrink again."
	case p.anyChange(diff.Change.ReleasesAddress):
		return "A released Elastic IP cannot be had again. A revert allocates another address, which allowlists do not have."
	case p.correctsOnlyDrift():
		return "" // there is no commit whose revert could be refused
	}

	for _, line := range p.Lines {
		if refused := line.Change.DescribeRefusedRevert(); refused != "" {
			return "Not possible: a revert is refused, because it would " + refused + "."
		}
	}
	return ""
}

func (p Plan) changesVolume(matches func(diff.Change) bool) bool {
	return p.anyChange(func(c diff.Change) bool {
		return c.Ref.Kind == topology.KindVolume && c.Effect != diff.Forbid && matches(c)
	})
}

// rollbackLine returns the text of the Rollback row: whether and how the plan can be undone.
func (p Plan) rollbackLine() string {
	if why := p.explainIrreversible(); why != "" {
		return why
	}

	replaced, _ := p.countNodes()
	withoutRollback := slices.IndexFunc(p.Lines, func(line Line) bool { return line.Change.ExplainNoRollback() != "" })

	switch {
	case p.createsCluster():
		return ""
	case p.changesVolume(replacesMember):
		return "A revert does not restore a replaced member. The old volumes are kept, and no instance attaches them."
	case p.changesVolume(func(c diff.Change) bool { return c.Has("sizeGiB") }):
		return "A volume cannot shrink, so a revert replaces each etcd member in turn."
	case p.anyChange(diff.Change.AddsEncryptionKey):
		return "A revert needs a confirmation, because it makes the Secrets unreadable that were written with the new key."
	case p.correctsOnlyDrift():
		return "This corrects drift, so a revert does not undo it. To keep what AWS has, write it into the manifests."
	case p.anyChange(diff.Change.Destroys):
		return "A revert creates the deleted resources again, but not their data or addresses."
	case withoutRollback >= 0:
		change := p.Lines[withoutRollback].Change
		return "No automatic rollback for " + change.Ref.Name + ": " + change.ExplainNoRollback() + "."
	case len(formatNodeCounts(replaced)) > 0 && p.anyChange(rollsScalingGroup):
		return "A group rolls back automatically if its new nodes are unhealthy. To undo a finished rollout, revert the commit."
	}
	return "Revert the commit."
}

// correctsOnlyDrift reports whether no edit of the manifests is behind the plan, other than a confirmation.
func (p Plan) correctsOnlyDrift() bool {
	isConfirmed := slices.ContainsFunc(p.Confirmations, func(request confirm.Request) bool {
		return request.Action == confirm.CorrectDrift && request.Confirmed
	})
	return p.OnlyDrift || (isConfirmed && len(p.changedSettings()) == 0)
}

// upgradesAPIServers reports whether a line takes a group to a Kubernetes version from which there is no way back.
func upgradesAPIServers(line Line) bool {
	return line.Irreversible && line.Change.Ref.Kind == topology.KindAutoScalingGroup
}

func rollsScalingGroup(c diff.Change) bool { return c.Effect == diff.Roll && !c.IsNodePool() }

// listBlockers returns what the plan would wait for if it started now.
func (p Plan) listBlockers() []string {
	lines := slices.Clone(p.Blockers)
	if p.Rollout.VolumesLost && !p.isOutage() && !p.anyChange(diff.Change.RestoresEtcd) {
		lines = append(lines, "most etcd volumes are deleted: run quorate backups, and follow https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md")
	}

	for _, stage := range p.Rollout.Stages {
		// The only member is always refused. Another blocker says how to allow the downtime.
		hasOneVoter := len(stage.Margins) > 0 && stage.Margins[0].Voters == 1
		if hasOneVoter && strings.HasPrefix(stage.Now, "refuse") {
			continue
		}

		if stage.Now != "" && stage.Now != GateOpen {
			_, why, _ := strings.Cut(stage.Now, ": ") // after the gate's answer
			lines = append(lines, "no control-plane node can be replaced now: "+why)
		}
	}
	return lines
}

// securityLines returns a line of the Security row for each security finding.
func (p Plan) securityLines() []string {
	var lines []string
	for _, f := range p.Security {
		lines = append(lines, "⚠ "+f.Summary+".")
	}
	return lines
}

// accessLine returns the text of the Security row for a plan without security findings. It returns "" for any other plan.
func (p Plan) accessLine() string {
	controlsAccess := func(c diff.Change) bool {
		grantsAccess := c.Ref.Kind == topology.KindSecurityGroupRule || c.Ref.Kind == topology.KindIAMRole
		return grantsAccess && !c.ChangesOnlyTags()
	}

	switch {
	case len(p.Security) > 0, p.isOutage():
		return ""
	case p.createsCluster():
		return "The network access and images of a new cluster are not checked. Review them in its manifests."
	case p.anyChange(controlsAccess):
		return "Security group rules or IAM roles change, but no field of the manifests widens access."
	}
	return "No change in access."
}

func replacesMember(c diff.Change) bool { return c.Member != nil }

// canReplaceMember reports whether c changes a volume of an etcd cluster that is large enough to have a member replaced.
func canReplaceMember(c diff.Change) bool {
	old, _ := c.Have.(topology.Volume)
	return len(old.Members) >= diff.MinMembersToReplace
}

// countNodes counts, by role, the nodes that the plan replaces and those that it removes without a replacement.
func (p Plan) countNodes() (replaced, removed map[topology.Role]int) {
	replaced = map[topology.Role]int{}
	removed = map[topology.Role]int{}
	for _, line := range p.Lines {
		group, drains := line.Change.DrainedGroup()
		if !drains {
			continue
		}

		drained, surplus := countDrained(line.Change)
		replaced[group.InstanceRole()] += drained - surplus
		removed[group.InstanceRole()] += surplus
	}

	for _, stage := range p.Rollout.Stages {
		if stage.Added > 0 {
			replaced[stage.Role] += stage.Added
		}
	}
	if n := p.countMemberNodes(); n > 0 {
		replaced[topology.ControlPlane] += n
	}
	return replaced, removed
}

// countDrained counts the nodes that a change drains, and those among them that get no replacement.
func countDrained(change diff.Change) (drained, surplus int) {
	for _, old := range change.Old {
		if !old.IsInWarmPool() {
			drained++
		}
	}
	if change.Effect == diff.Delete {
		return drained, drained
	}

	for _, field := range change.Fields {
		if field.Path == diff.SurplusField {
			return drained, len(strings.Split(field.Have, ", ")) // the field lists the instance IDs
		}
	}
	return drained, 0
}

// formatNodeCounts returns phrases such as "3 workers", in the order in which the roles are rolled.
func formatNodeCounts(counts map[topology.Role]int) []string {
	roles := []struct {
		role topology.Role
		name string
	}{
		{topology.Bastion, "bastion"},
		{topology.ControlPlane, "control-plane node"},
		{topology.APIServer, "API server node"},
		{topology.Worker, "worker"},
	}

	var parts []string
	for _, role := range roles {
		n := counts[role.role]
		if n > 1 && role.role == topology.ControlPlane {
			parts = append(parts, printable.Count(n, role.name)+" (one zone at a time)")
		} else if n > 0 {
			parts = append(parts, printable.Count(n, role.name))
		}
	}
	return parts
}

// countMemberNodes counts the control-plane nodes whose etcd members get new, empty volumes.
func (p Plan) countMemberNodes() int {
	groups := map[string]bool{}
	for _, l := range p.Lines {
		if replacesMember(l.Change) {
			groups[l.Change.Member.From.Name] = true
		}
	}
	return len(groups)
}

// currencySymbols has the symbols of the currencies that AWS bills in.
var currencySymbols = map[string]string{"USD": "$", "CNY": "CN¥"}

// CostChange returns the difference in the monthly cost of the instances, such as "+$12.30". It returns "" if the difference is
// zero or unknown.
func (p Plan) CostChange() string {
	if !p.Cost.Known || p.Cost.Monthly == 0 {
		return ""
	}

	sign := "+"
	if p.Cost.Monthly < 0 {
		sign = "-"
	}
	return fmt.Sprintf("%s%s%.2f", sign, currencySymbols[p.Cost.Currency], math.Abs(p.Cost.Monthly))
}

// costLine returns the text of the Cost row. It says that it covers only instances, because the plan may also add volumes or gateways.
func (p Plan) costLine() string {
	switch {
	case !p.Cost.Known:
		return ""
	case p.Cost.Monthly == 0:
		return "No change for instances."
	}
	return p.CostChange() + " a month for instances."
}

// trafficLine returns the text of the Traffic row, or "" if the plan adds no zone.
func (p Plan) trafficLine() string {
	traffic := p.Cost.Traffic
	if traffic.Zones == 0 {
		return ""
	}
	return fmt.Sprintf("AWS charges for traffic between the %d zones: about %d GiB a month, plus what workloads send.",
		traffic.Zones, traffic.MonthlyGiB)
}
