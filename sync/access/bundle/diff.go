package bundle

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// WriteDiff compares the cluster's topologies again, and writes each field that differs. It marks the changes that the user's plan
// had with another effect. That happens where a later check, such as the drift policy, or the content of a file decides.
func (c Cluster) WriteDiff(w io.Writer) {
	// A bundle comes from a stranger, so nothing in it may reach a terminal as it is.
	writeLine := func(indent, format string, args ...any) {
		fmt.Fprintln(w, indent+printable.Line(fmt.Sprintf(format, args...)))
	}

	writeLine("", "%s: %s, %s", c.Name, c.Status.Health.State, c.Status.Sync)
	for _, gap := range c.Gaps {
		writeLine("  ", "the bundle lacks %s [%s]", gap.Name, gap.Code)
	}
	if c.Desired.Len() == 0 {
		writeLine("  ", "the manifests were not compared with AWS")
		return
	}

	plan := planner.Between(c.Policy, c.Desired, c.Observed, c.Instances)
	for _, change := range plan.Changes {
		writeLine("  ", "%s %s%s", change.Effect, change.Ref, c.describeDeviation(change))
		for _, field := range change.Fields {
			writeLine("    ", "%s: observed %s, desired %s", field.Path, field.Have, field.Want)
		}
	}

	for _, ref := range slices.SortedFunc(maps.Keys(c.Plan), topology.CompareRefs) {
		if plan.Change(ref).Effect == diff.None {
			writeLine("  ", "%s %s (only in the user's plan)", c.Plan[ref], ref)
		}
	}
	writeLine("  ", "%s", printable.Count(len(plan.Changes), "change"))
}

func (c Cluster) describeDeviation(change diff.Change) string {
	switch planned := c.Plan[change.Ref]; planned {
	case change.Effect.String():
		return ""
	case "":
		return " (not in the user's plan)"
	default:
		return " (in the user's plan: " + planned + ")"
	}
}
