package drift

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// Input is a plan with every difference, and the data that it was computed from.
type Input struct {
	// Cluster has the policy and the wanted topology.
	Cluster desired.Cluster
	Have    topology.Topology
	IDs     topology.Bindings
	Plan    diff.Plan
	// Replan computes the plan again, leaving the given parts as they are in AWS. A part is a field of a resource, or several
	// related fields that count as one.
	Replan func(asFound map[topology.Ref][]string) diff.Plan
	// ImageName returns the name under which the current topologies refer to a launch template's AMI.
	ImageName func(template topology.Ref, ami string) string
	// Requested are resources whose changes are not drift, because an operation needs them, such as the volumes of a restore.
	Requested []topology.Ref
	// RolledBack are the groups that a rollback has given an earlier launch template.
	RolledBack []topology.AutoScalingGroup
	// NeverApplied is set for a cluster that is new, or that Quorate is taking over from kops. It has no drift.
	NeverApplied bool
	// Confirmations collects the requests that a user can confirm, with quorate.dev/confirm, to have drift corrected. If it is
	// nil, nothing can be confirmed.
	Confirmations *confirm.Ledger
	Now           time.Time
}

// Classify returns the part of the plan to apply, and a report of the drift: the differences that no commit asked for. Depending
// on the cluster's policy, drift is corrected, or only reported and left out of the plan. It does no I/O.
func Classify(in Input, history History) (diff.Plan, Report) {
	c := newClassifier(in, history)
	for {
		plan, report := c.splitPlan()
		confirmed := c.requestConfirmations(&report)
		if len(confirmed) == 0 {
			report.pending = c.requested.union(c.changed).union(sideEffects(plan))
			report.addUnmanaged(plan.Unmanaged, history, in.Now)
			return plan, report
		}

		// A confirmed correction counts as requested, so the plan must be split again. The loop ends, because each round
		// removes the confirmed findings.
		c.previouslyApplied = false
		for _, f := range confirmed {
			c.requested.add(f.Ref, f.part)
		}
	}
}

// A classifier decides for each difference in one plan whether it was requested.
type classifier struct {
	Input
	history History
	// previouslyApplied is set if these manifests were fully applied before, and no correction is confirmed.
	previouslyApplied bool
	// changed are the parts that differ between the last applied manifests and these.
	changed Parts
	// requested are the parts whose differences are not drift.
	requested Parts
}

// newClassifier collects the requested parts: those of commits, of operations such as a restore, of rollbacks and of held groups.
func newClassifier(in Input, history History) *classifier {
	applied := history.Applied
	c := &classifier{Input: in, history: history, changed: Parts{}}
	c.previouslyApplied = applied.Done && applied.Key == Key(in.Cluster)
	c.requested = applied.Pending.withoutApplied(in.Cluster.Topology, in.Have)
	if !c.previouslyApplied {
		c.requestCommitChanges()
	}
	for _, ref := range in.Requested {
		c.requested.add(ref, c.listNeededParts(ref)...)
	}

	for _, group := range in.RolledBack {
		c.requested.add(group.Ref(), diff.TemplatePart)
		c.requested.add(group.LaunchTemplate, wholeResource)
	}

	// A commit asked for what a hold has postponed, so doing it later corrects no drift.
	for _, group := range applied.Held {
		change := in.Plan.Change(group)
		if len(change.Old) > 0 && !change.Has("template") {
			c.requested.add(group, diff.TemplatePart)
		}
		if change.ShortensLifetime() {
			c.requested.add(group, "maxInstanceLifetime")
		}
	}
	return c
}

// listNeededParts returns the parts of a resource that an operation needs as desired. That is the whole resource, except for a
// group that follows a drifted launch template: it can launch instances from that template, so the difference remains drift.
func (c *classifier) listNeededParts(ref topology.Ref) []string {
	// For a resource that is not an existing group, have is zero and follows no template.
	want, _ := topology.Find[topology.AutoScalingGroup](c.Cluster.Topology, ref)
	have, _ := topology.Find[topology.AutoScalingGroup](c.Have, ref)
	followsDrift := have.Follows != "" && have.Template != want.Template && !c.requested.has(ref, diff.TemplatePart)
	if !followsDrift {
		return []string{wholeResource}
	}
	return slices.DeleteFunc(diff.DifferingParts(want, have), func(part string) bool { return part == diff.TemplatePart })
}

// requestCommitChanges marks as requested the parts that changed since the last applied manifests. It skips parts that can only
// be written as a whole and have also drifted, because writing them would overwrite the drift.
func (c *classifier) requestCommitChanges() {
	applied := c.history.Applied
	before, recorded := applied.loadTopology(c.Cluster.Topology)
	before = applied.withCurrentImageNames(before, c.ImageName)
	isFirst := c.NeverApplied && !recorded
	if recorded || isFirst {
		c.changed = changedParts(before, c.Cluster.Topology)
	}

	for ref, parts := range c.changed {
		drifted := c.driftedDocuments(ref, before)
		intact := slices.DeleteFunc(slices.Clone(parts), func(part string) bool { return slices.Contains(drifted, part) })
		c.requested.add(ref, intact...)
	}

	// A commit can also ask for changes that are no difference between the two topologies.
	prunesMore := isFirst || (recorded && applied.Pruning != pruningOf(c.Cluster))
	for _, change := range c.Plan.Changes {
		if change.Effect == diff.Delete && prunesMore {
			c.requested.add(change.Ref, wholeResource)
		}
		if change.OnlySuspendsRebalance() && c.changed.has(change.Ref, "subnets") {
			c.requested.add(change.Ref, "suspendedProcesses")
		}
		if change.Stops() && (recorded || isFirst) {
			c.requested.add(change.Ref, "max")
		}
	}
}

// driftedDocuments returns the parts of a resource that can only be written as a whole, and that differ in AWS from what was
// applied.
func (c *classifier) driftedDocuments(ref topology.Ref, applied topology.Topology) []string {
	old, existed := applied.Get(ref)
	have, exists := c.Have.Get(ref)
	if !existed || !exists {
		return nil
	}
	if file, isFile := have.(topology.StoreFile); isFile && isAsApplied(file, applied) {
		return nil
	}
	return slices.DeleteFunc(diff.DifferingParts(old, have), func(part string) bool { return !diff.IsDocument(ref, part) })
}

// isAsApplied reports whether a file, and those that are written with it, have a content that was applied. It compares them one by
// one, because the set of files that go with Karpenter's addon differs from plan to plan.
func isAsApplied(have topology.StoreFile, applied topology.Topology) bool {
	contents := map[string][]string{}
	for _, bundle := range topology.Of[topology.StoreFile](applied) {
		for _, file := range bundle.Files() {
			contents[file.Path] = append(contents[file.Path], file.Content)
		}
	}

	if have.Karpenter {
		delete(contents, topology.BootstrapChannel) // it is a resource of its own too
	}

	for _, file := range have.Files() {
		if versions, wasApplied := contents[file.Path]; wasApplied && !slices.Contains(versions, file.Content) {
			return false
		}
	}
	return true
}

// splitPlan returns the plan without the drift that is only reported, and a report of all drift.
func (c *classifier) splitPlan() (diff.Plan, Report) {
	report := Report{PreviouslyApplied: c.previouslyApplied, Refused: c.previouslyApplied && len(c.Plan.Forbidden()) > 0}

	// If one finding of a resource is only reported, all of them are. A forbidden change stays in the plan, which it blocks.
	reported := Parts{}
	for _, change := range c.Plan.Changes {
		found := c.findDrift(change)
		if change.Effect != diff.Forbid && slices.ContainsFunc(found, Finding.Blocked) {
			reported.add(change.Ref, partsOf(found)...)
		}
		report.Findings = append(report.Findings, found...)
	}
	c.reportDependents(report.Findings, reported)

	plan, conflicts := c.withoutParts(reported)

	// The report must also show the corrections that were left out only because of another finding.
	for i := range report.Findings {
		if f := &report.Findings[i]; reported[f.Ref] != nil {
			f.Mode = desired.ReportDrift
			f.Conflicts = conflicts[f.Ref]
		}
	}

	for _, change := range c.Plan.Changes {
		if parts := reported[change.Ref]; parts != nil {
			report.Blocked = append(report.Blocked, change.WithOnlyParts(parts))
		}
	}
	return plan, report
}

// findDrift returns the differences of a change that no commit asked for, each marked as to be corrected or only reported.
func (c *classifier) findDrift(change diff.Change) []Finding {
	if change.Effect == diff.Forbid && !c.previouslyApplied {
		return nil // new manifests may be the cause, so it is refused rather than reported as drift
	}
	found := slices.DeleteFunc(listDifferences(change), func(finding Finding) bool { return c.requested.has(finding.Ref, finding.part) })
	if len(found) == 0 {
		return nil
	}

	correction := change.WithOnlyParts(partsOf(found))
	risk := riskOf(c.Plan, correction)

	// Only a confirmation may replace an etcd member.
	isNeverCorrected := correction.Effect == diff.Forbid || correction.Member != nil

	for i := range found {
		finding := &found[i]
		finding.Risk = risk
		finding.Occurrence = c.history.findOccurrence(*finding, c.Now)
		finding.Mode = c.Cluster.Policy.Drift.Mode(risk.String())
		if finding.Recurring || isNeverCorrected {
			finding.Mode = desired.ReportDrift
		}
	}
	return found
}

// isRequested reports whether a commit or a confirmation asks for any part of the change.
func (c *classifier) isRequested(change diff.Change) bool {
	if change.Effect == diff.Create && len(c.changed[change.Ref]) > 0 {
		return true // the commit changes a resource that is missing
	}
	return slices.ContainsFunc(listDifferences(change), func(f Finding) bool {
		return c.requested.has(f.Ref, f.part) || c.changed.has(f.Ref, f.part)
	})
}

// requestConfirmations returns the findings whose correction is confirmed. If there are none, it adds the open requests to the
// report.
func (c *classifier) requestConfirmations(report *Report) (confirmed []Finding) {
	if c.Confirmations == nil || report.Refused {
		return nil
	}

	all := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return !f.AwaitsConfirmation() })

	// A finding that is not recorded yet has no serial to derive an ID from.
	isUnrecorded := func(f Finding) bool { return f.Serial == 0 }
	if len(all) == 0 || slices.ContainsFunc(all, isUnrecorded) {
		return nil
	}

	conflicts := slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return !f.Conflicts })
	overwrite := c.newRequest("apply these manifests, and overwrite the drift that is in their way", conflicts)
	correct := c.newRequest("correct all of this drift", all)
	switch {
	case correct.Confirmed:
		c.Confirmations.Add(correct)
		return all
	case len(conflicts) > 0 && overwrite.Confirmed:
		c.Confirmations.Add(overwrite)
		return conflicts
	case len(conflicts) > 0:
		report.Overwrite = c.Confirmations.Add(overwrite)
	}
	report.Correct = c.Confirmations.Add(correct)
	return nil
}

// newRequest returns a confirmation request whose ID covers each finding's actual value, desired value and serial, a number that
// is new each time the drift appears. A field that drifts again later therefore needs a new ID.
func (c *classifier) newRequest(effect string, findings []Finding) confirm.Request {
	var facts []string
	for _, f := range findings {
		facts = append(facts, fmt.Sprintf("%s %q %q %d", f.key(), f.Value, f.Want, f.Serial))
	}
	slices.Sort(facts)
	return c.Confirmations.Request(confirm.CorrectDrift, effect, confirm.ListFact(facts))
}

// riskOf returns the risk of a correction, including that of the changes it leads to. Correcting a launch template rolls its
// groups, and deleting a resource inherits the risk of deleting its parent.
//
// Recreating a missing control-plane group is normally in place, because its etcd member recovers from its volumes. If an etcd
// volume is missing too, the member must be replaced, which puts quorum at risk.
func riskOf(plan diff.Plan, change diff.Change) diff.Risk {
	risk := plan.RiskOf(change)
	createsEtcdVolume := func(other diff.Change) bool {
		volume, isVolume := other.Want.(topology.Volume)
		return isVolume && other.Effect == diff.Create && volume.EtcdCluster != ""
	}
	if change.Effect == diff.Create && diff.HostsEtcdMember(change.Want) && slices.ContainsFunc(plan.Changes, createsEtcdVolume) {
		risk = max(risk, diff.RiskQuorum)
	}

	for _, other := range plan.Changes {
		group, isGroup := other.Want.(topology.AutoScalingGroup)
		rollsGroup := isGroup && group.LaunchTemplate == change.Ref && other.Effect == diff.Roll
		deletesParent := change.Effect == diff.Delete && other.Effect == diff.Delete &&
			slices.Contains(topology.Dependencies(change.Have), other.Ref)
		deletesPool := change.ReplacesKarpenterNodes() && other.DeletesNodePool()
		if rollsGroup || deletesParent || deletesPool {
			risk = max(risk, plan.RiskOf(other))
		}
	}
	return risk
}

// listDifferences returns the differences in a change that can be drift. Instances that are replaced only because of their age,
// or because a user marked them, are not drift.
func listDifferences(change diff.Change) []Finding {
	switch {
	case change.IsNodePool():
		return nil // a pool that no commit asked for is drift of Karpenter's addon
	case change.Effect == diff.Create, change.Effect == diff.Forbid && change.Have == nil:
		return []Finding{{Ref: change.Ref, part: wholeResource, Have: missing, Want: "there"}}
	case change.Effect == diff.Delete, change.Effect == diff.Forbid && len(change.Fields) == 0:
		return []Finding{{Ref: change.Ref, part: wholeResource, Have: "there", Want: "gone"}}
	}

	hasOutdated := slices.ContainsFunc(change.Old, func(instance diff.OldInstance) bool { return instance.Outdated })
	var found []Finding
	for _, field := range change.Fields {
		if field.Path != diff.InstancesField || hasOutdated {
			found = append(found, Finding{
				Ref:  change.Ref,
				part: change.PartOf(field),
				Path: field.Path,
				Have: field.Have,
				Want: field.Want,
			})
		}
	}
	return found
}

func partsOf(findings []Finding) (parts []string) {
	for _, f := range findings {
		parts = append(parts, f.part)
	}
	return parts
}
