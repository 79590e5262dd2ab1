package diff_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestTheRiskOfAPlanIsThatOfItsRiskiestChange(t *testing.T) {
	controlPlane := topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane}
	newControlPlane := topology.AutoScalingGroup{Name: "master-b", Role: topology.ControlPlane}
	nodes := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	changeOf := func(e diff.Effect, want, have topology.Resource, paths ...string) diff.Change {
		c := diff.Change{Effect: e, Want: want, Have: have}
		for _, r := range []topology.Resource{want, have} {
			if r != nil {
				c.Ref = r.Ref()
			}
		}
		for _, p := range paths {
			c.Fields = append(c.Fields, diff.FieldChange{Path: p})
		}
		return c
	}
	disk, lostGroup := topology.Volume{EtcdCluster: "main", Zone: "a"}, topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane, Zones: []string{"a"}}
	rule, vpc := topology.SecurityGroupRule{}, topology.VPC{Name: "ha"}
	lifetimeChange := func(from, to int) []diff.Change {
		have, want := nodes, nodes
		have.MaxInstanceLifetime, want.MaxInstanceLifetime = from*86400, to*86400
		return []diff.Change{changeOf(diff.InPlace, want, have, "maxInstanceLifetime")}
	}
	for name, c := range map[string]struct {
		changes []diff.Change
		want    diff.Risk
	}{
		"no change":                                    {nil, diff.RiskNothing},
		"what is forbidden":                            {[]diff.Change{changeOf(diff.Forbid, nodes, nodes)}, diff.RiskNothing},
		"tags alone":                                   {[]diff.Change{changeOf(diff.InPlace, vpc, vpc, "tags[owner]")}, diff.RiskMetadata},
		"tags and a field":                             {[]diff.Change{changeOf(diff.InPlace, nodes, nodes, "tags[owner]", "max")}, diff.RiskInPlace},
		"a lifetime is set":                            {lifetimeChange(0, 7), diff.RiskRolling},
		"a lifetime is lowered":                        {lifetimeChange(7, 2), diff.RiskRolling},
		"a lifetime is raised":                         {lifetimeChange(2, 7), diff.RiskInPlace},
		"a lifetime is removed":                        {lifetimeChange(7, 0), diff.RiskInPlace},
		"a lifetime stays":                             {lifetimeChange(7, 7), diff.RiskInPlace},
		"a new group with a lifetime":                  {[]diff.Change{changeOf(diff.Create, lifetimeChange(0, 7)[0].Want, nil)}, diff.RiskInPlace},
		"a rule that goes":                             {[]diff.Change{changeOf(diff.Delete, nil, rule)}, diff.RiskInPlace},
		"a new cluster":                                {[]diff.Change{changeOf(diff.Create, vpc, nil), changeOf(diff.Create, controlPlane, nil)}, diff.RiskInPlace},
		"workers that roll":                            {[]diff.Change{changeOf(diff.InPlace, vpc, vpc, "tags[x]"), changeOf(diff.Roll, nodes, nodes)}, diff.RiskRolling},
		"control-plane nodes that roll":                {[]diff.Change{changeOf(diff.Roll, nodes, nodes), changeOf(diff.Roll, controlPlane, controlPlane)}, diff.RiskQuorum},
		"a control-plane node more":                    {[]diff.Change{changeOf(diff.InPlace, controlPlane, controlPlane, "tags[x]"), changeOf(diff.Create, newControlPlane, nil)}, diff.RiskQuorum},
		"a control-plane node more, beside its volume": {[]diff.Change{changeOf(diff.InPlace, topology.Volume{EtcdCluster: "main"}, topology.Volume{EtcdCluster: "main"}, "tags[x]"), changeOf(diff.Create, newControlPlane, nil)}, diff.RiskQuorum},
		"a control-plane node's group that was lost":   {[]diff.Change{changeOf(diff.Create, lostGroup, nil)}, diff.RiskInPlace},
		"an etcd volume that was lost":                 {[]diff.Change{changeOf(diff.Create, disk, nil)}, diff.RiskQuorum},
		"one of them, in another zone":                 {[]diff.Change{changeOf(diff.Create, disk, nil), changeOf(diff.Create, topology.AutoScalingGroup{Name: "master-b", Role: topology.ControlPlane, Zones: []string{"b"}}, nil)}, diff.RiskQuorum},
		"a new cluster with its volumes":               {[]diff.Change{changeOf(diff.Create, disk, nil), changeOf(diff.Create, lostGroup, nil)}, diff.RiskInPlace},
		"a worker group that goes":                     {[]diff.Change{changeOf(diff.Roll, controlPlane, controlPlane), changeOf(diff.Delete, nil, nodes)}, diff.RiskDestructive},
		"an etcd volume at a cluster's end":            {[]diff.Change{changeOf(diff.Retire, nil, topology.Volume{Name: "v"})}, diff.RiskDestructive},
	} {
		if got := (diff.Plan{Changes: c.changes}).Risk(); got != c.want {
			t.Errorf("%s: risk = %s, want %s", name, got, c.want)
		}
		slices.Reverse(c.changes)
		if got := (diff.Plan{Changes: c.changes}).Risk(); got != c.want {
			t.Errorf("%s, in reverse order: risk = %s, want %s", name, got, c.want)
		}
	}
}

func TestAPlanHasEveryRiskOfEachChange(t *testing.T) {
	workers := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	controlPlane := topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane}
	bastions := topology.AutoScalingGroup{Name: "bastions", Role: topology.Bastion}
	etcdVolume := topology.Volume{Name: "a.etcd-main", EtcdCluster: "main"}

	template := diff.FieldChange{Path: "template", Effect: diff.Roll}
	restoredTemplate := diff.FieldChange{Path: "template", Effect: diff.InPlace, Reason: condition.Of(condition.TemplateRestored)}
	detachment := diff.FieldChange{Path: "targetGroups", Effect: diff.InPlace, Reason: condition.Of(condition.LoadBalancerDetached)}
	size := diff.FieldChange{Path: "max", Effect: diff.InPlace}
	stop := diff.FieldChange{Path: diff.StopField, Effect: diff.InPlace}
	costTag := diff.FieldChange{Path: "tags[cost-center]", Have: `"1"`, Want: `"2"`, Effect: diff.InPlace}
	label := func(have, want string) diff.FieldChange {
		return diff.FieldChange{Path: "tags[" + topology.TagLabelPrefix + "team]", Have: have, Want: want, Effect: diff.InPlace}
	}
	update := func(effect diff.Effect, resource topology.Resource, fields ...diff.FieldChange) diff.Plan {
		return diff.Plan{Changes: []diff.Change{{Ref: resource.Ref(), Effect: effect, Want: resource, Have: resource, Fields: fields}}}
	}
	deletion := func(resource topology.Resource, old ...diff.OldInstance) diff.Plan {
		return diff.Plan{Changes: []diff.Change{{Ref: resource.Ref(), Effect: diff.Delete, Have: resource, Old: old}}}
	}

	for name, tc := range map[string]struct {
		plan diff.Plan

		want          []diff.Risk
		affectsQuorum bool
		indirect      diff.IndirectRisk
	}{
		"a roll of workers that detaches a load balancer is still rolling": {
			plan: update(diff.Roll, workers, template, detachment),
			want: []diff.Risk{diff.RiskInPlace, diff.RiskRolling, diff.RiskDestructive},
		},
		"such a roll of the control plane still affects quorum": {
			plan:          update(diff.Roll, controlPlane, template, detachment),
			want:          []diff.Risk{diff.RiskInPlace, diff.RiskQuorum, diff.RiskDestructive},
			affectsQuorum: true,
		},
		"deleting a worker group terminates its workers": {
			plan: deletion(workers, diff.OldInstance{Surplus: true}),
			want: []diff.Risk{diff.RiskRolling, diff.RiskDestructive},
		},
		"deleting an empty group terminates none": {
			plan: deletion(workers),
			want: []diff.Risk{diff.RiskDestructive},
		},
		"deleting a control-plane group affects quorum": {
			plan:          deletion(controlPlane),
			want:          []diff.Risk{diff.RiskQuorum, diff.RiskDestructive},
			affectsQuorum: true,
		},
		"replacing an etcd volume affects quorum": {
			plan:          update(diff.Replace, etcdVolume),
			want:          []diff.Risk{diff.RiskQuorum, diff.RiskDestructive},
			affectsQuorum: true,
		},
		"deleting a cluster removes its members and its workers": {
			plan:          diff.Teardown(topologyWithOnly(etcdVolume), []topology.Instance{{Role: topology.Worker}}),
			want:          []diff.Risk{diff.RiskRolling, diff.RiskQuorum, diff.RiskDestructive},
			affectsQuorum: true,
		},
		"stopping the control plane affects quorum": {
			plan:          update(diff.InPlace, controlPlane, stop),
			want:          []diff.Risk{diff.RiskInPlace, diff.RiskQuorum, diff.RiskDestructive},
			affectsQuorum: true,
		},
		"a tag beside another field is still metadata": {
			plan: update(diff.InPlace, workers, costTag, size),
			want: []diff.Risk{diff.RiskMetadata, diff.RiskInPlace},
		},
		"a tag beside a roll is still metadata": {
			plan: update(diff.Roll, workers, costTag, template),
			want: []diff.Risk{diff.RiskMetadata, diff.RiskRolling},
		},
		"a cost tag stays cheap": {
			plan: update(diff.InPlace, controlPlane, costTag),
			want: []diff.Risk{diff.RiskMetadata},
		},
		"a new label stays cheap": {
			plan: update(diff.InPlace, workers, label("", `"shop"`)),
			want: []diff.Risk{diff.RiskMetadata},
		},
		"a changed label needs the approvals of a roll": {
			plan:     update(diff.InPlace, workers, label(`"shop"`, `"bank"`)),
			want:     []diff.Risk{diff.RiskMetadata, diff.RiskRolling},
			indirect: diff.OverwrittenLabel,
		},
		"so does a removed label that had no value": {
			plan:     update(diff.InPlace, workers, label(`""`, "")),
			want:     []diff.Risk{diff.RiskMetadata, diff.RiskRolling},
			indirect: diff.OverwrittenLabel,
		},
		"a label of the control plane needs the approvals for quorum, and does not affect it": {
			plan:     update(diff.InPlace, controlPlane, label(`"shop"`, "")),
			want:     []diff.Risk{diff.RiskMetadata, diff.RiskQuorum},
			indirect: diff.OverwrittenLabel,
		},
		"a label adds nothing to a roll": {
			plan: update(diff.Roll, workers, template, label(`"shop"`, "")),
			want: []diff.Risk{diff.RiskMetadata, diff.RiskRolling},
		},
		"a bastion has no node to label": {
			plan: update(diff.InPlace, bastions, label(`"shop"`, "")),
			want: []diff.Risk{diff.RiskMetadata},
		},
		"the template that the control plane already runs does not affect quorum": {
			plan: update(diff.InPlace, controlPlane, restoredTemplate),
			want: []diff.Risk{diff.RiskInPlace, diff.RiskQuorum},
		},
		"neither do its relaxed settings": {
			plan:     diff.PlanRelaxing(controlPlane),
			want:     []diff.Risk{diff.RiskQuorum},
			indirect: diff.RelaxedSettings,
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
	for r := diff.RiskNothing; r <= diff.RiskDestructive; r++ {
		if got, err := diff.ParseRisk(r.String()); got != r || err != nil {
			t.Errorf("ParseRisk(%s) = %v, %v; want the same risk", r, got, err)
		}
	}
	if _, err := diff.ParseRisk("harmless"); err == nil {
		t.Error("ParseRisk accepted an unknown risk")
	}
}

func TestOnlyAdds(t *testing.T) {
	group, rule := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}, topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "ssh"}
	field := func(path, have, want string) diff.Change {
		return diff.Change{Ref: group, Effect: diff.InPlace, Fields: []diff.FieldChange{{Path: path, Have: have, Want: want, Effect: diff.InPlace}}}
	}
	file := field("spec.sshAccess", "10.0.0.0/8", "10.1.0.0/16")
	file.Ref = topology.StoreFile{Path: "config"}.Ref()
	for name, c := range map[string]struct {
		change diff.Change
		want   bool
	}{
		"a new rule":            {diff.Change{Ref: rule, Effect: diff.Create}, true},
		"a new tag":             {field("tags[team]", "", `"a"`), true},
		"a higher maximum":      {field("max", "9", "10"), true},
		"a first list item":     {field("metrics", "null", `["a"]`), true},
		"another list item":     {field("metrics", `["b"]`, `["a","b"]`), true},
		"another statement":     {field("inlinePolicies[p]", `{"Statement":[{"Action":"a"}]}`, `{"Statement":[{"Action":"a"},{"Action":"b"}]}`), true},
		"a file of the store":   {file, true},
		"a deleted rule":        {diff.Change{Ref: rule, Effect: diff.Delete}, false},
		"a replaced rule":       {diff.Change{Ref: rule, Effect: diff.Replace}, false},
		"a roll":                {diff.Change{Ref: group, Effect: diff.Roll}, false},
		"a removed tag":         {field("tags[team]", `"a"`, ""), false},
		"an overwritten tag":    {field("tags[team]", `"a"`, `"b"`), false},
		"a lower maximum":       {field("max", "10", "9"), false},
		"a removed list item":   {field("metrics", `["a","b"]`, `["b","c"]`), false},
		"an emptied list":       {field("metrics", `["a"]`, "null"), false},
		"a removed statement":   {field("inlinePolicies[p]", `{"Statement":[{"Action":"a"},{"Action":"b"}]}`, `{"Statement":[{"Action":"a"}]}`), false},
		"a new boundary":        {field("permissionsBoundary", "", "arn:aws:iam::123456789012:policy/b"), false},
		"a route that is moved": {field("routes[0.0.0.0/0]", "tgw-1", "internet-gateway/a"), false},
	} {
		if got := (diff.Plan{Changes: []diff.Change{c.change}}).OnlyAdds(c.change); got != c.want {
			t.Errorf("%s: OnlyAdds = %t, want the opposite", name, got)
		}
	}
}
