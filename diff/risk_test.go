package diff

import (
	"maps"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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

func TestAPlanHasEveryRiskOfEachChange(t *testing.T) {
	workers := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	controlPlane := topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane}
	bastions := topology.AutoScalingGroup{Name: "bastions", Role: topology.Bastion}
	etcdVolume := topology.Volume{Name: "a.etcd-main", EtcdCluster: "main"}

	template := FieldChange{Path: "template", Effect: Roll}
	restoredTemplate := FieldChange{Path: "template", Effect: InPlace, Reason: condition.Of(condition.TemplateRestored)}
	detachment := FieldChange{Path: "targetGroups", Effect: InPlace, Reason: condition.Of(condition.LoadBalancerDetached)}
	size := FieldChange{Path: "max", Effect: InPlace}
	stop := FieldChange{Path: stopField, Effect: InPlace}
	costTag := FieldChange{Path: "tags[cost-center]", Have: `"1"`, Want: `"2"`, Effect: InPlace}
	label := func(have, want string) FieldChange {
		return FieldChange{Path: "tags[" + topology.TagLabelPrefix + "team]", Have: have, Want: want, Effect: InPlace}
	}
	update := func(effect Effect, resource topology.Resource, fields ...FieldChange) Plan {
		return Plan{Changes: []Change{{Ref: resource.Ref(), Effect: effect, Want: resource, Have: resource, Fields: fields}}}
	}
	deletion := func(resource topology.Resource, old ...OldInstance) Plan {
		return Plan{Changes: []Change{{Ref: resource.Ref(), Effect: Delete, Have: resource, Old: old}}}
	}

	for name, tc := range map[string]struct {
		plan Plan

		want          []Risk
		affectsQuorum bool
		indirect      IndirectRisk
	}{
		"a roll of workers that detaches a load balancer is still rolling": {
			plan: update(Roll, workers, template, detachment),
			want: []Risk{RiskInPlace, RiskRolling, RiskDestructive},
		},
		"such a roll of the control plane still affects quorum": {
			plan:          update(Roll, controlPlane, template, detachment),
			want:          []Risk{RiskInPlace, RiskQuorum, RiskDestructive},
			affectsQuorum: true,
		},
		"deleting a worker group terminates its workers": {
			plan: deletion(workers, OldInstance{Surplus: true}),
			want: []Risk{RiskRolling, RiskDestructive},
		},
		"deleting an empty group terminates none": {
			plan: deletion(workers),
			want: []Risk{RiskDestructive},
		},
		"deleting a control-plane group affects quorum": {
			plan:          deletion(controlPlane),
			want:          []Risk{RiskQuorum, RiskDestructive},
			affectsQuorum: true,
		},
		"replacing an etcd volume affects quorum": {
			plan:          update(Replace, etcdVolume),
			want:          []Risk{RiskQuorum, RiskDestructive},
			affectsQuorum: true,
		},
		"deleting a cluster removes its members and its workers": {
			plan:          Teardown(topologyWithOnly(etcdVolume), []topology.Instance{{Role: topology.Worker}}),
			want:          []Risk{RiskRolling, RiskQuorum, RiskDestructive},
			affectsQuorum: true,
		},
		"stopping the control plane affects quorum": {
			plan:          update(InPlace, controlPlane, stop),
			want:          []Risk{RiskInPlace, RiskQuorum, RiskDestructive},
			affectsQuorum: true,
		},
		"a tag beside another field is still metadata": {
			plan: update(InPlace, workers, costTag, size),
			want: []Risk{RiskMetadata, RiskInPlace},
		},
		"a tag beside a roll is still metadata": {
			plan: update(Roll, workers, costTag, template),
			want: []Risk{RiskMetadata, RiskRolling},
		},
		"a cost tag stays cheap": {
			plan: update(InPlace, controlPlane, costTag),
			want: []Risk{RiskMetadata},
		},
		"a new label stays cheap": {
			plan: update(InPlace, workers, label("", `"shop"`)),
			want: []Risk{RiskMetadata},
		},
		"a changed label needs the approvals of a roll": {
			plan:     update(InPlace, workers, label(`"shop"`, `"bank"`)),
			want:     []Risk{RiskMetadata, RiskRolling},
			indirect: OverwrittenLabel,
		},
		"so does a removed label that had no value": {
			plan:     update(InPlace, workers, label(`""`, "")),
			want:     []Risk{RiskMetadata, RiskRolling},
			indirect: OverwrittenLabel,
		},
		"a label of the control plane needs the approvals for quorum, and does not affect it": {
			plan:     update(InPlace, controlPlane, label(`"shop"`, "")),
			want:     []Risk{RiskMetadata, RiskQuorum},
			indirect: OverwrittenLabel,
		},
		"a label adds nothing to a roll": {
			plan: update(Roll, workers, template, label(`"shop"`, "")),
			want: []Risk{RiskMetadata, RiskRolling},
		},
		"a bastion has no node to label": {
			plan: update(InPlace, bastions, label(`"shop"`, "")),
			want: []Risk{RiskMetadata},
		},
		"the template that the control plane already runs does not affect quorum": {
			plan: update(InPlace, controlPlane, restoredTemplate),
			want: []Risk{RiskInPlace, RiskQuorum},
		},
		"neither do its relaxed settings": {
			plan:     Plan{relaxedGroups: []topology.InstanceGroup{controlPlane}},
			want:     []Risk{RiskQuorum},
			indirect: RelaxedSettings,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := slices.Sorted(maps.Keys(tc.plan.Risks())); !slices.Equal(got, tc.want) {
				t.Errorf("risks = %v, want %v", got, tc.want)
			}
			if got := tc.plan.AffectsQuorum(); got != tc.affectsQuorum {
				t.Errorf("AffectsQuorum() = %t, want %t", got, tc.affectsQuorum)
			}
			if got := tc.plan.IndirectRisk(); got != tc.indirect {
				t.Errorf("IndirectRisk() = %q, want %q", got, tc.indirect)
			}
		})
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
