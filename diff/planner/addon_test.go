package planner_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func channelWith(name, id, hash, needs string) topology.StoreFile {
	const text = "kind: Addons\nspec:\n  addons:\n  - name: %s\n    id: %s\n    manifestHash: %s\n    needsRollingUpdate: %q\n"
	return topology.StoreFile{Path: topology.BootstrapChannel, Content: fmt.Sprintf(text, name, id, hash, needs), Ownership: topology.Owned}
}

// planAddon plans a change to the bootstrap channel. The cluster has one instance of each role, and one in a warm pool.
func planAddon(t *testing.T, want topology.StoreFile, controlPlaneTags topology.Tags) diff.Plan {
	t.Helper()
	var resources []topology.Resource
	var instances []topology.Instance
	for _, role := range []topology.Role{topology.ControlPlane, topology.APIServer, topology.Worker, topology.Bastion} {
		lt := difftest.With(difftest.Template("t3.medium"), func(lt *topology.LaunchTemplate) { lt.Name = string(role) })
		g := difftest.Group(role, lt)
		m := topology.Instance{ID: string(role), Group: g.Ref(), Role: role, Zone: g.Zones[0], Template: g.Template, State: "running", Lifecycle: "InService"}
		switch role {
		case topology.ControlPlane:
			g.Tags = controlPlaneTags
		case topology.Worker:
			instances = append(instances, difftest.With(m, func(m *topology.Instance) { m.ID, m.Lifecycle = "warm", "Warmed:Stopped" }))
		}
		resources, instances = append(resources, lt, g), append(instances, m)
	}
	have := difftest.NewTopology(t, append(slices.Clone(resources), channelWith("cilium", "v1", "aa", "all"))...)
	return planner.Between(diff.Policy{}, difftest.NewTopology(t, append(resources, want)...), have, instances)
}

func TestAddonUpdateReplacesSelectedNodes(t *testing.T) {
	all := []topology.Role{topology.APIServer, topology.ControlPlane, topology.Worker}
	for name, c := range map[string]struct {
		channel  topology.StoreFile
		tags     topology.Tags
		replaced []topology.Role
		risk     diff.Risk
	}{
		"another manifest":              {channelWith("cilium", "v1", "bb", "all"), nil, all, diff.RiskQuorum},
		"another id":                    {channelWith("cilium", "v2", "aa", "all"), nil, all, diff.RiskQuorum},
		"workers":                       {channelWith("cilium", "v1", "bb", "workers"), nil, all[2:], diff.RiskRolling},
		"control-plane selects no node": {channelWith("cilium", "v1", "bb", "control-plane"), nil, nil, diff.RiskInPlace},
		"unless it has the old label":   {channelWith("cilium", "v1", "bb", "control-plane"), topology.Tags{topology.TagLabelPrefix + "node-role.kubernetes.io/master": ""}, all[1:2], diff.RiskQuorum},
		"no needsRollingUpdate":         {channelWith("cilium", "v1", "bb", ""), nil, nil, diff.RiskInPlace},
		"the same version":              {channelWith("cilium", "v1", "aa", "workers"), nil, nil, diff.RiskInPlace},
		"a first installation":          {channelWith("calico", "v1", "bb", "all"), nil, nil, diff.RiskInPlace},
	} {
		t.Run(name, func(t *testing.T) {
			plan := planAddon(t, c.channel, c.tags)
			var replaced []topology.Role
			for _, change := range plan.WithLaterRolls().Changes {
				for _, m := range change.Old {
					if replaced = append(replaced, topology.Role(m.ID)); !strings.Contains(m.Reason, "addon cilium") {
						t.Errorf("the reason to replace %s is \"%s\", want it to name addon cilium", m.ID, m.Reason)
					}
				}
			}
			if slices.Sort(replaced); !slices.Equal(replaced, c.replaced) || len(plan.Changes) != 1 {
				t.Errorf("the plan replaces %v and has %d changes; want the roles of the test case and 1 change", replaced, len(plan.Changes))
			}
			if plan.Risk() != c.risk || plan.RiskOf(plan.Changes[0]) != c.risk {
				t.Errorf("the plan's risk is %s and the channel's is %s, want %s", plan.Risk(), plan.RiskOf(plan.Changes[0]), c.risk)
			}
		})
	}
}

func TestUnappliedChannelChangeCausesNoRollout(t *testing.T) {
	plan := planAddon(t, channelWith("cilium", "v1", "bb", "all"), nil)
	if risks := plan.Risks(); risks[diff.RiskQuorum] != 1 || risks[diff.RiskRolling] != 2 {
		t.Errorf("risks = %v, want 1 quorum-affecting and 2 rolling, because each class needs its own approvals", risks)
	}
	plan.Changes = nil // as the drift policy does
	if plan.Risk() != diff.RiskNothing || !plan.WithLaterRolls().Empty() {
		t.Errorf("got risk %s, want no risk and no addon rollout", plan.Risk())
	}
}
