package membership_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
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
			plan := planner.Between(diff.Policy{}, tc.want, tc.have, nil)
			refusals := plan.Forbidden()
			switch {
			case tc.refused == "" && len(refusals) > 0:
				t.Errorf("%s is forbidden, want it allowed: %s", refusals[0].Ref, refusals[0].Reason)
			case tc.refused != "" && !slices.ContainsFunc(refusals, func(c diff.Change) bool { return strings.Contains(c.Reason.String(), tc.refused) }):
				t.Errorf("refused: %v; want one with %q", refusals, tc.refused)
			}
			for _, c := range plan.Changes {
				if c.Ref.Kind == topology.KindVolume && c.Effect == diff.Delete {
					t.Errorf("the plan deletes %s, want etcd volumes to be kept", c.Ref)
				}
			}
		})
	}
}

// A controlPlaneFixture holds the groups and etcd volumes of a control plane. Initially, each member is named after its zone.
type controlPlaneFixture struct {
	groups  []topology.AutoScalingGroup
	volumes []topology.Volume // main and events of the first member, then of the second, …
}

func newControlPlaneFixture(members ...string) *controlPlaneFixture {
	p := &controlPlaneFixture{}
	for _, m := range members {
		p.groups = append(p.groups, topology.AutoScalingGroup{
			Name: m, Role: topology.ControlPlane, Min: 1, Max: 1, Zones: []string{m}, Subnets: []topology.Ref{topology.Given(m)},
			KubernetesVersion: "1.34.2", BootFiles: etcdManagerFiles("v3.0.20260531"), Ownership: topology.Owned,
		})
		for _, etcd := range []string{"main", "events"} {
			p.volumes = append(p.volumes, topology.Volume{Name: m + "." + etcd, EtcdCluster: etcd, Member: m, Members: members, Zone: m, SizeGiB: 20, Ownership: topology.Owned})
		}
	}
	return p
}

func etcdManagerFiles(tag string) []topology.BootFile {
	return []topology.BootFile{{Path: "manifests/etcd/main.yaml", Content: "    image: example.com/etcd:v3.6.5\n    image: example.com/etcd-manager-slim:" + tag + "\n"}}
}

// moveThirdNode moves the third node and its volumes to zone d, and gives its group the given name.
func (p *controlPlaneFixture) moveThirdNode(group string) {
	g := &p.groups[2]
	g.Name, g.Zones, g.Subnets = group, []string{"d"}, []topology.Ref{topology.Given("d")}
	p.volumes[4].Zone, p.volumes[5].Zone = "d", "d"
}

func (p *controlPlaneFixture) topology(t *testing.T) topology.Topology {
	t.Helper()
	var all []topology.Resource
	for _, g := range p.groups {
		all = append(all, g)
	}
	for _, v := range p.volumes {
		all = append(all, v)
	}
	built, err := topology.New(all...)
	if err != nil {
		t.Fatal(err)
	}
	return built
}

func TestEtcdMemberReplacementIsPlannedOrRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		edit     func(want, have *controlPlaneFixture, p *diff.Policy)
		replaced []string
		refused  condition.MessageID
	}{
		"another subnet": {edit: func(want, _ *controlPlaneFixture, _ *diff.Policy) { want.moveThirdNode("c") }, replaced: []string{"c.events", "c.main"}},
		"another group":  {edit: func(want, _ *controlPlaneFixture, _ *diff.Policy) { want.moveThirdNode("d") }, replaced: []string{"c.events", "c.main"}},
		"encryption":     {edit: func(want, _ *controlPlaneFixture, _ *diff.Policy) { want.volumes[0].Encrypted = true }, replaced: []string{"a.main"}},
		"a smaller size": {edit: func(want, _ *controlPlaneFixture, _ *diff.Policy) {
			want.volumes[1].SizeGiB, want.volumes[3].SizeGiB = 5, 5
		}, replaced: []string{"a.events", "b.events"}},
		"the annotation": {edit: func(want, _ *controlPlaneFixture, p *diff.Policy) {
			p.ReplaceVolumes = map[topology.Ref]string{want.volumes[2].Ref(): "vol-1"}
		}, replaced: []string{"b.main"}},
		"a move that was cut off after one volume": {edit: func(want, have *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("d")
			have.groups[2].Min, have.volumes = 0, have.volumes[:5]
		}, replaced: []string{"c.main"}},
		"a move that was cut off after both": {edit: func(want, have *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("c")
			have.groups[2].Min, have.volumes = 0, have.volumes[:4]
		}},
		"an old etcd-manager only on the node that goes": {edit: func(want, have *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("d")
			have.groups[2].BootFiles = etcdManagerFiles("v3.0.20260512")
		}, replaced: []string{"c.events", "c.main"}},
		"an old etcd-manager on another node": {edit: func(want, have *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("c")
			have.groups[0].BootFiles = etcdManagerFiles("v3.0.20260512")
		}, refused: condition.EtcdManagerTooOld},
		"an etcd-manager of unknown version": {edit: func(want, have *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("c")
			have.groups[1].BootFiles = etcdManagerFiles("latest")
		}, refused: condition.EtcdManagerTooOld},
		"no encryption": {edit: func(_, have *controlPlaneFixture, _ *diff.Policy) { have.volumes[0].Encrypted = true }, refused: condition.VolumeImmutable},
		"main without events": {edit: func(want, _ *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("c")
			want.volumes[5].Zone = "c"
		}, refused: condition.MembersMoveTogether},
		"with an upgrade": {edit: func(want, _ *controlPlaneFixture, _ *diff.Policy) {
			want.moveThirdNode("d")
			want.groups[2].KubernetesVersion = "1.35.0"
		}, refused: condition.MemberReplacementMixed},
		"one member": {edit: func(want, have *controlPlaneFixture, p *diff.Policy) {
			*want, *have = *newControlPlaneFixture("a"), *newControlPlaneFixture("a")
			p.ReplaceVolumes = map[topology.Ref]string{want.volumes[0].Ref(): "vol-1"}
		}, refused: condition.MemberNotReplaceable},
	} {
		t.Run(name, func(t *testing.T) {
			want, have, policy := newControlPlaneFixture("a", "b", "c"), newControlPlaneFixture("a", "b", "c"), diff.Policy{}
			tc.edit(want, have, &policy)
			plan := planner.Between(policy, want.topology(t), have.topology(t), nil)
			var replaced []string
			for _, c := range plan.Changes {
				if c.Effect == diff.Replace {
					replaced = append(replaced, c.Ref.Name)
				}
			}
			var refused condition.MessageID
			if forbidden := plan.Forbidden(); len(forbidden) > 0 {
				refused = forbidden[0].Reason.MessageID
			}
			if !slices.Equal(replaced, tc.replaced) || refused != tc.refused {
				t.Errorf("it replaces %v, and refuses with %q; want %v and %q", replaced, refused, tc.replaced, tc.refused)
			}
			if risks := plan.Risks(); len(replaced) > 0 && (risks[diff.RiskQuorum] == 0 || risks[diff.RiskDestructive] == 0) {
				t.Errorf("the risks are %v; want quorum-affecting and destructive", risks)
			}
			// The quorum check must find both members of each node. Otherwise etcd would list a member that the check does not
			// know.
			volumesByGroup := topology.EtcdVolumesByGroup(plan.BeforeReplacements(want.topology(t)), func(topology.Volume) topology.Ref { return topology.Ref{} })
			for _, g := range have.groups {
				if len(replaced) > 0 && len(volumesByGroup[g.Ref()]) != 2 {
					t.Errorf("before the replacement, %s has the volumes %v, want 2", g.Name, volumesByGroup[g.Ref()])
				}
			}
		})
	}
}
