package diff

import (
	"strconv"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func kopsTemplate(instance string) topology.LaunchTemplate {
	return with(template(instance), func(t *topology.LaunchTemplate) {
		t.UserData, t.Tags = "what kops wrote", topology.BaseTags(cluster, t.Name)
	})
}

func groupOnLatest(lt topology.LaunchTemplate) topology.AutoScalingGroup {
	return with(group(topology.Worker, lt), func(g *topology.AutoScalingGroup) { g.Follows = topology.LatestVersion })
}

func TestGroupOnLatestVersionIsNoChange(t *testing.T) {
	have := kopsTemplate("t3.medium")
	plan := Policy{}.Between(newTopology(t, kopsTemplate("t3.medium"), group(topology.Worker, kopsTemplate("t3.medium"))), newTopology(t, have, groupOnLatest(have)), nil)
	if !plan.Empty() {
		t.Errorf("changes = %+v, want none", plan.Changes)
	}
}

func TestANewTemplateVersionWaitsForTheGroupThatFollowsIt(t *testing.T) {
	old, wanted := kopsTemplate("t3.medium"), kopsTemplate("m5.large")
	ref := groupOnLatest(old).Ref()

	for name, c := range map[string]struct {
		policy             Policy
		group              topology.AutoScalingGroup
		planned, withGroup Effect
	}{
		"the group follows $Latest": {Policy{}, groupOnLatest(old), InPlace, InPlace},
		"Terraform has pinned it":   {Policy{}, group(topology.Worker, old), InPlace, None},
		"it skips an upgrade step":  {Policy{Deferred: map[topology.Ref]string{ref: "later"}}, groupOnLatest(old), None, None},
	} {
		plan := c.policy.Between(newTopology(t, wanted, group(topology.Worker, wanted)), newTopology(t, old, c.group), nil)

		if got := plan.Change(old.Ref()).Effect; got != c.planned {
			t.Errorf("%s: the plan has %v for the template, want %v", name, got, c.planned)
		}
		if got := plan.TemplateChange(ref).Effect; got != c.withGroup {
			t.Errorf("%s: the group's step has %v for the template, want %v", name, got, c.withGroup)
		}
	}
}

func TestPinIsNeedlessOnlyIfLatestHasTheWantedContent(t *testing.T) {
	wanted, other := kopsTemplate("t3.medium"), kopsTemplate("m5.large")
	for name, c := range map[string]struct {
		latest topology.LaunchTemplate
		group  topology.AutoScalingGroup
		want   int
	}{
		"the rollout has ended":        {wanted, group(topology.Worker, wanted), 1},
		"the group waits for its turn": {wanted, group(topology.Worker, other), 0},
		"a later version was added":    {other, group(topology.Worker, wanted), 0},
		"the group is not pinned":      {wanted, groupOnLatest(wanted), 0},
	} {
		plan := Policy{}.Between(newTopology(t, wanted, group(topology.Worker, wanted)), newTopology(t, c.latest, c.group), nil)
		if len(plan.NeedlessPins) != c.want {
			t.Errorf("%s: needless pins = %v, want %d", name, plan.NeedlessPins, c.want)
		}
	}
}

func TestOnlyATemplateThatNodesAlreadyRunIsNoRoll(t *testing.T) {
	wanted, other := kopsTemplate("t3.medium"), kopsTemplate("m5.large")
	ref := groupOnLatest(other).Ref()

	for name, tc := range map[string]struct {
		running    []topology.LaunchTemplate
		policy     Policy
		wantEffect Effect
	}{
		"the nodes run the desired template": {
			running:    []topology.LaunchTemplate{wanted, wanted},
			wantEffect: InPlace,
		},
		"one node was launched from the other template": {
			running:    []topology.LaunchTemplate{wanted, other},
			wantEffect: Roll,
		},
		"an empty group has yet to prove the template": {
			wantEffect: Roll,
		},
		"a held group has yet to prove the template": {
			running:    []topology.LaunchTemplate{other},
			policy:     Policy{Rolling: map[topology.Ref]topology.RollingUpdate{ref: {Held: true}}},
			wantEffect: Roll,
		},
		"an instance that has not joined proves nothing": {
			running:    []topology.LaunchTemplate{wanted},
			policy:     Policy{Unjoined: map[string]bool{"i-0": true}},
			wantEffect: Roll,
		},
		"a revert belongs to the rollout that it ends": {
			running:    []topology.LaunchTemplate{wanted},
			policy:     Policy{InRollout: map[topology.Ref]bool{ref: true}},
			wantEffect: Roll,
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
			want := newTopology(t, wanted, group(topology.Worker, wanted))
			have := newTopology(t, other, groupOnLatest(other))

			plan := tc.policy.Between(want, have, instances)

			if got := plan.Change(ref).Effect; got != tc.wantEffect {
				t.Errorf("effect = %s, want %s", got, tc.wantEffect)
			}
			if got := plan.Risk(); got != RiskRolling {
				t.Errorf("risk = %s, want %s", got, RiskRolling)
			}
		})
	}
}
