package diff

import (
	"testing"

	"github.com/quorate/quorate/topology"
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

func TestGroupIsPinnedWhenItsTemplateChanges(t *testing.T) {
	have := kopsTemplate("t3.medium")
	plan := Policy{}.Between(newTopology(t, kopsTemplate("m5.large"), group(topology.Worker, kopsTemplate("m5.large"))), newTopology(t, have, groupOnLatest(have)), nil)
	if len(plan.Changes) != 2 || !plan.Changes[1].ChangesTemplateVersion() || plan.Changes[1].Effect != Roll {
		t.Errorf("changes = %+v, want a template change and a roll that pins the group", plan.Changes)
	}
}

func TestGroupIsPinnedWhenOutdatedInstancesAreRolled(t *testing.T) {
	lt := kopsTemplate("t3.medium")
	old := topology.Instance{ID: "i-1", Group: groupOnLatest(lt).Ref(), State: "running", Lifecycle: "InService", Healthy: true, Template: "old"}
	plan := Policy{}.Between(newTopology(t, lt, group(topology.Worker, lt)), newTopology(t, lt, groupOnLatest(lt)), []topology.Instance{old})
	if len(plan.Changes) != 1 || !plan.Changes[0].Has("follows") || len(plan.Notes) != 0 {
		t.Errorf("got changes %+v and notes %v, want one change that pins the group and no notes", plan.Changes, plan.Notes)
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
