package drift

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Input is a plan with every difference, and the data that it was computed from.
type Input struct {
	// Cluster has the policy and the wanted topology.
	Cluster desired.Cluster
	Have    topology.Topology
	IDs     topology.Bindings
	Plan    diff.Plan
	// Capacities has the desired capacity of each Auto Scaling group, and Marks has the record of its rollout.
	Capacities map[topology.Ref]int
	Marks      map[topology.Ref]groupstatus.Marks
	// Replan computes the plan again, leaving the given parts as they are in AWS. A part is a field of a resource, or several
	// related fields that count as one.
	Replan func(asFound map[topology.Ref][]string) diff.Plan
	// ImageName returns the name under which the current topologies refer to a launch template's AMI.
	ImageName func(template topology.Ref, ami string) string
	// Requested are resources whose changes are not drift, because an operation needs them, such as the volumes of a restore.
	Requested []topology.Ref
	// RolledBack are the groups that Quorate has given an earlier launch template, with the other parts that it has restored.
	RolledBack Parts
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
	var allConfirmed []Finding
	for {
		plan, report := c.splitPlan()
		confirmed := c.requestConfirmations(&report)
		if len(confirmed) == 0 {
			report.pending = c.requested.union(c.changed).union(sideEffects(plan))
			report.isRolling = isRolling(plan, in.Marks)
			report.Unfinished = history.Applied.Key != "" && !history.Applied.Done
			report.Revert = history.Applied.Finished.findRevert(in.Cluster)
			report.Irreversible = history.Applied.Irreversible
			report.KeepsInputs = history.Applied.Finished.InputsKey == inputsKey(in.Cluster)
			report.Changed, report.Earlier = c.changed, history.Applied.Pending.withoutApplied(in.Cluster.Topology, in.Have)
			report.Confirmed = allConfirmed
			report.Recreations = c.listRecreations(slices.Concat(report.Findings, allConfirmed))
			report.addUnmanaged(plan.Unmanaged, history, in.Now)
			return plan, report
		}

		// A confirmed correction counts as requested, so the plan must be split again. The loop ends, because each round
		// removes the confirmed findings.
		c.previouslyApplied = false
		for _, f := range confirmed {
			c.requested.add(f.Ref, f.part)

			f.Mode = desired.FixDrift
			allConfirmed = append(allConfirmed, f)
		}
	}
}

// isRolling reports whether a rollout is in progress. It lasts until its last new node is validated, or until it halts.
func isRolling(plan diff.Plan, groups map[topology.Ref]groupstatus.Marks) bool {
	hasBegun := false
	for _, marks := range groups {
		if marks.IsHalted {
			return false
		}
		hasBegun = hasBegun || marks.IsRolling
	}
	return hasBegun || slices.ContainsFunc(plan.Changes, func(change diff.Change) bool { return change.Effect == diff.Roll })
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

// newClassifier returns a classifier that knows which parts are requested.
func newClassifier(in Input, history History) *classifier {
	applied := history.Applied
	c := &classifier{
		Input:             in,
		history:           history,
		previouslyApplied: applied.Done && applied.Key == Key(in.Cluster),
		changed:           Parts{},
		requested:         applied.Pending.withoutApplied(in.Cluster.Topology, in.Have),
	}
	c.collectRequested()
	return c
}

// splitPlan returns the plan without the drift that is only reported, and a report of all drift.
func (c *classifier) splitPlan() (diff.Plan, Report) {
	report := Report{PreviouslyApplied: c.previouslyApplied, Refused: c.previouslyApplied && len(c.Plan.Forbidden()) > 0}
	if c.previouslyApplied {
		report.DoneAt = c.history.Applied.DoneAt
	}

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

	// Workers that were added by hand may be what keeps a service up. In a cluster that is to be stopped, they keep nothing up.
	// So may a setting that keeps AWS from terminating them. For the control plane, the quorum gate decides when that is safe.
	policy := c.Cluster.Policy.Drift
	letsAWSTerminate := correction.LetsAWSTerminate() && !diff.HostsEtcdMember(change.Want)
	removesWorkers := letsAWSTerminate || c.Plan.LeavesFewerWorkers(correction, c.Capacities[change.Ref])
	sparesWorkers := removesWorkers && !c.Plan.Stops() && !policy.Covers(risk.String())

	for i := range found {
		finding := &found[i]
		finding.Risk = risk
		finding.sparesWorkers = sparesWorkers
		finding.letsAWSTerminate = letsAWSTerminate
		finding.counting = chooseCounting(change, *finding)
		finding.isRepeat = c.history.isRepeatedCorrection(*finding, c.Now)
		finding.keepingEdit = findKeepingEdit(change, *finding)
		finding.Occurrence = c.history.findOccurrence(*finding, c.Now)
		finding.Mode = policy.Mode(risk.String())
		if finding.Recurring || isNeverCorrected || sparesWorkers {
			finding.Mode = desired.ReportDrift
		}
	}
	return found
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
		usesTemplate := isGroup && group.LaunchTemplate == change.Ref
		changesLaunches := usesTemplate && (other.Effect == diff.Roll || other.RestoresTemplate())
		deletesParent := change.Effect == diff.Delete && other.Effect == diff.Delete &&
			slices.Contains(topology.Dependencies(change.Have), other.Ref)
		deletesPool := change.ReplacesKarpenterNodes() && other.DeletesNodePool()
		if changesLaunches || deletesParent || deletesPool {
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
		return []Finding{{Ref: change.Ref, part: wholeResource, Have: Missing, Want: present}}
	case change.Effect == diff.Delete, change.Effect == diff.Forbid && len(change.Fields) == 0:
		return []Finding{{Ref: change.Ref, part: wholeResource, Have: present, Want: Missing}}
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

				setting: field.Setting,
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

// requestConfirmations returns the findings whose correction is confirmed. If there are none, it adds the open requests to the
// report.
func (c *classifier) requestConfirmations(report *Report) (confirmed []Finding) {
	if c.Confirmations == nil || report.Refused {
		return nil
	}

	all := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return !f.NeedsConfirmation() })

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

// listRecreations returns the changes that create the deleted groups again, each followed by its hooks and policies. They come from
// the last applied manifests, so that a commit which waits for a window does not reach AWS with them.
func (c *classifier) listRecreations(findings []Finding) (changes []diff.Change) {
	deleted := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return !f.recreatesGroup() })
	if len(deleted) == 0 {
		return nil
	}

	applied, _ := c.history.Applied.loadTopology(c.Cluster.Topology)
	isMissing := func(ref topology.Ref) bool {
		_, exists := c.Have.Get(ref)
		return !exists && ref.Kind != topology.KindGiven
	}

	// A control-plane group that has lost a volume too needs a new etcd member, which is more than capacity.
	lacksVolume := slices.ContainsFunc(topology.EtcdVolumes(applied), func(volume topology.Volume) bool { return isMissing(volume.Ref()) })

	for _, finding := range deleted {
		group, wasApplied := topology.Find[topology.AutoScalingGroup](applied, finding.Ref)
		if !wasApplied || slices.ContainsFunc(topology.Dependencies(group), isMissing) {
			continue
		}
		if lacksVolume && diff.HostsEtcdMember(group) {
			continue
		}

		// The group launches the latest version of its template, and the state store still has the boot files of that.
		group.BootFiles = nil
		group.BootFilesPending = ""
		changes = append(changes, diff.Change{Ref: finding.Ref, Effect: diff.Create, Want: group})

		for ref, resource := range applied.All() {
			isPartOfGroup := ref.Kind == topology.KindLifecycleHook || ref.Kind == topology.KindScalingPolicy
			if isPartOfGroup && slices.Contains(topology.Dependencies(resource), finding.Ref) {
				changes = append(changes, diff.Change{Ref: ref, Effect: diff.Create, Want: resource})
			}
		}
	}
	return changes
}

// recreatesGroup reports whether the finding is a deleted group that is to be corrected.
func (f Finding) recreatesGroup() bool {
	return f.Ref.Kind == topology.KindAutoScalingGroup && categoryOf(f) == resourceMissing && !f.Blocked()
}
