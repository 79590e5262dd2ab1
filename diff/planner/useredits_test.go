package planner_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

// memberVolume returns the volume of an etcd member in a zone.
func memberVolume(member, zone string, members ...string) topology.Volume {
	return difftest.With(difftest.Volume(), func(v *topology.Volume) {
		v.Name, v.Member, v.Members, v.Zone = member+".etcd-main."+difftest.Cluster, member, members, zone
	})
}

func TestRenamingEtcdMemberIsForbidden(t *testing.T) {
	controlPlane := func(name string) topology.AutoScalingGroup {
		return difftest.With(difftest.Group(topology.ControlPlane, difftest.Template("t3.medium")), func(g *topology.AutoScalingGroup) { g.Name = name + ".masters." + difftest.Cluster })
	}
	lt := difftest.Template("t3.medium")
	abc := []string{"a", "b", "c"}
	for name, tc := range map[string]struct {
		want, have []topology.Resource
		refused    bool
	}{
		"renamed": {
			[]topology.Resource{lt, controlPlane("a"), memberVolume("zone-a", "us-east-1a", "b", "c", "zone-a")},
			[]topology.Resource{lt, controlPlane("a"), memberVolume("a", "us-east-1a", abc...)}, true,
		},
		"its volume was lost, and one of former times is there": {
			[]topology.Resource{lt, controlPlane("a"), memberVolume("a", "us-east-1a", abc...)},
			[]topology.Resource{lt, controlPlane("a"), memberVolume("b", "us-east-1a", abc...)}, false,
		},
		"another one comes with a group of its own": {
			[]topology.Resource{lt, controlPlane("a"), controlPlane("d"), memberVolume("a", "us-east-1a", "a", "d"), memberVolume("d", "us-east-1a", "a", "d")},
			[]topology.Resource{lt, controlPlane("a"), memberVolume("a", "us-east-1a", "a"), memberVolume("x", "us-east-1a", "x")}, false,
		},
		"the cluster is new": {[]topology.Resource{lt, controlPlane("a"), memberVolume("a", "us-east-1a", "a")}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			refusals := planner.Between(diff.Policy{}, difftest.NewTopology(t, tc.want...), difftest.NewTopology(t, tc.have...), nil).Forbidden()
			if tc.refused != (len(refusals) == 1 && strings.Contains(refusals[0].Reason.String(), "keep name: a in etcdMembers")) || !tc.refused && len(refusals) > 0 {
				t.Errorf("want refused = %t, got forbidden changes %+v", tc.refused, refusals)
			}
		})
	}
}

func TestTagsThatUsersPutOnAGroupStay(t *testing.T) {
	lt := difftest.Template("t3.medium")
	lt.Tags = topology.Tags{"team": "platform"} // from cloudLabels that are no longer in the manifest
	have := difftest.With(difftest.Group(topology.Worker, lt), func(g *topology.AutoScalingGroup) {
		g.Tags = topology.Tags{
			"cost-owner": "x", "example.com/owner": "y", "team": "platform",
			"k8s.io/cluster-autoscaler/node-template/label/pool": "old", "kops.k8s.io/instancegroup": "other",
		}
	})
	want := difftest.With(have, func(g *topology.AutoScalingGroup) { g.Tags = topology.Tags{} })
	var got []string
	for _, c := range planner.Between(diff.Policy{}, difftest.NewTopology(t, lt, want), difftest.NewTopology(t, lt, have), nil).Changes {
		for _, f := range c.Fields {
			got = append(got, f.Path)
		}
	}
	if want := []string{"tags[k8s.io/cluster-autoscaler/node-template/label/pool]", "tags[kops.k8s.io/instancegroup]", "tags[team]"}; !slices.Equal(got, want) {
		t.Errorf("the plan removes %q, want %q", got, want)
	}
}
