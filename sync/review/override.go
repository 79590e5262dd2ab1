package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// exemptions say how much of a plan waits for no window, freeze or earlier environment.
type exemptions struct {
	// annotation is the line of YAML that overrides the rules. overridden is set if the manifests have it.
	annotation string
	overridden bool

	// Worker groups grow without waiting. If that is all that the plan does, nothing waits.
	addsCapacity     bool
	onlyAddsCapacity bool

	// reverts is set if the plan undoes a rollout that is unfinished now. It may finish before the merge.
	reverts bool

	// A restore of etcd does not wait either, unless it needs other changes of the plan.
	restores        bool
	canRestoreAlone bool
}

func findExemptions(p planning.Planned) exemptions {
	override := p.OverrideRequest()
	_, reverts := p.RevertPart()
	return exemptions{
		annotation:       override.Line(),
		overridden:       override.Confirmed,
		addsCapacity:     p.Plan.AddsCapacity(),
		onlyAddsCapacity: p.OnlyAddsCapacity(),
		reverts:          reverts,
		restores:         slices.ContainsFunc(p.Plan.Changes, diff.Change.RestoresEtcd),
		canRestoreAlone:  p.CanRestoreAlone(),
	}
}

// adjustWaits takes the sentences that say what the changes of an environment wait for, and returns those for this plan.
func (e exemptions) adjustWaits(waits []string) []string {
	switch {
	case e.overridden:
		return []string{"⚠ This whole plan is confirmed to start without waiting for a window, a freeze or an earlier environment."}
	case len(waits) == 0, e.onlyAddsCapacity:
		return nil
	case e.canRestoreAlone:
		return append(waits, "The restore does not wait for that; any other change does.")
	case e.restores:
		return append(waits, "⚠ The restore waits too, because it needs other changes of this plan.")
	case e.reverts:
		return append(waits, "The revert does not wait for that while the rollout is unfinished.")
	case e.addsCapacity:
		return append(waits, "Worker groups grow at once; only the rest waits.")
	}
	return waits
}

// writeOverrides writes the annotation that overrides the rules, for each plan that they may delay.
func (res reviewResult) writeOverrides(b *strings.Builder, plans []clusterPlan) {
	var lines []string
	for _, plan := range plans {
		hasEffect := plan.state == commitstatus.Success && plan.risk != diff.RiskNothing
		isExempt := plan.exemptions.overridden || plan.exemptions.onlyAddsCapacity
		mayWait := len(res.impact.baseRules.DescribeWaits(plan.file, res.at)) > 0
		if hasEffect && mayWait && !isExempt {
			lines = append(lines, codeSpan(plan.name)+": "+codeSpan(plan.exemptions.annotation))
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
