package planning

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestTheHeadlineTellsAnUnfinishedCreationFromNewGroups(t *testing.T) {
	newGroup := func(name string) topology.AutoScalingGroup {
		return topology.AutoScalingGroup{Name: name, Role: topology.ControlPlane, Min: 1, Max: 1}
	}
	var steps []order.Step
	for _, name := range []string{"a", "b", "c"} {
		group := newGroup(name)
		steps = append(steps, order.Step{Change: diff.Change{Ref: group.Ref(), Effect: diff.Create, Want: group}})
	}

	controlPlane, err := topology.New(newGroup("d"))
	if err != nil {
		t.Fatal(err)
	}
	appliedTag := map[topology.Ref]groupstatus.Marks{{Kind: topology.KindSecurityGroup}: {Other: topology.Tags{topology.TagApplied: "true"}}}

	const addsGroups = "add 3 groups (1 node each)"
	for name, c := range map[string]struct {
		state actual.State
		want  string
	}{
		"no node has been launched": {
			want: "finish creating the cluster",
		},
		"there is a control plane": {
			state: actual.State{Topology: controlPlane},
			want:  addsGroups,
		},
		"workers are running": {
			state: actual.State{Instances: []topology.Instance{{ID: "i-worker"}}},
			want:  addsGroups,
		},
		"the cluster was applied before": {
			state: actual.State{Facts: actual.Facts{Marks: appliedTag}},
			want:  addsGroups,
		},
	} {
		t.Run(name, func(t *testing.T) {
			planned := Planned{State: c.state, Steps: steps}
			if got := planned.Render().Headline(); got != c.want {
				t.Errorf("the headline is %q, want %q", got, c.want)
			}
		})
	}
}
