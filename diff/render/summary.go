package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A Summary is the overview of a plan for a reviewer: a headline and a table of rows such as Risk, Availability and Cost. All
// of its text is plain and printable.
type Summary struct {
	// Headline describes the change in one line, such as "upgrade Kubernetes 1.34.8 → 1.35.5".
	Headline string `json:"headline"`
	// Rows is empty for a plan without changes and warnings.
	Rows []Row `json:"rows,omitempty"`
}

// A Row is one topic of a summary, with one or more sentences about it.
type Row struct {
	Label string   `json:"label"`
	Lines []string `json:"lines"`
}

// maxRowLines limits the sentences in a row. The full plan has the rest.
const maxRowLines = 3

// restoreDowntime is an estimate: twice the 4.5 minutes of a small test cluster, whose instances launch faster than on AWS.
const restoreDowntime = "10 minutes, and longer for a large database"

// Summarize returns the summary of a plan. Rows without content are omitted.
func Summarize(p Plan) Summary {
	summary := Summary{Headline: p.Headline()}
	blockers := p.listBlockers()

	switch {
	case p.countByEffect()[diff.Forbid] > 0: // no part of such a plan is applied
		summary.Add("Refused", append([]string{"No part of this plan is applied until you fix this:"}, p.listRefusals()...)...)
		summary.Add("Security", p.securityLines()...)
	case p.anyChange(diff.Change.RestoresEtcd):
		summary.Add("Risk", "⚠ destructive: "+p.Lines[0].reason())
		summary.Add("Replaces", "All control-plane nodes at once, on new etcd volumes; then all workers, drained as usual.")
		summary.Add("Availability", "The API is down for about "+restoreDowntime+
			". Pods keep running until their worker is replaced, unless the backup does not have them.")
		summary.Add("Rollback", "A revert does not undo it. The old etcd volumes are kept, each with a snapshot.")
		summary.Add("Blockers", blockers...)
		summary.Add("Security", append([]string{"Secrets and RBAC also return to the state of the backup."}, p.securityLines()...)...)
	case len(p.Lines)+len(p.Security) > 0:
		summary.Add("Risk", p.riskLines(len(blockers) > 0)...)
		summary.Add("Replaces", p.replacesLine(), p.karpenterLine())
		summary.Add("Deletes", p.deletesLines()...)
		summary.Add("Availability", append(p.listAPIAccessLosses(), p.availabilityLine())...)
		summary.Add("Rollback", p.rollbackLine())
		summary.Add("Blockers", blockers...)
		summary.Add("Security", orElse(p.securityLines(), p.accessLine())...)
		summary.Add("Cost", p.costLine())
		summary.Add("Traffic", p.trafficLine())
	case p.Held.IsSet(), !p.Rollout.UpgradeStep.IsLast(): // the plan is empty if an upgrade cannot begin
		summary.Add("Blockers", blockers...)
	}

	if p.Held.IsSet() {
		summary.Add("Held", p.Held.String())
	}
	summary.Add("Drift", p.listDrift()...)
	summary.Add("Confirm", p.listOpenRequests()...)
	summary.Add("Warnings", slices.DeleteFunc(p.allWarnings(), func(w string) bool { return slices.Contains(blockers, w) })...)
	return summary
}

// Add appends a row, without empty or duplicate lines. It truncates a long row, and adds nothing if no line remains.
func (s *Summary) Add(label string, lines ...string) {
	row := Row{Label: label}
	for _, line := range lines {
		if line = printable.Line(line); line != "" && !slices.Contains(row.Lines, line) {
			row.Lines = append(row.Lines, line)
		}
	}

	// A single extra line is kept, because the count would take a line too.
	if more := len(row.Lines) - maxRowLines; more > 1 {
		row.Lines = append(row.Lines[:maxRowLines], printable.AndMore(more)+" below")
	}
	if len(row.Lines) > 0 {
		s.Rows = append(slices.Clip(s.Rows), row)
	}
}

func orElse(lines []string, otherwise string) []string {
	if len(lines) == 0 {
		return []string{otherwise}
	}
	return lines
}

// listRefusals returns one line for each distinct reason among the forbidden changes, with the resources that it applies to.
func (p Plan) listRefusals() (lines []string) {
	refs := map[string][]topology.Ref{}
	for _, l := range p.Lines {
		if l.Change.Effect != diff.Forbid {
			continue
		}
		if refs[l.reason()] == nil {
			lines = append(lines, l.reason())
		}
		refs[l.reason()] = append(refs[l.reason()], l.Change.Ref)
	}

	for i, reason := range lines {
		lines[i] = printable.JoinFirst(refs[reason], 1, ", ") + ": " + reason
	}
	return lines
}

var riskMeanings = map[diff.Risk]string{
	diff.RiskMetadata:    "only tags change",
	diff.RiskInPlace:     "no running node is touched",
	diff.RiskRolling:     "workers can be replaced or terminated",
	diff.RiskQuorum:      "etcd members are replaced or added",
	diff.RiskDestructive: "something that may be in use is removed",
}

// riskLines returns the lines of the Risk row. They repeat the warnings from later rows that a reviewer must not miss.
func (p Plan) riskLines(blocked bool) []string {
	lines := []string{p.riskLine()}
	if p.Irreversible() || p.DeletesCluster {
		lines = append(lines, "⚠ cannot be undone")
	}
	if blocked {
		lines = append(lines, "⚠ would not finish now: see Blockers")
	}
	return lines
}

func (p Plan) riskLine() string {
	switch {
	case p.Risk == diff.RiskNothing:
		return ""
	case len(p.Security) > 0:
		return fmt.Sprintf("⚠ %s, %s: review the security changes below", diff.RiskSecurity, p.Risk)
	case p.anyChange(replacesMember):
		return fmt.Sprintf("%s, %s: etcd members get empty volumes", p.Risk, diff.RiskQuorum)
	}
	return fmt.Sprintf("%s: %s", p.Risk, riskMeanings[p.Risk])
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

		drained := len(slices.DeleteFunc(slices.Clone(line.Change.Old), func(m diff.OldInstance) bool { return m.IsInWarmPool() }))
		surplus := 0
		if line.Change.Effect == diff.Delete {
			surplus = drained
		} else if i := slices.IndexFunc(line.Change.Fields, func(f diff.FieldChange) bool { return f.Path == diff.SurplusField }); i >= 0 {
			surplus = len(strings.Split(line.Change.Fields[i].Have, ", "))
		}

		replaced[group.InstanceRole()] += drained - surplus
		removed[group.InstanceRole()] += surplus
	}

	if n := p.countMemberNodes(); n > 0 {
		replaced[topology.ControlPlane] += n
	}
	return replaced, removed
}

// formatNodeCounts returns phrases such as "3 workers", in the order in which the roles are rolled.
func formatNodeCounts(counts map[topology.Role]int) (parts []string) {
	roles := []struct {
		role topology.Role
		name string
	}{
		{topology.Bastion, "bastion"},
		{topology.ControlPlane, "control-plane node"},
		{topology.APIServer, "API server node"},
		{topology.Worker, "worker"},
	}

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

// isOutage reports whether the plan takes the whole cluster down, by deleting it or scaling it to zero.
func (p Plan) isOutage() bool { return p.DeletesCluster || p.anyChange(diff.Change.Stops) }

// replacesLine returns the text of the Replaces row: which nodes are replaced, and how long that takes. It returns "" if the plan
// creates, stops or deletes the cluster.
func (p Plan) replacesLine() string {
	replaced, _ := p.countNodes()
	parts := formatNodeCounts(replaced)
	switch {
	case p.isOutage() || p.createsCluster():
		return ""
	case len(parts) == 0 && p.karpenterLine() != "":
		return ""
	case len(parts) == 0 && p.anyChange(diff.Change.ReplacesKarpenterNodes) && !p.anyChange(diff.Change.DeletesNodePool):
		return "Karpenter replaces its nodes at its own pace."
	case len(parts) == 0:
		return "No nodes."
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

// karpenterLine counts the workers that the plan makes Karpenter replace or remove. It returns "" if there are none.
func (p Plan) karpenterLine() string {
	for _, l := range p.Lines {
		if l.Change.Disrupted > 0 {
			return "Karpenter replaces or removes up to " + printable.Count(l.Change.Disrupted, "worker") + " at its own pace."
		}
	}
	return ""
}

// deletesLines returns the lines of the Deletes row: the nodes, access and resources that the plan removes.
func (p Plan) deletesLines() (lines []string) {
	resources := printable.Count(len(p.Lines), "resource")
	switch {
	case p.DeletesCluster && len(p.Instances) == 0:
		return []string{resources + "."}
	case p.DeletesCluster:
		return []string{resources + " and " + printable.Count(len(p.Instances), "instance") + "."}
	}

	if _, removed := p.countNodes(); len(formatNodeCounts(removed)) > 0 {
		lines = append(lines, strings.Join(formatNodeCounts(removed), " and ")+", drained first.")
	}

	var refs []topology.Ref
	for _, l := range p.Lines {
		if l.Change.Destroys() && !replacesMember(l.Change) { // the old volume is kept
			refs = append(refs, l.Change.Ref)
		}
		for _, f := range l.Change.Fields {
			if f.CutsAccess() && !f.CutsAPIAccess() { // a loss of API access is listed under Availability
				lines = append(lines, l.Change.Ref.String()+": "+f.Reason.String())
			}
		}
	}
	return append(lines, printable.JoinFirst(refs, maxRowLines, ", "))
}

// LowestMargin returns the member counts of the etcd cluster that comes closest to losing quorum during the rollout. It returns
// false if the rollout affects no etcd member.
func (r Rollout) LowestMargin() (Margin, bool) {
	var all []Margin
	for _, stage := range r.Stages {
		all = append(all, stage.Margins...)
	}
	if len(all) == 0 {
		return Margin{}, false
	}
	return slices.MinFunc(all, func(a, b Margin) int { return (a.During - a.Majority) - (b.During - b.Majority) }), true
}

// listAPIAccessLosses returns a warning for each change that cuts nodes or clients off from the Kubernetes API, although the
// API stays up.
func (p Plan) listAPIAccessLosses() (lines []string) {
	for _, l := range p.Lines {
		for _, f := range l.Change.Fields {
			if f.CutsAPIAccess() {
				lines = append(lines, "⚠ "+f.Reason.String()+".")
			}
		}
	}
	return lines
}

// apiDowntimeNote returns a sentence, with a leading space, that says that no API downtime is expected. It returns "" if the
// plan cuts access to the API.
func (p Plan) apiDowntimeNote() string {
	if len(p.listAPIAccessLosses()) > 0 {
		return ""
	}
	return " No API downtime is expected."
}

// availabilityLine returns the text of the Availability row: what the plan means for the API and for running pods.
func (p Plan) availabilityLine() string {
	margin, touchesEtcd := p.Rollout.LowestMargin()
	var sentences []string
	switch {
	case p.isOutage():
		return "The API and all workloads go down."
	case p.Rollout.VolumesLost:
		return "⚠ The API is down, and this plan does not bring the cluster's data back."
	case p.createsCluster() || p.anyChange(startsControlPlane):
		return ""
	case p.anyChange(replacesMember):
		sentences = append(sentences, p.memberAvailability())
	case p.Rollout.QuorumLost:
		sentences = append(sentences, "etcd has lost quorum, and the API is down now.")
	case slices.ContainsFunc(p.Confirmations, func(r confirm.Request) bool { return r.Action == confirm.ReplaceNode }):
		sentences = append(sentences, "etcd is not seen with quorum, so the API may be down now.")
	case touchesEtcd && margin.During < margin.Majority:
		sentences = append(sentences, "The API is down while the control-plane node is replaced: etcd has no member to spare.")
	case touchesEtcd:
		sentences = append(sentences,
			fmt.Sprintf("etcd stays at %d of %d members or better.", margin.During, margin.Voters)+p.apiDowntimeNote())
	}

	replaced, removed := p.countNodes()
	unavailable := 0
	for _, stage := range p.Rollout.Stages {
		if stage.Pace != nil && stage.Role == topology.Worker && len(stage.Instances) > 0 {
			unavailable = max(unavailable, stage.Pace.Unavailable)
		}
	}
	switch {
	case replaced[topology.Worker] > 0 && unavailable > 0:
		sentences = append(sentences, "Pods are evicted, with up to "+printable.Count(unavailable, "worker")+" of a group out of service.")
	case replaced[topology.Worker] > 0:
		sentences = append(sentences, "Pods are evicted; each new worker starts before an old one is drained.")
	case removed[topology.Worker] > 0:
		sentences = append(sentences, "Pods are evicted. Check that they fit on the remaining workers.")
	case p.karpenterLine() != "":
		sentences = append(sentences, "Karpenter evicts pods.")
	}

	if len(sentences) == 0 && (p.Risk == diff.RiskDestructive || p.anyChange(diff.Change.Destroys)) {
		return "Whatever still uses the removed resources stops working."
	}
	if len(sentences)+len(p.Security) == 0 && p.anyChange(func(c diff.Change) bool {
		return c.Ref.Kind == topology.KindSecurityGroupRule && c.Effect == diff.Delete
	}) {
		return "No downtime is expected. Clients that rely on a deleted security group rule lose access."
	}
	return cmp.Or(strings.Join(sentences, " "), "No downtime is expected.")
}

// rollbackLine returns the text of the Rollback row: whether and how the plan can be undone.
func (p Plan) rollbackLine() string {
	replaced, _ := p.countNodes()
	changesVolume := func(matches func(diff.Change) bool) bool {
		return p.anyChange(func(c diff.Change) bool { return c.Ref.Kind == topology.KindVolume && matches(c) })
	}

	switch {
	case p.DeletesCluster:
		return "Not possible. A snapshot of each etcd volume is kept."
	case p.createsCluster():
		return ""
	case p.Irreversible() && slices.ContainsFunc(p.versionPhrases(), func(s string) bool { return strings.Contains(s, "Kubernetes") }):
		return "Not possible after the first control-plane node: Kubernetes cannot be downgraded."
	case p.Irreversible():
		return "Not possible once it has started: etcd cannot be downgraded."
	case changesVolume(func(c diff.Change) bool { return replacesMember(c) && c.Has("encrypted") }):
		return "Not possible: encryption is never removed from an etcd volume. The old volumes are kept."
	case changesVolume(replacesMember):
		return "A revert does not bring a replaced member back. The old volumes are kept, and no instance attaches them."
	case changesVolume(func(c diff.Change) bool { return c.Effect == diff.Create }):
		return "Not possible: etcd members cannot be removed again."
	case changesVolume(func(c diff.Change) bool { return c.Has("sizeGiB") && canReplaceMember(c) }):
		return "A volume cannot shrink, so a revert replaces each etcd member in turn."
	case changesVolume(func(c diff.Change) bool { return c.Has("sizeGiB") }):
		return "Not possible: a volume cannot shrink again."
	case p.anyChange(diff.Change.Destroys):
		return "A revert creates the deleted resources again, but not their data or addresses."
	case len(formatNodeCounts(replaced)) > 0 && p.anyChange(rollsScalingGroup):
		return "A group rolls back automatically if its new nodes are unhealthy. To undo a finished rollout, revert the commit."
	}
	return "Revert the commit."
}

func rollsScalingGroup(c diff.Change) bool { return c.Effect == diff.Roll && !c.IsNodePool() }

// listBlockers returns what the plan would wait for if it started now.
func (p Plan) listBlockers() []string {
	lines := slices.Clone(p.Blockers)
	if p.Rollout.VolumesLost && !p.isOutage() && !p.anyChange(diff.Change.RestoresEtcd) {
		lines = append(lines, "most etcd volumes are deleted: run quorate backups, and follow docs/how-to/restore-etcd.md")
	}

	for _, s := range p.Rollout.Stages {
		if s.Now != "" && s.Now != GateOpen {
			lines = append(lines, "the control plane is not ready: "+s.Now)
		}
	}
	return lines
}

func (p Plan) securityLines() (lines []string) {
	for _, f := range p.Security {
		lines = append(lines, "⚠ "+f.Summary+".")
	}
	return lines
}

// accessLine returns the text of the Security row for a plan with no security-sensitive change to the manifests.
func (p Plan) accessLine() string {
	switch {
	case p.isOutage():
		return ""
	case p.createsCluster():
		return "The network access and images of a new cluster are not checked. Review them in its manifests."
	case p.anyChange(func(c diff.Change) bool {
		return c.Ref.Kind == topology.KindSecurityGroupRule || c.Ref.Kind == topology.KindIAMRole
	}):
		return "Security group rules or IAM roles change, but no field of the manifests widens access."
	}
	return "No change in access."
}

// writeText writes the headline and the aligned rows for a terminal.
func (s Summary) writeText(b *strings.Builder, cluster string) {
	fmt.Fprintf(b, "%s: %s\n\n", cluster, s.Headline)
	for _, row := range s.Rows {
		fmt.Fprintf(b, "  %-13s %s\n", row.Label, strings.Join(row.Lines, "\n"+strings.Repeat(" ", 16)))
	}
	if len(s.Rows) > 0 {
		b.WriteString("\n")
	}
}

// Markdown formats the summary as a heading and a table. The first row is the table's header.
func (s Summary) Markdown(clusters string) string {
	b := &strings.Builder{}
	fmt.Fprintf(b, "### %s: %s\n", EscapeProse(clusters), EscapeProse(s.Headline))

	for i, row := range s.Rows {
		var lines []string
		for _, line := range row.Lines {
			lines = append(lines, EscapeProse(printable.Shorten(line, maxLineLength)))
		}
		if i == 0 {
			fmt.Fprintf(b, "\n| %s | %s |\n| :-- | :-- |\n", row.Label, strings.Join(lines, "<br>"))
		} else {
			fmt.Fprintf(b, "| **%s** | %s |\n", row.Label, strings.Join(lines, "<br>"))
		}
	}
	return b.String()
}

// maxLineLength limits a line in the Markdown summary. It is enough for the longest condition with its remedy.
const maxLineLength = 600

// Merge combines the summaries of clusters that have the same headline; summaries[i] belongs to clusters[i]. A line that does
// not apply to all clusters is prefixed with the names of those that it applies to.
func Merge(clusters []string, summaries []Summary) Summary {
	merged := Summary{Headline: summaries[0].Headline}
	for _, label := range mergeLabels(summaries) {
		row := Row{Label: label}
		clustersByLine := map[string][]string{}
		for i, s := range summaries {
			for _, line := range s.rowLines(label) {
				if clustersByLine[line] == nil {
					row.Lines = append(row.Lines, line)
				}
				clustersByLine[line] = append(clustersByLine[line], clusters[i])
			}
		}

		for i, line := range row.Lines {
			if len(clustersByLine[line]) < len(clusters) {
				row.Lines[i] = strings.Join(clustersByLine[line], ", ") + ": " + line
			}
		}
		merged.Rows = append(merged.Rows, row)
	}
	return merged
}

// mergeLabels returns the row labels of all summaries, preserving their relative order. Each summary may have only some of the
// rows.
func mergeLabels(summaries []Summary) (labels []string) {
	for _, s := range summaries {
		at := 0
		for _, row := range s.Rows {
			if !slices.Contains(labels, row.Label) {
				labels = slices.Insert(labels, at, row.Label)
			}
			at = slices.Index(labels, row.Label) + 1
		}
	}
	return labels
}

func (s Summary) rowLines(label string) []string {
	if i := slices.IndexFunc(s.Rows, func(r Row) bool { return r.Label == label }); i >= 0 {
		return s.Rows[i].Lines
	}
	return nil
}
