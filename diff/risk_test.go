package diff

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/topology"
)

func TestTheRiskOfAPlanIsThatOfItsRiskiestChange(t *testing.T) {
	controlPlane := topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane}
	newControlPlane := topology.AutoScalingGroup{Name: "master-b", Role: topology.ControlPlane}
	nodes := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	changeOf := func(e Effect, want, have topology.Resource, paths ...string) Change {
		c := Change{Effect: e, Want: want, Have: have}
		for _, r := range []topology.Resource{want, have} {
			if r != nil {
				c.Ref = r.Ref()
			}
		}
		for _, p := range paths {
			c.Fields = append(c.Fields, FieldChange{Path: p})
		}
		return c
	}
	disk, lostGroup := topology.Volume{EtcdCluster: "main", Zone: "a"}, topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane, Zones: []string{"a"}}
	rule, vpc := topology.SecurityGroupRule{}, topology.VPC{Name: "ha"}
	lifetimeChange := func(from, to int) []Change {
		have, want := nodes, nodes
		have.MaxInstanceLifetime, want.MaxInstanceLifetime = from*86400, to*86400
		return []Change{changeOf(InPlace, want, have, "maxInstanceLifetime")}
	}
	for name, c := range map[string]struct {
		changes []Change
		want    Risk
	}{
		"no change":                                    {nil, RiskNothing},
		"what is forbidden":                            {[]Change{changeOf(Forbid, nodes, nodes)}, RiskNothing},
		"tags alone":                                   {[]Change{changeOf(InPlace, vpc, vpc, "tags[owner]")}, RiskMetadata},
		"tags and a field":                             {[]Change{changeOf(InPlace, nodes, nodes, "tags[owner]", "max")}, RiskInPlace},
		"a lifetime is set":                            {lifetimeChange(0, 7), RiskRolling},
		"a lifetime is lowered":                        {lifetimeChange(7, 2), RiskRolling},
		"a lifetime is raised":                         {lifetimeChange(2, 7), RiskInPlace},
		"a lifetime is removed":                        {lifetimeChange(7, 0), RiskInPlace},
		"a lifetime stays":                             {lifetimeChange(7, 7), RiskInPlace},
		"a new group with a lifetime":                  {[]Change{changeOf(Create, lifetimeChange(0, 7)[0].Want, nil)}, RiskInPlace},
		"a rule that goes":                             {[]Change{changeOf(Delete, nil, rule)}, RiskInPlace},
		"a new cluster":                                {[]Change{changeOf(Create, vpc, nil), changeOf(Create, controlPlane, nil)}, RiskInPlace},
		"workers that roll":                            {[]Change{changeOf(InPlace, vpc, vpc, "tags[x]"), changeOf(Roll, nodes, nodes)}, RiskRolling},
		"control-plane nodes that roll":                {[]Change{changeOf(Roll, nodes, nodes), changeOf(Roll, controlPlane, controlPlane)}, RiskQuorum},
		"a control-plane node more":                    {[]Change{changeOf(InPlace, controlPlane, controlPlane, "tags[x]"), changeOf(Create, newControlPlane, nil)}, RiskQuorum},
		"a control-plane node more, beside its volume": {[]Change{changeOf(InPlace, topology.Volume{EtcdCluster: "main"}, topology.Volume{EtcdCluster: "main"}, "tags[x]"), changeOf(Create, newControlPlane, nil)}, RiskQuorum},
		"a control-plane node's group that was lost":   {[]Change{changeOf(Create, lostGroup, nil)}, RiskInPlace},
		"an etcd volume that was lost":                 {[]Change{changeOf(Create, disk, nil)}, RiskQuorum},
		"one of them, in another zone":                 {[]Change{changeOf(Create, disk, nil), changeOf(Create, topology.AutoScalingGroup{Name: "master-b", Role: topology.ControlPlane, Zones: []string{"b"}}, nil)}, RiskQuorum},
		"a new cluster with its volumes":               {[]Change{changeOf(Create, disk, nil), changeOf(Create, lostGroup, nil)}, RiskInPlace},
		"a worker group that goes":                     {[]Change{changeOf(Roll, controlPlane, controlPlane), changeOf(Delete, nil, nodes)}, RiskDestructive},
		"an etcd volume at a cluster's end":            {[]Change{changeOf(Retire, nil, topology.Volume{Name: "v"})}, RiskDestructive},
	} {
		if got := (Plan{Changes: c.changes}).Risk(); got != c.want {
			t.Errorf("%s: risk = %s, want %s", name, got, c.want)
		}
		slices.Reverse(c.changes)
		if got := (Plan{Changes: c.changes}).Risk(); got != c.want {
			t.Errorf("%s, in reverse order: risk = %s, want %s", name, got, c.want)
		}
	}
}

func TestParseRiskRoundTrips(t *testing.T) {
	for r := RiskNothing; r <= RiskDestructive; r++ {
		if got, err := ParseRisk(r.String()); got != r || err != nil {
			t.Errorf("ParseRisk(%s) = %v, %v; want the same risk", r, got, err)
		}
	}
	if _, err := ParseRisk("harmless"); err == nil {
		t.Error("ParseRisk accepted an unknown risk")
	}
}
