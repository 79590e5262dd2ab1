package diff

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// controlPlaneOf returns a topology with one control-plane node for each etcd member, each in its own zone.
func controlPlaneOf(t *testing.T, members ...string) topology.Topology {
	t.Helper()
	var all []topology.Resource
	for _, member := range members {
		template := topology.LaunchTemplate{Name: "master-" + member, Ownership: topology.Owned}
		all = append(all, template,
			topology.AutoScalingGroup{Name: "master-" + member, Role: topology.ControlPlane, Zones: []string{"us-east-1" + member}, LaunchTemplate: template.Ref(), Ownership: topology.Owned},
			topology.Volume{Name: member + ".etcd-main", EtcdCluster: "main", Member: member, Members: slices.Clone(members), Ownership: topology.Owned,
				Tags: topology.Tags{"k8s.io/etcd/main": member + "/" + strings.Join(members, ",")}})
	}
	built, err := topology.New(all...)
	if err != nil {
		t.Fatal(err)
	}
	return built
}

func TestControlPlaneCanGrowButNotShrink(t *testing.T) {
	const shrinkReason = "etcd-manager removes members at random"
	for _, tc := range []struct {
		name       string
		want, have topology.Topology
		refused    string // empty if the plan is allowed
	}{
		{"one to three", controlPlaneOf(t, "a", "b", "c"), controlPlaneOf(t, "a"), ""},
		{"three to five", controlPlaneOf(t, "a", "b", "c", "d", "e"), controlPlaneOf(t, "a", "b", "c"), ""},
		{"five to three", controlPlaneOf(t, "a", "b", "c"), controlPlaneOf(t, "a", "b", "c", "d", "e"), shrinkReason},
		{"one for another", controlPlaneOf(t, "a", "b", "d"), controlPlaneOf(t, "a", "b", "c"), shrinkReason},
		{"the last", controlPlaneOf(t), controlPlaneOf(t, "a"), shrinkReason},
	} {
		t.Run(tc.name, func(t *testing.T) {
			plan := Policy{}.Between(tc.want, tc.have, nil)
			refusals := plan.Forbidden()
			switch {
			case tc.refused == "" && len(refusals) > 0:
				t.Errorf("%s is forbidden, want it allowed: %s", refusals[0].Ref, refusals[0].Reason)
			case tc.refused != "" && !slices.ContainsFunc(refusals, func(c Change) bool { return strings.Contains(c.Reason.String(), tc.refused) }):
				t.Errorf("refused: %v; want one with %q", refusals, tc.refused)
			}
			for _, c := range plan.Changes {
				if c.Ref.Kind == topology.KindVolume && c.Effect == Delete {
					t.Errorf("the plan deletes %s, want etcd volumes to be kept", c.Ref)
				}
			}
		})
	}
}
