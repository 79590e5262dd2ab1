package bootfiles

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
)

// make soak ONLY=terraform tests the same with the real kops and Terraform.
func TestLoadBalancerNameAloneDoesNotRollTheControlPlane(t *testing.T) {
	const without, with = "Assets: {}\n", "ApiserverAdditionalIPs:\n- lb.example.com\nAssets: {}\n"
	controlPlane := func(config, instanceType, etcd string) topology.Topology {
		file := topology.BootFile{Path: "igconfig/control-plane/a/nodeupconfig.yaml", Content: config}
		template := topology.LaunchTemplate{Name: "a", InstanceType: instanceType, UserData: "NodeupConfigHash: " + file.Hash(), Ownership: topology.Owned}
		group := topology.AutoScalingGroup{
			Name: "a", Role: topology.ControlPlane, LaunchTemplate: template.Ref(), Template: template.Digest(), Ownership: topology.Owned,
			BootFiles: []topology.BootFile{file, {Path: "manifests/etcd/main-a.yaml", Content: etcd}},
		}
		topo, err := topology.New(template, group)
		if err != nil {
			t.Fatal(err)
		}
		return topo
	}
	state := actual.State{Topology: controlPlane(without, "t3.medium", "v1")}
	state.Facts.API.DNSName = "lb.example.com"
	for name, c := range map[string]struct {
		want  topology.Topology
		rolls bool
	}{
		"nothing else differs":  {controlPlane(with, "t3.medium", "v1"), false},
		"another instance type": {controlPlane(with, "m5.large", "v1"), true},
		"another setting":       {controlPlane(with+"MaxPods: 5\n", "t3.medium", "v1"), true},
		"another etcd-manager":  {controlPlane(with, "t3.medium", "v2"), true},
	} {
		want, err := withEtcdSetupHashes(c.want, state)
		if err == nil {
			want, err = deferBalancerName(want, state)
		}
		if err != nil {
			t.Fatal(err)
		}
		plan := planner.Between(diff.Policy{}, want, state.Topology, nil)
		group := topology.Of[topology.AutoScalingGroup](want)[0]
		if plan.Empty() == c.rolls || (group.BootFiles[0].Content != without) != c.rolls {
			t.Errorf("%s: the group boots from %q, and the plan is %+v", name, group.BootFiles[0].Content, plan.Changes)
		}
	}
}
