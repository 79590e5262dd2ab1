package review

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// startConditions say what a plan waits for apart from the rules, and how much of it waits for no window, freeze or earlier environment.
type startConditions struct {
	isPaused, needsConfirmation bool
	// slot is the one that the pull request's own change needs.
	slot rules.Slot
	// rollout is how long the pull request's own change replaces nodes.
	rollout time.Duration
	// keepsSpec is set if the pull request only pauses, resumes or confirms. keepsAdmission is also set if it scales workers.
	keepsSpec, keepsAdmission bool

	// annotation is the line of YAML that overrides the rules for this change, and wholeAnnotation for all that waits. overridden is set
	// if the manifests have one of them, and it is enough.
	annotation, wholeAnnotation string
	overridden                  bool
	urgency                     planning.Urgency
	// edited are the settings that the pull request edits.
	edited []edits.Setting

	// Worker groups grow without waiting. If that is all that the pull request does, nothing waits.
	addsCapacity     bool
	onlyAddsCapacity bool
	// outdatedGrowth counts the new workers that are replaced again if the rest waits.
	outdatedGrowth int

	// reverts is set if the plan undoes a rollout that is unfinished now. It may finish before the merge.
	reverts bool

	// A restore of etcd does not wait either, unless it needs other changes of the plan.
	restores        bool
	canRestoreAlone bool
}

func findStartConditions(c change, proposal planning.Proposal) startConditions {
	p := proposal.Live
	override := p.OverrideRequest()
	_, reverts := p.RevertPart()

	own := findOwnPlan(proposal)
	onlyAddsCapacity := p.OnlyAddsCapacity()
	if proposal.Apart != nil {
		onlyAddsCapacity = proposal.Difference.OnlyAddsCapacity()
	}

	onlyScales := c.base != nil && c.base.UnsizedDigest == c.want.UnsizedDigest
	keepsAdmission := onlyScales && !desired.IsAnyLowered(c.base.WorkerSizes(), c.want.WorkerSizes())

	urgent, edited := override, []edits.Setting{edits.AnySetting}
	if proposal.Urgency.Own.ID != "" {
		urgent = p.Confirmations.Add(proposal.Urgency.Own)
	}
	if c.base != nil {
		edited = edits.Between(*c.base, c.want)
	}

	return startConditions{
		isPaused:          p.Pause().IsSet(),
		needsConfirmation: p.MissingConfirmation().IsSet(),
		slot:              rules.SlotFor(own.Plan),
		rollout:           (time.Duration(own.Rollout.Seconds) * time.Second).Round(time.Minute),
		keepsSpec:         c.base != nil && c.base.SpecDigest == c.want.SpecDigest,
		keepsAdmission:    keepsAdmission,
		annotation:        urgent.Line(),
		wholeAnnotation:   override.Line(),
		overridden:        override.Confirmed || proposal.Urgency.IsReleased,
		urgency:           proposal.Urgency,
		edited:            edited,
		addsCapacity:      own.Plan.AddsCapacity(),
		onlyAddsCapacity:  onlyAddsCapacity,
		outdatedGrowth:    own.CountGrowth(),
		reverts:           reverts,
		restores:          slices.ContainsFunc(p.Plan.Changes, diff.Change.RestoresEtcd),
		canRestoreAlone:   p.CanRestoreAlone(),
	}
}

func (c startConditions) skipsRules() bool { return c.overridden || c.onlyAddsCapacity }

// forecast returns what the rules would make a plan wait for if the pull request were merged now.
func (res reviewResult) forecast(plan clusterPlan) rules.Outlook {
	if plan.start.onlyAddsCapacity {
		return rules.Outlook{Earliest: res.at}
	}

	// Whichever cluster has its turn now will have finished by the merge, or another will have begun.
	res.clusters = slices.Clone(res.clusters)
	for i := range res.clusters {
		res.clusters[i].Slot = rules.NoSlot
	}
	return res.forecastWhole(plan)
}

// forecastWhole is [reviewResult.forecast] for all of a plan, with what is pending from earlier commits, and the clusters at work now.
func (res reviewResult) forecastWhole(plan clusterPlan) rules.Outlook {
	request := res.newRequest(plan.name)
	request.NeededSlot = plan.start.slot
	request.Overridden = plan.start.overridden
	request.Edits = plan.start.urgency.Unapplied
	return res.impact.mergedRules.Forecast(request)
}

// newRequest returns what a cluster would ask the rules right after the merge.
func (res reviewResult) newRequest(cluster string) rules.Request {
	states := map[string]rules.ClusterState{}
	for _, state := range res.clusters {
		states[state.Cluster] = state
	}

	// A cluster that gets a new change must be admitted again. It keeps its slot and its failures.
	for name, plan := range res.plans {
		if plan.hasEffect() {
			state := states[name]
			state.Cluster = name
			state.Path = plan.file
			state.UpToDate = state.UpToDate && plan.start.keepsSpec
			state.Begun = state.Begun && plan.start.keepsAdmission
			state.RolloutTime = plan.start.rollout
			state.Proof.Pending = edits.Union(state.Proof.Pending, plan.start.edited)
			states[name] = state
		}
	}

	request := rules.Request{Now: res.at, ClusterState: states[cluster]}
	delete(states, cluster)
	for _, name := range slices.Sorted(maps.Keys(states)) {
		request.Others = append(request.Others, states[name])
	}
	return request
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
	switch {
	case waitsForRules && plan.start.addsCapacity && !plan.start.isPaused:
		start = "Worker groups grow at once. "
		if n := plan.start.outdatedGrowth; n > 0 {
			start = "Worker groups grow at once with their old templates, so the rollout replaces " + printable.Count(n, "more worker") + ". "
		}
		start += res.describeWaits("The rest", plan.file, outlook)
	case len(outlook.Waits) > 0:
		start = res.describeWaits("It", plan.file, outlook)
	}
	return []string{
		start + res.describeClosing(plan, outlook),
		plan.start.describeExemption(waitsForRules),
		res.describeInterruption(plan),
		cmp.Or(res.describePace(plan), res.describeTurn(plan)),
	}
}

// describeTurn returns a sentence if the clusters that are at work now leave no room for a plan, and "" otherwise.
func (res reviewResult) describeTurn(plan clusterPlan) string {
	if plan.start.onlyAddsCapacity {
		return ""
	}

	waits := lists.Subtract(res.forecastWhole(plan).Waits, res.forecast(plan).Waits)
	if len(waits) == 0 {
		return ""
	}
	return "If it were merged now, it would also wait for " + printable.JoinWithAnd(waits) + "."
}

// describeInterruption returns a warning if the merge would make a change in progress wait again, and "" otherwise.
func (res reviewResult) describeInterruption(plan clusterPlan) string {
	isInProgress := slices.ContainsFunc(res.clusters, func(state rules.ClusterState) bool { return state.Cluster == plan.name && state.Begun })
	if !isInProgress || plan.start.keepsAdmission || plan.start.reverts || plan.start.urgency.KeepsRollout {
		return ""
	}

	outlook := res.forecastWhole(plan)
	if len(outlook.Waits) == 0 {
		return ""
	}
	return "⚠ An earlier change is in progress. After this merge, the rest of it waits for " + outlook.DescribeWaits() + "."
}

// describeWaits returns the sentences for an outlook that waits for something. file has the cluster's manifest.
func (res reviewResult) describeWaits(subject, file string, outlook rules.Outlook) string {
	text := subject + " waits for " + outlook.DescribeWaits() + "."
	if blocked := res.findBlockedBefore(file); blocked != "" {
		return text + " The start is unknown, because " + blocked + " is blocked."
	}

	// A time that moves with the merge is given as a duration, so that the comment is not edited every minute.
	switch delay := outlook.Earliest.Sub(res.at); {
	case outlook.IsScheduled:
		text += " Earliest start: " + outlook.FormatEarliest() + "."
	case delay > 0:
		text += " Earliest start: " + printable.Duration(delay) + " after the merge."
	}
	return text
}

// findBlockedBefore returns a cluster of an earlier environment that needs a person, now or after the merge, or "" if none does.
func (res reviewResult) findBlockedBefore(file string) string {
	book := res.impact.mergedRules
	earlier := slices.Clone(book.EnvironmentFor(file).After)
	for range book.Environments { // no chain of environments is longer
		for _, env := range book.Environments {
			if slices.Contains(earlier, env.Name) {
				earlier = slices.Concat(earlier, env.After)
			}
		}
		slices.Sort(earlier)
		earlier = slices.Compact(earlier)
	}

	for _, other := range res.newRequest("").Others {
		isBlocked := other.NeedsPerson || res.plans[other.Cluster].summary.IsBlocked()
		if isBlocked && slices.Contains(earlier, book.EnvironmentFor(other.Path).Name) {
			return other.Cluster
		}
	}
	return ""
}

// describeClosing says when a window or a freeze would begin to delay a plan, after a space. It returns "" if none would.
func (res reviewResult) describeClosing(plan clusterPlan, outlook rules.Outlook) string {
	if plan.start.skipsRules() || outlook.IsScheduled {
		return ""
	}

	env := res.impact.mergedRules.EnvironmentFor(plan.file)
	closing := env.NextClosing(outlook.Earliest)
	if closing.IsZero() {
		return ""
	}
	if _, isFrozen := env.FreezeAt(closing); isFrozen {
		return " A freeze begins on " + rules.FormatTime(closing) + "."
	}
	return " The window closes on " + rules.FormatTime(closing) + "."
}

// listWaitingClusters returns the clusters outside the pull request whose rules it changes, and that have commits left to apply.
func (res reviewResult) listWaitingClusters() (names []string) {
	if len(res.impact.ruleChanges) == 0 {
		return nil
	}

	for _, state := range res.clusters {
		isKnown := !state.Unmanaged && !state.Unobserved
		if !isKnown || state.UpToDate || res.plans[state.Cluster].hasEffect() {
			continue
		}
		if res.impact.baseRulesInvalid || !res.impact.baseRules.EqualForPath(state.Path, res.impact.mergedRules) {
			names = append(names, state.Cluster)
		}
	}
	return names
}

// writeWaitingClusters says what new rules mean for the changes that are merged already.
func (res reviewResult) writeWaitingClusters(b *strings.Builder) {
	names := res.listWaitingClusters()
	if len(names) == 0 {
		return
	}

	b.WriteString("\n**Earlier commits are not applied yet.** `quorate plan` shows what they change. With the new rules:\n\n")
	for _, name := range names[:min(len(names), maxListed)] {
		text := "⚠ They may be applied at once after the merge."
		request := res.newRequest(name)
		if outlook := res.impact.mergedRules.Forecast(request); len(outlook.Waits) > 0 {
			text = res.describeWaits("It", request.Path, outlook)
		}
		fmt.Fprintf(b, "- %s: %s\n", codeSpan(name), render.EscapeProse(shortenText(text)))
	}
	if more := len(names) - maxListed; more > 0 {
		fmt.Fprintf(b, "- %s\n", printable.AndMore(more))
	}
}

// outlineStarts returns what must change in the forecasts for the comment to be edited. It leaves out which clusters they wait for:
// in a large fleet, that changes with every poll.
func (res reviewResult) outlineStarts() (outlines []string) {
	outline := func(outlook rules.Outlook) string {
		if outlook.IsScheduled {
			return fmt.Sprint(len(outlook.Waits), outlook.FormatEarliest())
		}
		return fmt.Sprint(len(outlook.Waits))
	}

	for _, plan := range res.sortedPlans() {
		if plan.hasEffect() {
			outlook := res.forecast(plan)
			isInterrupted := res.describeInterruption(plan) != ""
			awaitsTurn := res.describeTurn(plan) != ""
			isBehindBlocked := len(outlook.Waits) > 0 && res.findBlockedBefore(plan.file) != ""
			outlines = append(outlines, fmt.Sprint(outline(outlook), res.describeClosing(plan, outlook), isInterrupted, isBehindBlocked, awaitsTurn))
		}
	}
	for _, name := range res.listWaitingClusters() {
		outlines = append(outlines, outline(res.impact.mergedRules.Forecast(res.newRequest(name))))
	}
	return outlines
}

// describeExemption says which part of a plan does not wait for the rules, or returns "".
func (c startConditions) describeExemption(waitsForRules bool) string {
	switch {
	case c.urgency.IsReleased && len(c.urgency.Waiting) > 0:
		return "⚠ This change is confirmed to start without waiting for a window, a freeze or an earlier environment. The edits of " +
			reconcile.DescribeCommits(c.urgency.Waiting) + " go on waiting, and are not in this plan."
	case c.urgency.IsReleased:
		return "⚠ This change is confirmed to start without waiting for a window, a freeze or an earlier environment."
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
	}
	return ""
}

// describePace returns a sentence if the pull request changes more clusters than may change together with a plan's.
func (res reviewResult) describePace(plan clusterPlan) string {
	if plan.start.onlyAddsCapacity {
		return ""
	}

	book := res.impact.mergedRules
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
	affectsQuorum := func(other clusterPlan) bool { return other.start.slot == rules.QuorumSlot }

	switch {
	case exceeds(env.MaxConcurrent, func(other clusterPlan) bool { return book.EnvironmentFor(other.file).Name == env.Name }):
		return fmt.Sprintf("The clusters of %s take turns, %d at a time.", env.Name, env.MaxConcurrent)
	case affectsQuorum(plan) && exceeds(book.MaxConcurrentQuorum, affectsQuorum):
		return fmt.Sprintf("Changes of the control plane take turns, %d at a time.", book.MaxConcurrentQuorum)
	case exceeds(book.MaxConcurrent, func(clusterPlan) bool { return true }):
		return fmt.Sprintf("The clusters take turns, %d at a time.", book.MaxConcurrent)
	}
	return ""
}

// writeOverrides writes the annotation that overrides the rules, for each plan that they may delay.
func (res reviewResult) writeOverrides(b *strings.Builder, plans []clusterPlan) {
	var lines []string
	for _, plan := range plans {
		if !plan.hasEffect() || plan.start.skipsRules() {
			continue
		}
		if outlook := res.forecast(plan); len(outlook.Waits) > 0 || res.describeClosing(plan, outlook) != "" {
			lines = append(lines, codeSpan(plan.name)+": "+codeSpan(plan.start.annotation)+plan.start.describeObstacle())
		}
	}
	if len(lines) == 0 {
		return
	}

	b.WriteString("\nIf this change is too urgent to wait, add this to the Cluster's annotations in this pull request")
	if len(lines) == 1 {
		fmt.Fprintf(b, ", for %s\n", lines[0])
		return
	}
	fmt.Fprintf(b, ":\n\n- %s\n", strings.Join(lines, "\n- "))
}

// describeObstacle says why a change cannot go ahead alone, and gives the second ID. It returns "" if it can.
func (c startConditions) describeObstacle() string {
	obstacle := c.urgency.Obstacle
	if obstacle.ID == "" {
		return ""
	}
	return fmt.Sprintf(". ⚠ That is not enough here: %s. To release it with %s and all else that waits, add %s",
		render.EscapeProse(shortenText(obstacle.Why)), reconcile.DescribeCommits(obstacle.Others), codeSpan(c.wholeAnnotation))
}
