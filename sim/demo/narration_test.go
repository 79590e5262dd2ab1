package demo

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

func TestAChangeIsAnnouncedOnce(t *testing.T) {
	// A step is a reconcile that plans to create a subnet, or nothing. Without a digest, it is the cluster's convergence.
	type step struct{ digest, subnet string }
	for name, c := range map[string]struct {
		steps []step
		want  int
	}{
		"the same plan again":       {steps: []step{{"1", "a"}, {"1", "a"}}, want: 1},
		"a later part of a change":  {steps: []step{{"1", "a"}, {"1", "b"}}, want: 1},
		"a commit during a change":  {steps: []step{{"1", "a"}, {"2", "a"}}, want: 2},
		"drift after convergence":   {steps: []step{{"1", "a"}, {}, {"1", "a"}}, want: 2},
		"drift after an empty plan": {steps: []step{{"1", ""}, {"1", "a"}}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			demo := &runner{screen: screen{out: &out}}
			for _, step := range c.steps {
				if step.digest == "" {
					demo.resetPlanned()
					continue
				}

				planned := planning.Planned{Cluster: desired.Cluster{Digest: step.digest}}
				if step.subnet != "" {
					ref := topology.Ref{Kind: topology.KindSubnet, Name: step.subnet}
					planned.Plan.Changes = []diff.Change{{Ref: ref, Effect: diff.Create}}
				}
				demo.onPlan(planned)
			}

			if got := strings.Count(out.String(), "Plan: "); got != c.want {
				t.Errorf("%d plans were announced, want %d:\n%s", got, c.want, &out)
			}
		})
	}
}
