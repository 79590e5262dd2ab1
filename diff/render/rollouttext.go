package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// writeRollout writes the rollout as text for a terminal.
func writeRollout(b *strings.Builder, rollout Rollout) {
	if rollout.UpgradeStep != nil {
		fmt.Fprintf(b, "  %s\n", rollout.UpgradeStep)
	}
	if len(rollout.Stages) == 0 {
		return
	}

	fmt.Fprintf(b, "  %s\n", rollout.title())
	if rollout.Members != "" {
		fmt.Fprintf(b, "       (%s)\n", rollout.Members)
	}

	for i, stage := range rollout.Stages {
		if len(rollout.Stages) > maxRepeats && i > 0 && stage.isLike(rollout.Stages[i-1]) {
			fmt.Fprintf(b, "  %3d. %s: %s\n", i+1, stage.Group.Name, stage.summarize())
			continue
		}

		fmt.Fprintf(b, "  %3d. %s in %s: %s\n", i+1, stage.Role, strings.Join(stage.Zones, ", "), stage.Group)
		for _, fact := range stage.detailLines() {
			fmt.Fprintf(b, "       %s\n", fact)
		}
	}
}

// markdownRollout formats the stages as a numbered Markdown list.
func markdownRollout(rollout Rollout) string {
	b := &strings.Builder{}
	if rollout.UpgradeStep != nil {
		fmt.Fprintf(b, "**%s**\n\n", EscapeProse(rollout.UpgradeStep.String()))
	}

	for i, stage := range rollout.Stages {
		fmt.Fprintf(b, "%d. %s: %s\n", i+1, codeSpan(stage.Group.Name), EscapeProse(stage.summarize()))
	}
	return b.String()
}

// summarize returns the size, duration and pace of the stage in one line.
func (s Stage) summarize() string {
	instances := printable.Count(len(s.Instances)+s.Warm, string(s.Role)+" instance")
	facts := []string{instances + " in " + strings.Join(s.Zones, ", "), FormatEstimate(s.Seconds)}
	if margin, touchesEtcd := lowestMargin(s.Margins); touchesEtcd {
		facts = append(facts, fmt.Sprintf("etcd at %d of %d members", margin.During, margin.Voters))
	}
	if s.Pace != nil && len(s.Instances) > 0 {
		facts = append(facts, s.Pace.String())
	}
	return strings.Join(facts, "; ")
}

// isLike reports whether its summary is enough for a reader who has seen the details of the other stage.
func (s Stage) isLike(other Stage) bool {
	isOrdinary := s.Role != topology.ControlPlane && s.Held == 0 && s.Now == ""
	hasSameRules := s.Role == other.Role && s.Gate == other.Gate && s.ReadyWithin == other.ReadyWithin
	return isOrdinary && hasSameRules
}

// title returns a heading with the number of instances and stages, and the expected duration.
func (r Rollout) title() string {
	instances := 0
	for _, s := range r.Stages {
		instances += len(s.Instances)
	}

	if instances == 0 {
		return "Rollout that replaces no instance"
	}
	return fmt.Sprintf("Rollout of %s in %s, %s",
		printable.Count(instances, "instance"), printable.Count(len(r.Stages), "stage"), FormatEstimate(r.Seconds))
}

// detailLines returns the lines that the text output prints below the title of a stage.
func (s Stage) detailLines() []string {
	lines := s.instanceLines()
	lines = append(lines, "gate: "+s.Gate)
	if s.Now != "" {
		lines = append(lines, "now: "+s.Now)
	}
	for _, m := range s.Margins {
		lines = append(lines, "etcd "+m.String())
	}
	if s.Pace != nil && len(s.Instances) > 0 {
		lines = append(lines, "pace: "+s.Pace.String())
	}
	return append(lines, s.describeDuration())
}

// maxListedInstances is how many instances the text output names for each reason. The JSON output has all of them.
const maxListedInstances = 6

// instanceLines returns one line for each replacement reason, with the instances that it applies to, and one for the warm pool.
func (s Stage) instanceLines() []string {
	ids := map[string][]string{}
	for _, instance := range s.Instances {
		ids[instance.Reason] = append(ids[instance.Reason], instance.ID+" ("+instance.Zone+")")
	}

	var lines []string
	for _, why := range slices.Sorted(maps.Keys(ids)) {
		lines = append(lines, printable.JoinFirst(ids[why], maxListedInstances, ", ")+": "+why)
	}
	if s.Warm > 0 {
		lines = append(lines, printable.Count(s.Warm, "instance")+" in the warm pool: replaced immediately")
	}
	return lines
}

// describeDuration returns the expected duration of the stage, the basis of that estimate, and the readiness timeout.
func (s Stage) describeDuration() string {
	if len(s.Instances) == 0 && s.Held > 0 {
		return printable.Count(s.Held, "instance is", "instances are") + " held; only new instances launch from the new template"
	}
	if len(s.Instances) == 0 {
		return "no instance is replaced; the next one launches from the new template"
	}

	basis := "a default, because no instance has been timed yet"
	if s.SampleSize > 0 {
		basis = "measured on " + printable.Count(s.SampleSize, "instance") + " of this role"
	}

	estimate := FormatEstimate(s.Seconds)
	if len(s.Instances) > 1 {
		estimate += ", " + FormatEstimate(s.SecondsPerInstance) + " each"
	}

	timeout := printable.Duration(time.Duration(s.ReadyWithin) * time.Second)
	return fmt.Sprintf("%s (%s); halts if one is not ready within %s", estimate, basis, timeout)
}
