package rules

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// A Change describes how the rules differ between two versions, for a group of clusters.
type Change struct {
	// Clusters are the affected clusters, sorted. It is empty for a change to the global rules.
	Clusters []string
	// Differences has one line for each rule that differs: "soak: 2 h → 30 min".
	Differences []string
}

// Changes compares two versions of the rules for each cluster. manifests maps each cluster name to the path of its manifest.
// Clusters with the same differences share one Change, and clusters without any are left out.
func Changes(before, after Rules, manifests map[string]string) []Change {
	var changes []Change
	if diffs := diffSummaries(before.summarizeGlobalRules(), after.summarizeGlobalRules()); len(diffs) > 0 {
		changes = append(changes, Change{Differences: diffs})
	}

	for _, cluster := range slices.Sorted(maps.Keys(manifests)) {
		path := manifests[cluster]
		diffs := diffSummaries(before.EnvironmentFor(path).summarizeRules(), after.EnvironmentFor(path).summarizeRules())
		if len(diffs) == 0 {
			continue
		}

		i := slices.IndexFunc(changes, func(c Change) bool { return slices.Equal(c.Differences, diffs) })
		if i >= 0 {
			changes[i].Clusters = append(changes[i].Clusters, cluster)
		} else {
			changes = append(changes, Change{Clusters: []string{cluster}, Differences: diffs})
		}
	}
	return changes
}

// A ruleSummary is the name of a rule and its value as text.
type ruleSummary struct {
	name  string
	value string
}

// diffSummaries returns a line such as "soak: 2 h → 30 min" for each rule that differs. Both lists must have the same rules in
// the same order.
func diffSummaries(before, after []ruleSummary) []string {
	var diffs []string
	for i, old := range before {
		if updated := after[i]; old != updated {
			diffs = append(diffs, fmt.Sprintf("%s: %s → %s", old.name, old.value, updated.value))
		}
	}
	return diffs
}

// summarizeGlobalRules describes the rules that apply across all environments.
func (r Rules) summarizeGlobalRules() []ruleSummary {
	return []ruleSummary{
		{name: "clusters at once", value: formatLimit(r.MaxConcurrent)},
		{name: "quorum-affecting changes at once", value: formatLimit(r.MaxConcurrentQuorum)},
		{name: "state store of manifests without configBase", value: cmp.Or(r.StateStore, "none")},
		{name: "clusters that may be adopted", value: cmp.Or(strings.Join(r.Adopt, ", "), "none")},
	}
}

func formatLimit(n int) string {
	if n == 0 {
		return "any number"
	}
	return fmt.Sprint(n)
}

// summarizeRules describes the environment's rules. The list has the same rules in the same order for every environment.
func (e Environment) summarizeRules() []ruleSummary {
	destroy := "any share"
	if e.Destroy > 0 {
		destroy = fmt.Sprintf("%d %%", e.Destroy)
	}

	return []ruleSummary{
		{name: "environment", value: cmp.Or(e.Name, "none, every change proceeds at once")},
		{name: "after", value: cmp.Or(strings.Join(e.After, ", "), "nothing")},
		{name: "soak", value: printable.Duration(e.Soak)},
		{name: "time zone", value: e.zone().String()},
		{name: "windows", value: cmp.Or(e.DescribeWindows(), "always open")},
		{name: "overrun", value: cmp.Or(string(e.Overrun), string(StopAtSafePoint))},
		{name: "freezes", value: cmp.Or(joinFunc(e.Freezes, Freeze.String, "; "), "none")},
		{name: "approvals", value: cmp.Or(joinFunc(e.Approvals, Approval.String, "; "), "none")},
		{name: "health checks", value: e.Health.String()},
		{name: "destroy at most", value: destroy},
		{name: "clusters of the environment at once", value: formatLimit(e.MaxConcurrent)},
	}
}

// joinFunc formats each item and joins the results with separator.
func joinFunc[T any](items []T, format func(T) string, separator string) string {
	var texts []string
	for _, item := range items {
		texts = append(texts, format(item))
	}
	return strings.Join(texts, separator)
}

// String formats the window without its time zone, such as "Mon Tue 09:00-16:00".
func (w Window) String() string {
	days := joinFunc(w.Days, func(d time.Weekday) string { return d.String()[:3] }, " ")
	return fmt.Sprintf("%s %02d:%02d-%02d:%02d", days, w.From/60, w.From%60, w.To/60, w.To%60)
}

// String formats the period of the freeze, followed by its reason.
func (f Freeze) String() string {
	const layout = "Mon 2 Jan 2006 15:04 MST" // includes the year, because a freeze can be far in the past or future
	return fmt.Sprintf("%s to %s%s", f.From.Format(layout), f.To.Format(layout), reasonSuffix(f.Reason))
}

// String formats the rule, such as "2 from ann, acme/sre for destructive".
func (a Approval) String() string {
	reviewers := cmp.Or(strings.Join(a.From, ", "), "any user with write access")
	risks := joinFunc(a.Risks, diff.Risk.String, ", ")
	return fmt.Sprintf("%d from %s for %s", a.Count, reviewers, risks)
}
