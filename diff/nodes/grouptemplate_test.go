package nodes_test

import (
	"strconv"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func groupOnLatest(lt topology.LaunchTemplate) topology.AutoScalingGroup {
	return difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) { g.Follows = topology.LatestVersion })
}

func TestGroupOnLatestVersionIsNoChange(t *testing.T) {
	have := difftest.KopsTemplate("t3.medium")
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.KopsTemplate("t3.medium"), difftest.Group(topology.Worker, difftest.KopsTemplate("t3.medium"))), difftest.NewTopology(t, have, groupOnLatest(have)), nil)
	if !plan.Empty() {
		t.Errorf("changes = %+v, want none", plan.Changes)
	}
}

func TestANewTemplateVersionWaitsForTheGroupThatFollowsIt(t *testing.T) {
	old, wanted := difftest.KopsTemplate("t3.medium"), difftest.KopsTemplate("m5.large")
	ref := groupOnLatest(old).Ref()

	for name, c := range map[string]struct {
		policy             diff.Policy
		group              topology.AutoScalingGroup
		planned, withGroup diff.Effect
	}{
		"the group follows $Latest": {diff.Policy{}, groupOnLatest(old), diff.InPlace, diff.InPlace},
		"Terraform has pinned it":   {diff.Policy{}, difftest.Group(topology.Worker, old), diff.InPlace, diff.None},
		"it skips an upgrade step":  {diff.Policy{Deferred: map[topology.Ref]string{ref: "later"}}, groupOnLatest(old), diff.None, diff.None},
	} {
		plan := planner.Between(c.policy, difftest.NewTopology(t, wanted, difftest.Group(topology.Worker, wanted)), difftest.NewTopology(t, old, c.group), nil)

		if got := plan.Change(old.Ref()).Effect; got != c.planned {
			t.Errorf("%s: the plan has %v for the template, want %v", name, got, c.planned)
		}
		if got := plan.TemplateChange(ref).Effect; got != c.withGroup {
			t.Errorf("%s: the group's step has %v for the template, want %v", name, got, c.withGroup)
		}
	}
}

func TestPinIsNeedlessOnlyIfLatestHasTheWantedContent(t *testing.T) {
	wanted, other := difftest.KopsTemplate("t3.medium"), difftest.KopsTemplate("m5.large")
	for name, c := range map[string]struct {
		latest topology.LaunchTemplate
		group  topology.AutoScalingGroup
		want   int
	}{
		"the rollout has ended":        {wanted, difftest.Group(topology.Worker, wanted), 1},
		"the group waits for its turn": {wanted, difftest.Group(topology.Worker, other), 0},
		"a later version was added":    {other, difftest.Group(topology.Worker, wanted), 0},
		"the group is not pinned":      {wanted, groupOnLatest(wanted), 0},
	} {
		plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, wanted, difftest.Group(topology.Worker, wanted)), difftest.NewTopology(t, c.latest, c.group), nil)
		if len(plan.NeedlessPins) != c.want {
			t.Errorf("%s: needless pins = %v, want %d", name, plan.NeedlessPins, c.want)
		}
	}
}

func TestOnlyATemplateThatNodesAlreadyRunIsNoRoll(t *testing.T) {
	wanted, other := difftest.KopsTemplate("t3.medium"), difftest.KopsTemplate("m5.large")
	ref := groupOnLatest(other).Ref()

	for name, tc := range map[string]struct {
		running    []topology.LaunchTemplate
		policy     diff.Policy
		wantEffect diff.Effect
	}{
		"the nodes run the desired template": {
			running:    []topology.LaunchTemplate{wanted, wanted},
			wantEffect: diff.InPlace,
		},
		"one node was launched from the other template": {
			running:    []topology.LaunchTemplate{wanted, other},
			wantEffect: diff.Roll,
		},
		"an empty group has yet to prove the template": {
			wantEffect: diff.Roll,
		},
		"a held group has yet to prove the template": {
			running:    []topology.LaunchTemplate{other},
			policy:     diff.Policy{Rolling: map[topology.Ref]topology.RollingUpdate{ref: {Held: true}}},
			wantEffect: diff.Roll,
		},
		"an instance that has not joined proves nothing": {
			running:    []topology.LaunchTemplate{wanted},
			policy:     diff.Policy{Unjoined: map[string]bool{"i-0": true}},
			wantEffect: diff.Roll,
		},
		"a revert belongs to the rollout that it ends": {
			running:    []topology.LaunchTemplate{wanted},
			policy:     diff.Policy{InRollout: map[topology.Ref]bool{ref: true}},
			wantEffect: diff.Roll,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var instances []topology.Instance
			for i, template := range tc.running {
				instances = append(instances, topology.Instance{
					ID:        "i-" + strconv.Itoa(i),
					Group:     ref,
					Template:  template.Digest(),
					State:     "running",
					Lifecycle: "InService",
					Healthy:   true,
				})
			}
			want := difftest.NewTopology(t, wanted, difftest.Group(topology.Worker, wanted))
			have := difftest.NewTopology(t, other, groupOnLatest(other))

			plan := planner.Between(tc.policy, want, have, instances)

			if got := plan.Change(ref).Effect; got != tc.wantEffect {
				t.Errorf("effect = %s, want %s", got, tc.wantEffect)
			}
			if got := plan.Risk(); got != diff.RiskRolling {
				t.Errorf("risk = %s, want %s", got, diff.RiskRolling)
			}
		})
	}
}
