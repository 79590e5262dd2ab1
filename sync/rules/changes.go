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
		diffs := diffSummaries(
			before.EnvironmentFor(manifests[cluster]).summarizeRules(),
			after.EnvironmentFor(manifests[cluster]).summarizeRules(),
		)
		if len(diffs) == 0 {
			continue
		}

		i := slices.IndexFunc(changes, func(c Change) bool { return slices.Equal(c.Differences, diffs) })
		if i < 0 {
			i = len(changes)
			changes = append(changes, Change{Differences: diffs})
		}
		changes[i].Clusters = append(changes[i].Clusters, cluster)
	}
	return changes
}

// A ruleSummary is the name of a rule and its value as text.
type ruleSummary struct{ name, value string }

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
		{"clusters at once", formatLimit(r.MaxConcurrent)},
		{"quorum-affecting changes at once", formatLimit(r.MaxConcurrentQuorum)},
		{"state store of manifests without configBase", cmp.Or(r.StateStore, "none")},
		{"clusters that may be adopted", cmp.Or(strings.Join(r.Adopt, ", "), "none")},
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
	zone := ""
	if len(e.Windows) > 0 {
		zone = " " + e.Windows[0].Zone.String()
	}
	destroy := "any share"
	if e.Destroy > 0 {
		destroy = fmt.Sprintf("%d %%", e.Destroy)
	}

	return []ruleSummary{
		{"environment", cmp.Or(e.Name, "none, every change proceeds at once")},
		{"after", cmp.Or(strings.Join(e.After, ", "), "nothing")},
		{"soak", printable.Duration(e.Soak)},
		{"windows", cmp.Or(joinFunc(e.Windows, Window.String, "; "), "always open") + zone},
		{"overrun", cmp.Or(string(e.Overrun), string(StopAtSafePoint))},
		{"freezes", cmp.Or(joinFunc(e.Freezes, Freeze.String, "; "), "none")},
		{"approvals", cmp.Or(joinFunc(e.Approvals, Approval.String, "; "), "none")},
		{"health checks", e.Health.String()},
		{"destroy at most", destroy},
		{"clusters of the environment at once", formatLimit(e.MaxConcurrent)},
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

func (w Window) String() string {
	days := joinFunc(w.Days, func(d time.Weekday) string { return d.String()[:3] }, " ")
	return fmt.Sprintf("%s %02d:%02d-%02d:%02d", days, w.From/60, w.From%60, w.To/60, w.To%60)
}

func (f Freeze) String() string {
	const layout = "Mon 2 Jan 2006 15:04 MST" // includes the year, because a freeze can be far in the past or future
	return fmt.Sprintf("%s to %s%s", f.From.Format(layout), f.To.Format(layout), reasonSuffix(f.Reason))
}

func (a Approval) String() string {
	risks := joinFunc(a.Risks, diff.Risk.String, ", ")
	return fmt.Sprintf("%d from %s for %s", a.Count, cmp.Or(strings.Join(a.From, ", "), "everyone who may write"), risks)
}
