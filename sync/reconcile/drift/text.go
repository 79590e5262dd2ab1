package drift

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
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

// Condition summarizes the drifted fields and resources (the findings) for users. The report must have at least one. The most
// severe finding determines its code.
func (r Report) Condition(cluster string) condition.Condition {
	var names, rules, services []string
	for _, finding := range r.byUrgency() {
		names = append(names, finding.shortName(cluster))
		if finding.Exposes == "" {
			continue
		}
		rules = append(rules, strings.ReplaceAll(finding.Ref.Name, "."+cluster, ""))
		for service := range strings.SplitSeq(finding.Exposes, ", ") {
			if !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
	}

	fields := strings.Join(names, ", ")
	since := r.Oldest().UTC().Format("01-02 15:04")
	var by, addedBy string
	if actors := r.actors(); len(actors) > 0 {
		by = " by " + strings.Join(actors, ", ")
		addedBy = ", added" + by
	}

	switch {
	case r.Refused:
		return condition.Of(condition.DriftForbidden, "by", by, "since", since, "fields", fields)
	case slices.ContainsFunc(r.Findings, Finding.isBlockedAsRecurring):
		return condition.Of(condition.DriftReturns,
			"corrections", maxCorrections,
			"by", by,
			"since", since,
			"fields", fields,
			"confirm", confirmationText(r.Correct),
		)
	case slices.ContainsFunc(r.Findings, Finding.AwaitsConfirmation):
		if slices.ContainsFunc(r.Findings, func(finding Finding) bool { return finding.sparesWorkers }) {
			fields += " (a correction would remove workers)"
		}
		return condition.Of(condition.DriftBlocked,
			"by", by,
			"since", since,
			"fields", fields,
			"confirm", confirmationText(r.Correct),
		)
	case len(rules) > 0:
		return condition.Of(condition.UnmanagedRuleExposes,
			"services", strings.Join(services, ", "),
			"rules", strings.Join(rules, ", ")+addedBy,
		)
	case slices.ContainsFunc(r.Findings, func(finding Finding) bool { return finding.Unmanaged }):
		return condition.Of(condition.UnmanagedGroup, "fields", fields+addedBy)
	case r.Paused:
		return condition.Of(condition.DriftPaused, "by", by, "since", since, "fields", fields)
	}
	return condition.Of(condition.DriftCorrecting, "by", by, "since", since, "fields", fields)
}

// DescribeUncorrected returns one condition for each finding that is left to a person, the most urgent first. Its subject is
// the resource, followed by the field if there is one. It omits forbidden corrections, which the plan already refuses.
func (r Report) DescribeUncorrected(cluster string, plan diff.Plan) []condition.Condition {
	confirmable := r.CountConfirmable()

	var all []condition.Condition
	for _, finding := range r.byUrgency() {
		if !finding.Blocked() || plan.Change(finding.Ref).Effect == diff.Forbid {
			continue
		}

		why := Report{Findings: []Finding{finding}, Correct: r.Correct}.Condition(cluster)
		why.About = strings.TrimSpace(finding.key())
		if finding.AwaitsConfirmation() && confirmable > 1 {
			why = why.Suffix(fmt.Sprintf(" (one of %d that a confirmation corrects together)", confirmable))
		}
		all = append(all, why)
	}
	return all
}

// Conflict returns a condition if applying the manifests would overwrite drift that is only reported, and otherwise zero.
func (r Report) Conflict(cluster string) condition.Condition {
	var names []string
	for _, f := range r.Findings {
		if f.Conflicts {
			names = append(names, f.shortName(cluster))
		}
	}
	if len(names) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.DriftConflict, "fields", strings.Join(names, ", "), "confirm", confirmationText(r.Overwrite))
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
		case f.Exposes != "":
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

// actors returns the distinct actors that caused the findings, starting with the most urgent finding.
func (r Report) actors() []string {
	var all []string
	for _, f := range r.byUrgency() {
		if f.Event != nil && !slices.Contains(all, f.Event.By) {
			all = append(all, f.Event.By)
		}
	}
	return all
}

// shortName describes the finding briefly enough for a commit status. It omits the cluster's name.
func (f Finding) shortName(cluster string) string {
	ref := string(f.Ref.Kind) + "/" + strings.TrimSuffix(f.Ref.Name, "."+cluster)
	if f.Exposes != "" {
		return ref + " exposes " + f.Exposes
	}
	if f.Unmanaged {
		return ref + " is unmanaged"
	}
	if f.Path == "" {
		return ref + " is " + f.Have
	}
	return ref + " " + f.Path
}

// Describe describes the finding in full on one line, for logs and the web UI.
func (f Finding) Describe() string {
	text := f.Ref.String()
	if f.Path != "" {
		text += " " + f.Path
	}
	text += fmt.Sprintf(": is %s, applied was %s, since %s",
		cmp.Or(f.Have, "nothing"), cmp.Or(f.Want, "nothing"), f.Since.UTC().Format(time.RFC3339))
	if f.Exposes != "" {
		text += ", is unmanaged and exposes " + f.Exposes
	}
	if f.Event != nil {
		text += ", " + f.Event.String()
	}
	return text
}
