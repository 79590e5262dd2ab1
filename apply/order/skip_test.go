package order

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestOnlyDependentStepsAreSkipped(t *testing.T) {
	queue := topology.Queue{Name: "events"}
	oldKey := topology.KeyPair{Name: "old"}

	for name, tc := range map[string]struct {
		stopped  topology.Resource
		upgrades bool
		want     []topology.Resource
	}{
		"an unrelated resource":  {queue, false, []topology.Resource{queue, oldKey}},
		"the workers' template":  {template("nodes"), false, []topology.Resource{template("nodes"), workers(), oldKey}},
		"the template of a zone": {template("master-b"), false, []topology.Resource{template("master-b"), controlPlane("b"), oldKey}},
		"the same in an upgrade": {template("master-b"), true, []topology.Resource{template("master-b"), controlPlane("b"), controlPlane("c"), workers(), oldKey}},
	} {
		t.Run(name, func(t *testing.T) {
			plan := diff.Plan{Changes: []diff.Change{change(diff.InPlace, queue), change(diff.Delete, oldKey)}}
			for _, group := range []topology.AutoScalingGroup{controlPlane("a"), controlPlane("b"), controlPlane("c"), workers()} {
				roll := change(diff.Roll, group)
				if tc.upgrades {
					group.BootFiles = []topology.BootFile{{Content: "1.35"}}
					roll.Want = group
				}
				plan.Changes = append(plan.Changes, roll, change(diff.InPlace, template(group.Name)))
			}

			steps := SkipStopped(Steps(plan, nil), []topology.Ref{tc.stopped.Ref()})

			var got, want []topology.Ref
			for _, step := range steps {
				if step.Skipped {
					got = append(got, step.Change.Ref)
				}
			}
			for _, resource := range tc.want {
				want = append(want, resource.Ref())
			}
			if d := cmp.Diff(want, got); d != "" {
				t.Errorf("steps that are set aside (-want +got):\n%s", d)
			}

			lastZone := steps[position(t, steps, controlPlane("c").Ref().String())]
			if !slices.Contains(lastZone.After, controlPlane("a").Ref()) {
				t.Errorf("zone c no longer waits for zone a, only for %v", lastZone.After)
			}
		})
	}
}
