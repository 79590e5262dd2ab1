package planning

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// blockedUnlessDamaged is a Kubernetes in which a budget blocks the drain of each group, unless the instance i-1 is damaged.
type blockedUnlessDamaged struct{ Kubernetes }

func (blockedUnlessDamaged) DryRunDrain(_ context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	if groups[0].Damaged["i-1"] {
		return [][]kube.DrainBlocker{nil}, nil
	}
	return [][]kube.DrainBlocker{{{Budget: "shop/web", Pods: []string{"shop/web-1"}}}}, nil
}

func TestABudgetIsABlockerOnlyIfTheRolloutWouldWaitForIt(t *testing.T) {
	for name, tc := range map[string]struct {
		// rolledFrom is the version that an unfinished rollout began from. The old instance has version 2.
		rolledFrom string
		forceAfter time.Duration

		wantBlockers, wantWarnings int
	}{
		"an ordinary rollout waits": {
			wantBlockers: 1,
			wantWarnings: 1,
		},
		"a drain that is forced only takes longer": {
			forceAfter:   time.Hour,
			wantWarnings: 1,
		},
		"a revert begins with the nodes of the unfinished rollout": {
			rolledFrom: "1",
		},
		"a node from before that rollout is not damaged": {
			rolledFrom:   "2",
			wantBlockers: 1,
			wantWarnings: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
			instance := topology.Instance{ID: "i-1", Group: group.Ref(), Template: "large", TemplateVersion: "2"}

			var planned draft
			planned.Plan.Changes = []diff.Change{
				{Ref: group.Ref(), Effect: diff.Roll, Want: group, Have: group, Old: []diff.OldInstance{{Instance: instance, Outdated: true}}},
			}
			planned.Cluster.Rolling = map[topology.Ref]topology.RollingUpdate{group.Ref(): {ForceAfter: tc.forceAfter}}
			planned.nodes.ByInstance = map[string]kube.Node{instance.ID: {Name: "node-1"}}
			if tc.rolledFrom != "" {
				mark := groupstatus.RollbackPoint{At: time.Now(), Version: tc.rolledFrom}
				planned.State.Facts.Marks = map[topology.Ref]groupstatus.Marks{group.Ref(): groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: mark.String()})}
			}

			planned.rehearseDrains(t.Context(), blockedUnlessDamaged{})

			if len(planned.Blockers) != tc.wantBlockers {
				t.Errorf("blockers = %q, want %d", planned.Blockers, tc.wantBlockers)
			}
			if len(planned.Warnings) != tc.wantWarnings {
				t.Errorf("warnings = %q, want %d", planned.Warnings, tc.wantWarnings)
			}
		})
	}
}
