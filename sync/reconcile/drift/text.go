package drift

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
)

// Status returns the state and the description of the commit status that reports drift: changes to AWS that no commit asked for.
func (r Report) Status(cluster string) (commitstatus.State, string) {
	switch {
	case r.SaveError != "":
		return commitstatus.Error, commitstatus.Describe(condition.Of(condition.DriftUnrecorded, "why", r.SaveError))
	case len(r.Findings) == 0:
		return commitstatus.Success, "no drift"
	case r.Refused || slices.ContainsFunc(r.Findings, Finding.Blocked):
		return commitstatus.Failure, commitstatus.Describe(r.Condition(cluster))
	}
	return commitstatus.Pending, commitstatus.Describe(r.Condition(cluster))
}

// maxListed is how many findings, and how many edits of the manifests, one message names.
const maxListed = 5

// Condition summarizes the drifted fields and resources (the findings) for users. The report must have at least one. The most
// severe finding determines its code.
func (r Report) Condition(cluster string) condition.Condition {
	return r.describe(cluster, r.listCauses(func(Finding) bool { return true }))
}

// describe returns the condition for some of the report's findings. Its remedy is for all that have the same one.
func (r Report) describe(cluster string, findings []Finding) condition.Condition {
	fields := describeFindings(findings, cluster)
	by := describeActors(findings)
	confirmable := r.listCauses(Finding.NeedsConfirmation)

	switch {
	case r.Refused:
		return condition.Of(condition.DriftForbidden, "by", by, "fields", fields)
	case slices.ContainsFunc(findings, Finding.isBlockedAsRecurring):
		return condition.Of(condition.DriftReturns,
			"corrections", maxCorrections,
			"by", by,
			"fields", fields,
			"keep", adviseKeeping(confirmable, r.KopsEdits, cluster),
			"scope", describeScope(confirmable),
			"confirm", confirmationText(r.Correct),
		)
	case slices.ContainsFunc(findings, Finding.NeedsConfirmation):
		return condition.Of(condition.DriftBlocked,
			"by", by,
			"fields", fields,
			"keep", adviseKeeping(confirmable, r.KopsEdits, cluster),
			"scope", describeScope(confirmable),
			"confirm", confirmationText(r.Correct),
		)
	case slices.ContainsFunc(findings, Finding.isExposure):
		return r.describeExposures(cluster, findings)
	case slices.ContainsFunc(findings, func(finding Finding) bool { return finding.Unmanaged }):
		return condition.Of(condition.UnmanagedGroup, "fields", fields.Whole+describeAdders(findings))
	case r.Paused:
		return r.PausedBy.Advise(condition.Of(condition.DriftPaused, "by", by, "fields", fields), cluster)
	}
	return condition.Of(condition.DriftCorrecting, "by", by, "fields", fields)
}

func (r Report) describeExposures(cluster string, findings []Finding) condition.Condition {
	var rules, services []string
	for _, finding := range findings {
		if !finding.isExposure() {
			continue
		}

		rules = append(rules, strings.ReplaceAll(finding.Ref.Name, "."+cluster, ""))
		for service := range strings.SplitSeq(finding.Exposes, ", ") {
			if !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
	}

	var entries, overrides []string
	for _, finding := range r.listCauses(Finding.isExposure) {
		if !slices.Contains(entries, finding.removalEntry) {
			entries = append(entries, finding.removalEntry)
		}
		overrides = append(overrides, "SecurityGroupRule/"+finding.Ref.Name+"=Ignore")
	}

	return condition.Of(condition.UnmanagedRuleExposes,
		"services", strings.Join(services, ", "),
		"rules", strings.Join(rules, ", ")+describeAdders(findings),
		"entries", printable.JoinFirst(entries, maxListed, ", "),
		"overrides", printable.JoinFirst(overrides, maxListed, ", "),
	)
}

// DescribeUncorrected returns one condition for each finding that is left to a person, the most urgent first. Its subject is
// the resource, followed by the field if there is one. It omits forbidden corrections, which the plan already refuses.
func (r Report) DescribeUncorrected(cluster string, plan diff.Plan) []condition.Condition {
	isLeft := func(f Finding) bool { return f.Blocked() && plan.Change(f.Ref).Effect != diff.Forbid }

	var all []condition.Condition
	for _, finding := range r.listCauses(isLeft) {
		why := r.describe(cluster, []Finding{finding})
		why.About = strings.TrimSpace(finding.key())
		all = append(all, why)
	}
	return all
}

// DescribeCorrected returns a condition for the drift that was corrected in the resources of done, or zero if there is none. It
// omits corrections that do not count as new ones.
func (r Report) DescribeCorrected(cluster string, done []topology.Ref) condition.Condition {
	corrected := r.listCauses(func(f Finding) bool { return !f.Blocked() && !f.isRepeat && slices.Contains(done, f.Ref) })
	if len(corrected) == 0 || r.Refused {
		return condition.Condition{}
	}

	return condition.Of(condition.DriftCorrected,
		"by", describeActors(corrected),
		"fields", describeFindings(corrected, cluster),
		"keep", adviseKeeping(corrected, r.KopsEdits.afterCorrection(done), cluster),
	).WithSince(Report{Findings: corrected}.Oldest())
}

// Conflict returns a condition if applying the manifests would overwrite drift that is only reported, and otherwise zero.
func (r Report) Conflict(cluster string) condition.Condition {
	conflicts := r.listCauses(func(f Finding) bool { return f.Conflicts })
	if len(conflicts) == 0 {
		return condition.Condition{}
	}

	return condition.Of(condition.DriftConflict,
		"fields", describeFindings(conflicts, cluster),
		"keep", adviseKeeping(conflicts, r.KopsEdits, cluster),
		"scope", describeScope(conflicts),
		"confirm", confirmationText(r.Overwrite),
	)
}

// describeScope says what the confirmation for the findings undoes, as the object of a sentence.
func describeScope(findings []Finding) string {
	scope := "it"
	if len(findings) > 1 {
		scope = fmt.Sprintf("all %d changes", len(findings))
	}

	switch {
	case slices.ContainsFunc(findings, func(f Finding) bool { return f.letsAWSTerminate }):
		scope += ", which would let AWS terminate workers"
	case slices.ContainsFunc(findings, func(f Finding) bool { return f.sparesWorkers }):
		scope += ", which would remove workers"
	}
	return scope
}

func confirmationText(r confirm.Request) string { return cmp.Or(r.Value, "(see quorate plan)") }

func (f Finding) isBlockedAsRecurring() bool { return f.Recurring && f.Blocked() }

// Oldest returns when the oldest finding was first seen, or the zero time if there are no findings.
func (r Report) Oldest() time.Time {
	if len(r.Findings) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(r.Findings, func(a, b Finding) int { return a.Since.Compare(b.Since) }).Since
}

// byUrgency returns the findings sorted by urgency: security group rules that expose a service, then drift that returns after
// corrections, then drift that is left uncorrected, then the rest.
func (r Report) byUrgency() []Finding {
	rank := func(f Finding) int {
		switch {
		case f.isExposure():
			return 0
		case f.Recurring:
			return 1
		case f.Blocked():
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(r.Findings), func(a, b Finding) int { return rank(a) - rank(b) })
}

// listCauses returns the selected findings by urgency, without those that only follow from another one of them.
func (r Report) listCauses(isSelected func(Finding) bool) []Finding {
	selected := slices.DeleteFunc(r.byUrgency(), func(f Finding) bool { return !isSelected(f) })
	return slices.DeleteFunc(slices.Clone(selected), func(f Finding) bool { return slices.ContainsFunc(selected, f.followsFrom) })
}

// followsFrom reports whether the finding is a group's surplus or outdated instances, or its template, and cause is the reason.
func (f Finding) followsFrom(cause Finding) bool {
	switch {
	case f.Ref.Kind != topology.KindAutoScalingGroup || f.Ref.Name != cause.Ref.Name:
		return false
	case cause.Ref.Kind == topology.KindLaunchTemplate:
		return f.part == diff.TemplatePart
	}
	return f.Ref == cause.Ref && f.Path != f.part && cause.Path == f.part
}

func (f Finding) isExposure() bool { return f.Exposes != "" }

// describeActors returns " by " and the distinct actors that caused the findings, or "" if none is known.
func describeActors(findings []Finding) string {
	var actors []string
	for _, f := range findings {
		if f.Event != nil && !slices.Contains(actors, f.Event.By) {
			actors = append(actors, f.Event.By)
		}
	}
	if len(actors) == 0 {
		return ""
	}
	return " by " + strings.Join(actors, ", ")
}

// describeAdders is like describeActors, for resources that were added.
func describeAdders(findings []Finding) string {
	if by := describeActors(findings); by != "" {
		return ", added" + by
	}
	return ""
}

// describeFindings returns a clause for each finding. A commit status has room for the values of only one field.
func describeFindings(findings []Finding, cluster string) condition.Long {
	var whole, short []string
	for _, finding := range findings {
		name := finding.shortName(cluster)
		clause := name + " " + finding.describeChange()
		whole = append(whole, clause)

		if len(findings) > 1 && finding.Path != "" {
			clause = name
		}
		short = append(short, clause)
	}
	return condition.Long{Whole: printable.JoinFirst(whole, maxListed, ", "), Short: strings.Join(short, ", ")}
}

// shortName returns the resource without the cluster's name, and the field unless it only stands for the resource's instances.
func (f Finding) shortName(cluster string) string {
	name := string(f.Ref.Kind) + "/" + strings.TrimSuffix(f.Ref.Name, "."+cluster)
	if f.Path == "" || f.isAboutInstances() {
		return name
	}
	return name + " " + f.Path
}

// describeChange says what has happened to the finding's field or resource, as the rest of a sentence about it.
func (f Finding) describeChange() string {
	switch {
	case f.isExposure():
		return "is unmanaged and exposes " + f.Exposes
	case f.Unmanaged:
		return "is unmanaged"
	case f.Path == "" && f.Have == Missing:
		return "was deleted"
	case f.Path == "":
		return "was added"
	case f.isAboutInstances():
		return "has instances that do not match the manifests"
	case !f.showsValues():
		return "was changed (values not shown; see quorate plan)"
	}
	return fmt.Sprintf("went from %s to %s", cmp.Or(f.Want, "unset"), cmp.Or(f.Have, "unset"))
}

// maxValueLength is the length of the longest value that a message quotes, in bytes. A truncated one may not show the difference.
const maxValueLength = 100

// showsValues reports whether both values of a field can be in a message, which may go to any chat. User data may have secrets,
// and a template's digest tells nothing.
func (f Finding) showsValues() bool {
	isOpaque := diff.Setting{Have: f.Have, Want: f.Want}.IsOpaque()
	if isOpaque || slices.Contains([]string{"userData", "etcdSetup", diff.TemplatePart}, f.Path) {
		return false
	}

	keyPath := strings.FieldsFunc(f.Path+" "+f.setting, func(r rune) bool { return strings.ContainsRune(".[] ", r) })
	canShow := func(value string) bool {
		return len(value) <= maxValueLength && redact.Formatted(keyPath, value) == value
	}
	return canShow(f.Have) && canShow(f.Want)
}

// Describe describes the finding on one line, for logs.
func (f Finding) Describe() string {
	text := fmt.Sprintf("%s %s, since %s", f.shortName(""), f.describeChange(), f.Since.UTC().Format(time.RFC3339))
	if f.Event != nil {
		text += ", " + f.Event.String()
	}
	return text
}
