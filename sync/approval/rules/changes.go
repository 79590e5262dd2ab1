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

// A Change says what other rules change for some clusters.
type Change struct {
	// Clusters that it is about, sorted; empty for all.
	Clusters []string
	// Says has one line for each rule that differs: "soak: 2 h → 30 min".
	Says []string
}

// Changes says what the new rules change for each cluster; manifests has the path of each cluster's manifest by its
// name. Clusters with the same changes are listed together, and those without any are left out.
func Changes(before, after Rules, manifests map[string]string) []Change {
	var all []Change
	if says := differences(before.whole(), after.whole()); len(says) > 0 {
		all = append(all, Change{Says: says})
	}
	for _, cluster := range slices.Sorted(maps.Keys(manifests)) {
		says := differences(before.Of(manifests[cluster]).lines(), after.Of(manifests[cluster]).lines())
		if len(says) == 0 {
			continue
		}
		at := slices.IndexFunc(all, func(c Change) bool { return slices.Equal(c.Says, says) })
		if at < 0 {
			at = len(all)
			all = append(all, Change{Says: says})
		}
		all[at].Clusters = append(all[at].Clusters, cluster)
	}
	return all
}

// line is a rule in words.
type line struct{ rule, says string }

func differences(before, after []line) []string {
	var all []string
	for i, was := range before {
		if is := after[i]; was != is {
			all = append(all, fmt.Sprintf("%s: %s → %s", was.rule, was.says, is.says))
		}
	}
	return all
}

// whole are the rules that are not about single environments.
func (r Rules) whole() []line {
	return []line{
		{"clusters at once", bound(r.AtOnce)},
		{"quorum-affecting changes at once", bound(r.QuorumAtOnce)},
		{"who may override", cmp.Or(strings.Join(r.Overriders, ", "), "everyone who may push")},
		{"state store of manifests without configBase", cmp.Or(r.StateStore, "none")},
		{"clusters that may be adopted", cmp.Or(strings.Join(r.Adopt, ", "), "none")},
		{"upgrade pull requests", cmp.Or(r.Upgrades.Text, "never")},
	}
}

func bound(n int) string {
	if n == 0 {
		return "any number"
	}
	return fmt.Sprint(n)
}

// lines have the same rules in the same order for every environment.
func (e Environment) lines() []line {
	zone := ""
	if len(e.Windows) > 0 {
		zone = " " + e.Windows[0].Zone.String()
	}
	destroy := "any share"
	if e.Destroy > 0 {
		destroy = fmt.Sprintf("%d %%", e.Destroy)
	}
	return []line{
		{"environment", cmp.Or(e.Name, "none, every change proceeds at once")},
		{"after", cmp.Or(strings.Join(e.After, ", "), "nothing")},
		{"soak", printable.Duration(e.Soak)},
		{"windows", cmp.Or(listed(e.Windows, Window.String, "; "), "always open") + zone},
		{"overrun", cmp.Or(string(e.Overrun), string(StopAtSafePoint))},
		{"freezes", cmp.Or(listed(e.Freezes, Freeze.String, "; "), "none")},
		{"approvals", cmp.Or(listed(e.Approvals, Approval.String, "; "), "none")},
		{"health checks", e.Health.String()},
		{"destroy at most", destroy},
		{"clusters of the environment at once", bound(e.AtOnce)},
	}
}

func listed[T any](all []T, one func(T) string, separator string) string {
	var texts []string
	for _, a := range all {
		texts = append(texts, one(a))
	}
	return strings.Join(texts, separator)
}

func (w Window) String() string {
	days := listed(w.Days, func(d time.Weekday) string { return d.String()[:3] }, " ")
	return fmt.Sprintf("%s %02d:%02d-%02d:%02d", days, w.From/60, w.From%60, w.To/60, w.To%60)
}

func (f Freeze) String() string {
	const day = "Mon 2 Jan 2006 15:04 MST" // a freeze may be long before or long after
	return fmt.Sprintf("%s to %s%s", f.From.Format(day), f.To.Format(day), because(f.Reason))
}

func (a Approval) String() string {
	risks := listed(a.Risks, diff.Risk.String, ", ")
	return fmt.Sprintf("%d from %s for %s", a.Count, cmp.Or(strings.Join(a.From, ", "), "everyone who may write"), risks)
}
