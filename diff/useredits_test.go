package diff

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/topology"
)

// memberOf is the volume of a member in a zone.
func memberOf(member, zone string, members ...string) topology.Volume {
	return with(volume(), func(v *topology.Volume) {
		v.Name, v.Member, v.Members, v.Zone = member+".etcd-main."+cluster, member, members, zone
	})
}

func TestAMemberKeepsItsNameAsLongAsItsGroupStays(t *testing.T) {
	master := func(name string) topology.AutoScalingGroup {
		return with(group(topology.ControlPlane, template("t3.medium")), func(g *topology.AutoScalingGroup) { g.Name = name + ".masters." + cluster })
	}
	lt := template("t3.medium")
	abc := []string{"a", "b", "c"}
	for name, tc := range map[string]struct {
		want, have []topology.Resource
		refused    bool
	}{
		"renamed": {
			[]topology.Resource{lt, master("a"), memberOf("zone-a", "us-east-1a", "b", "c", "zone-a")},
			[]topology.Resource{lt, master("a"), memberOf("a", "us-east-1a", abc...)}, true,
		},
		"its volume was lost, and one of former times is there": {
			[]topology.Resource{lt, master("a"), memberOf("a", "us-east-1a", abc...)},
			[]topology.Resource{lt, master("a"), memberOf("b", "us-east-1a", abc...)}, false,
		},
		"another one comes with a group of its own": {
			[]topology.Resource{lt, master("a"), master("d"), memberOf("a", "us-east-1a", "a", "d"), memberOf("d", "us-east-1a", "a", "d")},
			[]topology.Resource{lt, master("a"), memberOf("a", "us-east-1a", "a"), memberOf("x", "us-east-1a", "x")}, false,
		},
		"the cluster is new": {[]topology.Resource{lt, master("a"), memberOf("a", "us-east-1a", "a")}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			refusals := Policy{}.Between(made(t, tc.want...), made(t, tc.have...), nil).Forbidden()
			if tc.refused != (len(refusals) == 1 && strings.Contains(refusals[0].Reason.String(), "restore the name a")) || !tc.refused && len(refusals) > 0 {
				t.Errorf("refused should be %t, got %+v", tc.refused, refusals)
			}
		})
	}
}

func TestAnotherNetworkPluginNeedsConsent(t *testing.T) {
	masters := func(plugin string) topology.Resource {
		return topology.SecurityGroup{Name: "masters." + cluster, Network: plugin, Ownership: topology.Owned}
	}
	for name, tc := range map[string]struct {
		have   string
		agreed string
		want   Effect
	}{
		"nobody agreed":            {"cilium", "", Forbid},
		"people agreed to another": {"cilium", "cilium", Forbid},
		"people agreed":            {"cilium", "calico", InPlace},
		"it is the same":           {"calico", "", None},
		"nobody knows the old one": {"", "", None},
	} {
		t.Run(name, func(t *testing.T) {
			confirm := func(_, to string) (string, bool) { return "network-0a", to == tc.agreed }
			plan := Policy{ConfirmNetwork: confirm}.Between(made(t, masters("calico")), made(t, masters(tc.have)), nil)
			got := None
			for _, c := range plan.Changes {
				got = c.Effect
				if !strings.Contains(c.Reason.String(), "cannot reach each other") {
					t.Errorf("the plan does not say what happens: %q", c.Reason)
				}
			}
			if got != tc.want {
				t.Errorf("the effect is %s, want %s", got, tc.want)
			}
		})
	}
}

func TestTagsThatUsersPutOnAGroupStay(t *testing.T) {
	lt := template("t3.medium")
	lt.Tags = topology.Tags{"team": "platform"} // of cloudLabels that the manifest has no longer
	have := with(group(topology.Worker, lt), func(g *topology.AutoScalingGroup) {
		g.Tags = topology.Tags{
			"cost-owner": "x", "example.com/owner": "y", "team": "platform",
			"k8s.io/cluster-autoscaler/node-template/label/pool": "old", "kops.k8s.io/instancegroup": "other",
		}
	})
	want := with(have, func(g *topology.AutoScalingGroup) { g.Tags = topology.Tags{} })
	var got []string
	for _, c := range (Policy{}).Between(made(t, lt, want), made(t, lt, have), nil).Changes {
		for _, f := range c.Fields {
			got = append(got, f.Path)
		}
	}
	if want := []string{"tags[k8s.io/cluster-autoscaler/node-template/label/pool]", "tags[kops.k8s.io/instancegroup]", "tags[team]"}; !slices.Equal(got, want) {
		t.Errorf("the plan removes %q, want %q", got, want)
	}
}
