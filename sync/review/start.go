package review

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
)

// startConditions say what a plan waits for apart from the rules, and how much of it waits for no window, freeze or earlier environment.
type startConditions struct {
	isPaused, needsConfirmation bool

	// annotation is the line of YAML that overrides the rules. overridden is set if the manifests have it.
	annotation string
	overridden bool

	// Worker groups grow without waiting. If that is all that the pull request does, nothing waits.
	addsCapacity     bool
	onlyAddsCapacity bool

	// reverts is set if the plan undoes a rollout that is unfinished now. It may finish before the merge.
	reverts bool

	// A restore of etcd does not wait either, unless it needs other changes of the plan.
	restores        bool
	canRestoreAlone bool
}

func findStartConditions(proposal planning.Proposal) startConditions {
	p := proposal.Whole
	override := p.OverrideRequest()
	_, reverts := p.RevertPart()

	return startConditions{
		isPaused:          p.Pause().IsSet(),
		needsConfirmation: p.AwaitsConfirmation().IsSet(),
		annotation:        override.Line(),
		overridden:        override.Confirmed,
		addsCapacity:      p.Plan.AddsCapacity(),
		onlyAddsCapacity:  proposal.Caused().OnlyAddsCapacity(),
		reverts:           reverts,
		restores:          slices.ContainsFunc(p.Plan.Changes, diff.Change.RestoresEtcd),
		canRestoreAlone:   p.CanRestoreAlone(),
	}
}

func (c startConditions) skipsRules() bool { return c.overridden || c.onlyAddsCapacity }

// forecast returns what the rules would make a plan wait for if the pull request were merged now. It takes the clusters that the pull
// request leaves alone for healthy and at rest.
func (res reviewResult) forecast(plan clusterPlan) rules.Outlook {
	request := rules.Request{
		Now:          res.at,
		ClusterState: rules.ClusterState{Cluster: plan.name, Path: plan.file},
		Overridden:   plan.start.skipsRules(),
	}
	for _, other := range res.sortedPlans() {
		if other.name != plan.name && other.hasEffect() {
			request.Others = append(request.Others, rules.ClusterState{Cluster: other.name, Path: other.file})
		}
	}
	return res.impact.baseRules.Forecast(request)
}

// describeStart returns the lines that say what a plan waits for after the merge, in order, and when it starts at the earliest.
func (res reviewResult) describeStart(plan clusterPlan) []string {
	if !plan.hasEffect() {
		return nil
	}

	outlook := res.forecast(plan)
	waitsForRules := len(outlook.Waits) > 0
	if plan.start.needsConfirmation {
		outlook = outlook.AfterConfirmation()
	}
	if plan.start.isPaused {
		outlook = outlook.AfterPause()
	}

	start := "At once after the merge."
	if len(outlook.Waits) > 0 {
		start = "It waits for " + outlook.DescribeWaits() + "."
	}

	// A time that moves with the merge is given as a duration, so that the comment is not edited every minute.
	switch delay := outlook.Earliest.Sub(res.at); {
	case outlook.IsScheduled:
		start += " Earliest start: " + outlook.FormatEarliest() + "."
	case delay > 0:
		start += " Earliest start: " + printable.Duration(delay) + " after the merge."
	}
	if until := res.findNextClosing(plan, outlook); !until.IsZero() && !outlook.IsScheduled {
		start += " From " + rules.FormatTime(until) + " on, it would wait for a window or a freeze."
	}

	return []string{start, plan.start.describeExemption(waitsForRules), res.describeEarlier(plan), res.describePace(plan)}
}

// findNextClosing returns when a window or a freeze would begin to delay a plan, or zero.
func (res reviewResult) findNextClosing(plan clusterPlan, outlook rules.Outlook) time.Time {
	if plan.start.skipsRules() {
		return time.Time{}
	}
	return res.impact.baseRules.EnvironmentFor(plan.file).NextClosing(outlook.Earliest)
}

// listStarts returns the lines of [reviewResult.describeStart] for all plans.
func (res reviewResult) listStarts() (lines []string) {
	for _, plan := range res.sortedPlans() {
		lines = append(lines, res.describeStart(plan)...)
	}
	return lines
}

// describeExemption says which part of a plan does not wait for the rules, or returns "".
func (c startConditions) describeExemption(waitsForRules bool) string {
	switch {
	case c.overridden:
		return "⚠ This whole plan is confirmed to start without waiting for a window, a freeze or an earlier environment."
	case !waitsForRules:
		return ""
	case c.canRestoreAlone:
		return "The restore does not wait for that; any other change does."
	case c.restores:
		return "⚠ The restore waits too, because it needs other changes of this plan."
	case c.reverts:
		return "The revert does not wait for that while the rollout is unfinished."
	case c.addsCapacity:
		return "Worker groups grow at once; only the rest waits."
	}
	return ""
}

// describeEarlier names the earlier environments that can delay a plan although the pull request leaves them alone.
func (res reviewResult) describeEarlier(plan clusterPlan) string {
	book := res.impact.baseRules
	earlier := slices.Clone(book.EnvironmentFor(plan.file).After)
	for _, other := range res.plans {
		earlier = slices.DeleteFunc(earlier, func(name string) bool { return other.hasEffect() && book.EnvironmentFor(other.file).Name == name })
	}

	if len(earlier) == 0 || plan.start.skipsRules() {
		return ""
	}
	return "It also waits while " + strings.Join(earlier, " or ") + " is unhealthy, or has an earlier change to finish and soak."
}

// describePace returns a sentence if the pull request changes more clusters than may change together with a plan's.
func (res reviewResult) describePace(plan clusterPlan) string {
	if plan.start.onlyAddsCapacity {
		return ""
	}

	book := res.impact.baseRules
	env := book.EnvironmentFor(plan.file)
	exceeds := func(limit int, counts func(clusterPlan) bool) bool {
		count := 0
		for _, other := range res.plans {
			if other.hasEffect() && !other.start.onlyAddsCapacity && counts(other) {
				count++
			}
		}
		return limit > 0 && count > limit
	}
	affectsQuorum := func(other clusterPlan) bool { return slices.Contains(other.risks, diff.RiskQuorum) }

	switch {
	case exceeds(env.MaxConcurrent, func(other clusterPlan) bool { return book.EnvironmentFor(other.file).Name == env.Name }):
		return fmt.Sprintf("The clusters of %s take turns, %d at a time.", env.Name, env.MaxConcurrent)
	case affectsQuorum(plan) && exceeds(book.MaxConcurrentQuorum, affectsQuorum):
		return fmt.Sprintf("Quorum-affecting changes take turns, %d at a time.", book.MaxConcurrentQuorum)
	case exceeds(book.MaxConcurrent, func(clusterPlan) bool { return true }):
		return fmt.Sprintf("The clusters take turns, %d at a time.", book.MaxConcurrent)
	}
	return ""
}

// writeOverrides writes the annotation that overrides the rules, for each plan that they may delay.
func (res reviewResult) writeOverrides(b *strings.Builder, plans []clusterPlan) {
	var lines []string
	for _, plan := range plans {
		outlook := res.forecast(plan)
		mayWait := len(outlook.Waits) > 0 || !res.findNextClosing(plan, outlook).IsZero()
		if plan.hasEffect() && mayWait {
			lines = append(lines, codeSpan(plan.name)+": "+codeSpan(plan.start.annotation))
		}
	}
	if len(lines) == 0 {
		return
	}

	b.WriteString("\nIf the whole plan is too urgent to wait, add this to the Cluster's annotations in this pull request")
	if len(lines) == 1 {
		fmt.Fprintf(b, ", for %s\n", lines[0])
		return
	}
	fmt.Fprintf(b, ":\n\n- %s\n", strings.Join(lines, "\n- "))
}
