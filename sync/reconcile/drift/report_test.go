package drift

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

func TestListPathsLeavesOutWhatACommitAsksFor(t *testing.T) {
	group, queue := topology.AutoScalingGroup{Name: "nodes"}, topology.Queue{Name: "events"}
	sizes := []diff.FieldChange{{Path: "min", Effect: diff.InPlace}, {Path: "max", Effect: diff.InPlace}}
	plan := diff.Plan{Changes: []diff.Change{
		{Ref: group.Ref(), Effect: diff.InPlace, Want: group, Have: group, Fields: sizes},
		{Ref: queue.Ref(), Effect: diff.Create, Want: queue},
	}}
	report := Report{Findings: []Finding{{Ref: group.Ref(), part: "min"}, {Ref: queue.Ref(), part: wholeResource}}}

	want := map[topology.Ref][]string{group.Ref(): {"min"}, queue.Ref(): {""}}
	if d := cmp.Diff(want, report.ListPaths(plan)); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}
