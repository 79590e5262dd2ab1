package addons_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/topology"
)

func TestKopsControllerKeepsARoleUntilItsLastNodeHasGone(t *testing.T) {
	for name, tc := range map[string]struct {
		inUse     []string // the profiles of the template versions that the group, its instances and its rollback use
		wantRoles string
	}{
		"the group waits for its turn":      {inUse: []string{"nodes"}, wantRoles: `["jobs","nodes"]`},
		"the group has old and new workers": {inUse: []string{"nodes", "jobs"}, wantRoles: `["jobs","nodes"]`},
		"the last old worker has gone":      {inUse: []string{"jobs"}, wantRoles: `["jobs"]`},
	} {
		t.Run(name, func(t *testing.T) {
			versions := map[string]topology.TemplateVersion{}
			for _, profile := range tc.inUse {
				versions[profile] = topology.TemplateVersion{Content: templateWithProfile(profile)}
			}

			got := addons.RetainNodeRoles(clusterWithRole(t, "jobs"), clusterWithRole(t, "nodes"),
				map[topology.Ref]map[string]topology.TemplateVersion{templateWithProfile("").Ref(): versions})

			addon := addons.FindManifest(got, "addons/"+addons.KopsController+"/").Content
			if !strings.Contains(addon, tc.wantRoles) {
				t.Errorf("the addon is %s, want the roles %s", addon, tc.wantRoles)
			}
			if addons.Hashes(got)[addons.KopsController] != addons.Hash(addon) {
				t.Error("the channel has another hash than the addon, so the control plane would not apply it")
			}
		})
	}
}

func templateWithProfile(name string) topology.LaunchTemplate {
	return topology.LaunchTemplate{Name: "nodes", InstanceProfile: topology.InstanceProfile{Name: name}.Ref(), Ownership: topology.Owned}
}

// clusterWithRole returns a group of workers and kops-controller's addon. The workers' profile has the name of their role.
func clusterWithRole(t *testing.T, role string) topology.Topology {
	t.Helper()
	template := templateWithProfile(role)
	addon := `{"nodesRoles":["` + role + `"]}`
	channel := "spec: {addons: [{name: " + addons.KopsController + ", manifestHash: " + addons.Hash(addon) + "}]}"

	cluster, err := topology.New(template,
		topology.InstanceProfile{Name: role, Ownership: topology.Shared},
		topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, LaunchTemplate: template.Ref(), Ownership: topology.Owned},
		topology.StoreFile{Path: "addons/" + addons.KopsController + "/k8s-1.16.yaml", Content: addon, Ownership: topology.Owned},
		topology.StoreFile{Path: topology.BootstrapChannel, Content: channel, Ownership: topology.Owned},
	)
	if err != nil {
		t.Fatal(err)
	}
	return cluster
}
