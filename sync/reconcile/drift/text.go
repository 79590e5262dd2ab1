package drift

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// Status is the report as a commit status.
func (r Report) Status(cluster string) (commitstatus.State, string) {
	switch {
	case r.SaveError != "":
		return commitstatus.Error, commitstatus.Describe(condition.Of(condition.DriftUnrecorded, "why", r.SaveError))
	case len(r.Findings) == 0:
		return commitstatus.Success, "no drift"
	case r.Refused || slices.ContainsFunc(r.Findings, Finding.Blocked):
		return commitstatus.Failure, commitstatus.Describe(r.Why(cluster))
	}
	return commitstatus.Pending, commitstatus.Describe(r.Why(cluster))
}

// Why is the condition of a report that has findings. The worst finding decides its code.
func (r Report) Why(cluster string) condition.Condition {
	var names, rules, services []string
	for _, f := range r.byUrgency() {
		if names = append(names, f.name(cluster)); f.Exposes == "" {
			continue
		}
		rules = append(rules, strings.ReplaceAll(f.Ref.Name, "."+cluster, ""))
		for service := range strings.SplitSeq(f.Exposes, ", ") {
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
		return condition.Of(condition.DriftForbidden, "since", since+by, "fields", fields)
	case slices.ContainsFunc(r.Findings, Finding.returns):
		return condition.Of(condition.DriftReturns, "corrections", corrections, "since", since+by, "fields", fields, "confirm", valueOf(r.Correct))
	case slices.ContainsFunc(r.Findings, Finding.AwaitsConfirmation):
		return condition.Of(condition.DriftBlocked, "count", len(names), "by", by, "since", since, "fields", fields, "confirm", valueOf(r.Correct))
	case len(rules) > 0:
		return condition.Of(condition.UnmanagedRuleExposes, "services", strings.Join(services, ", "), "rules", strings.Join(rules, ", ")+addedBy)
	case slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Unmanaged }):
		return condition.Of(condition.UnmanagedGroup, "fields", fields+addedBy)
	case r.Paused:
		return condition.Of(condition.DriftPaused, "count", len(names), "since", since+by, "fields", fields)
	}
	return condition.Of(condition.DriftCorrecting, "count", len(names), "since", since+by, "fields", fields)
}

// Conflict is why the manifests are not applied; zero unless they would overwrite drift that is only reported.
func (r Report) Conflict(cluster string) condition.Condition {
	var names []string
	for _, f := range r.Findings {
		if f.Conflicts {
			names = append(names, f.name(cluster))
		}
	}
	if len(names) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.DriftConflict, "fields", strings.Join(names, ", "), "confirm", valueOf(r.Overwrite))
}

func valueOf(r confirm.Request) string { return cmp.Or(r.Value, "(see quorate plan)") }

func (f Finding) returns() bool { return f.Recurring && f.Blocked() }

// Oldest is when the first of the findings was first seen; zero if there is none.
func (r Report) Oldest() time.Time {
	if len(r.Findings) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(r.Findings, func(a, b Finding) int { return a.Since.Compare(b.Since) }).Since
}

// byUrgency are the findings with those first that need action.
func (r Report) byUrgency() []Finding {
	rank := func(f Finding) int {
		return slices.Index([]bool{f.Exposes != "", f.Recurring, f.Blocked(), true}, true)
	}
	return slices.SortedStableFunc(slices.Values(r.Findings), func(a, b Finding) int { return rank(a) - rank(b) })
}

// name is the field as users know it, short enough for a status.
func (f Finding) name(cluster string) string {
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

// Sentence tells all of a finding on one line, for logs and pages.
func (f Finding) Sentence() string {
	text := f.Ref.String()
	if f.Path != "" {
		text += " " + f.Path
	}
	text += fmt.Sprintf(": is %s, applied was %s, since %s", cmp.Or(f.Have, "nothing"), cmp.Or(f.Want, "nothing"), f.Since.UTC().Format(time.RFC3339))
	if f.Exposes != "" {
		text += ", is unmanaged and exposes " + f.Exposes
	}
	if f.Event != nil {
		text += ", " + f.Event.String()
	}
	return text
}
