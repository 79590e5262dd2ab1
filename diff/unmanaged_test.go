package diff_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestWhatAnUnmanagedRuleExposes(t *testing.T) {
	masters, nodes := difftest.SecurityGroup("masters"), difftest.SecurityGroup("nodes")
	ssh := difftest.IngressRule(nodes, "tcp", 22, 22, "10.0.0.0/8")
	web := difftest.IngressRule(nodes, "tcp", 8000, 8100, "0.0.0.0/0")
	ofService := difftest.IngressRule(nodes, "tcp", 31080, 31080, "0.0.0.0/0")
	ofService.ForService = true

	for _, c := range []struct {
		rule topology.SecurityGroupRule
		want string
		// removed is set if quorate.dev/remove-unmanaged: exposed removes the rule.
		removed bool
	}{
		{rule: difftest.IngressRule(nodes, "tcp", 22, 22, "0.0.0.0/0"), want: "SSH", removed: true},
		{rule: difftest.IngressRule(nodes, "tcp", 22, 22, "::/0"), want: "SSH", removed: true},
		{rule: difftest.IngressRule(nodes, "tcp", 22, 22, "sg-vpn"), want: "SSH", removed: true},
		{rule: difftest.IngressRule(nodes, "tcp", 0, 65535, "10.1.0.0/16")}, // the manifests allow SSH from there
		{rule: difftest.IngressRule(masters, "-1", -1, -1, "sg-of-a-service")},
		{rule: difftest.IngressRule(masters, "-1", -1, -1, "10.1.0.0/16"), want: "SSH, the Kubernetes API, etcd", removed: true},
		{rule: difftest.IngressRule(masters, "tcp", 4000, 4001, "10.1.0.0/16"), want: "etcd", removed: true},

		{rule: difftest.IngressRule(nodes, "tcp", 10250, 10250, "0.0.0.0/0"), want: "tcp port 10250"},
		{rule: difftest.IngressRule(nodes, "udp", 53, 54, "::/0"), want: "udp ports 53 to 54"},
		{rule: difftest.IngressRule(nodes, "tcp", 443, 443, "128.0.0.0/1"), want: "tcp port 443"},
		{rule: difftest.IngressRule(nodes, "tcp", 10250, 10250, "10.0.0.0/8")},
		{rule: difftest.IngressRule(nodes, "tcp", 10250, 10250, "fc00::/7")},
		{rule: difftest.IngressRule(nodes, "tcp", 8080, 8080, "0.0.0.0/0")}, // the manifests open it too
		{rule: ofService},
	} {
		want := difftest.NewTopology(t, masters, nodes, ssh, web)
		have := difftest.NewTopology(t, masters, nodes, ssh, web, c.rule)

		found := diff.FindUnmanaged(want, have, nil, []string{"exposed"})

		if len(found) != 1 || found[0].Exposes != c.want || found[0].Remove != c.removed {
			t.Errorf("%s: got %+v, want one rule that exposes %q, with Remove %t", c.rule.Ref(), found, c.want, c.removed)
		}
	}
}

func TestOnlyResourcesInInventoryAreDeleted(t *testing.T) {
	nodes, bastion, db := difftest.SecurityGroup("nodes"), difftest.SecurityGroup("bastion"), difftest.SecurityGroup("db")
	ours, theirs, orphan := difftest.IngressRule(nodes, "tcp", 1, 1, "10.0.0.0/8"), difftest.IngressRule(nodes, "tcp", 2, 2, "10.0.0.0/8"), difftest.IngressRule(bastion, "tcp", 3, 3, "10.0.0.0/8")
	template := topology.LaunchTemplate{Name: "theirs", SecurityGroups: []topology.Ref{db.Ref()}, Ownership: topology.Owned}
	want, have := difftest.NewTopology(t, nodes), difftest.NewTopology(t, nodes, bastion, db, ours, theirs, orphan, template)
	inventory := diff.Inventory{}.With(difftest.NewTopology(t, nodes, bastion, db, ours), nil)

	plan := planner.Between(diff.Policy{Unmanaged: diff.FindUnmanaged(want, have, inventory, nil)}, want, have, nil)
	got := map[topology.Ref]string{}
	for _, c := range plan.Changes {
		got[c.Ref] += c.Effect.String()
	}
	for _, u := range plan.Unmanaged {
		got[u.Ref] += "unmanaged"
	}
	for _, k := range plan.Kept {
		got[k.Ref] += "kept"
	}
	if d := cmp.Diff(map[topology.Ref]string{
		bastion.Ref(): "delete", ours.Ref(): "delete", orphan.Ref(): "delete", theirs.Ref(): "unmanaged", template.Ref(): "unmanaged", db.Ref(): "kept",
	}, got); d != "" {
		t.Error(d)
	}
	if left := inventory.Existing(difftest.NewTopology(t, nodes, theirs)); !cmp.Equal(left, diff.Inventory{nodes.Ref().String()}) {
		t.Errorf("the inventory after the deletions is %q, want only the nodes group", left)
	}
}

func TestAClassicLoadBalancerKeepsAnUnmanagedListener(t *testing.T) {
	api, theirs := topology.ClassicListener{Port: 443}, topology.ClassicListener{Port: 80}
	want := difftest.NewTopology(t, topology.ClassicELB{Name: "api", Listeners: []topology.ClassicListener{api}, Ownership: topology.Owned})
	have := difftest.NewTopology(t, topology.ClassicELB{Name: "api", Listeners: []topology.ClassicListener{theirs, api}, Ownership: topology.Owned})
	if plan := planner.Between(diff.Policy{Unmanaged: diff.FindUnmanaged(want, have, nil, nil)}, want, have, nil); !plan.Empty() {
		t.Errorf("changes = %+v, want none", plan.Changes)
	}
}

func TestCuttingAccessIsDestructive(t *testing.T) {
	role := func(statements ...string) topology.Resource {
		r := topology.IAMRole{Name: "nodes", Ownership: topology.Owned}
		for i, s := range statements {
			r.InlinePolicies = append(r.InlinePolicies, topology.InlinePolicy{Name: string(rune('a' + i)), Document: `{"Statement":[` + s + `]}`})
		}
		return r
	}
	group := func(targets ...topology.Ref) topology.Resource {
		return topology.AutoScalingGroup{Name: "nodes", TargetGroups: targets, Ownership: topology.Owned}
	}
	const get, put = `{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}`, `{"Effect":"Allow","Action":"s3:PutObject","Resource":"*"}`
	for name, c := range map[string]struct {
		have, want topology.Resource
		risk       diff.Risk
	}{
		"another statement":      {role(get), role(get + "," + put), diff.RiskInPlace},
		"another policy":         {role(get), role(get, put), diff.RiskInPlace},
		"a wider action":         {role(get), role(`{"Effect":"Allow","Action":"s3:*","Resource":"*"}`), diff.RiskInPlace},
		"a moved statement":      {role(get, put), role(put, get), diff.RiskInPlace},
		"a removed policy":       {role(get, put), role(get), diff.RiskDestructive},
		"a narrower resource":    {role(get), role(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::a/*"}`), diff.RiskDestructive},
		"a new condition":        {role(get), role(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"true"}}}`), diff.RiskDestructive},
		"a denial":               {role(get), role(get, `{"Effect":"Deny","Action":"s3:*","Resource":"*"}`), diff.RiskDestructive},
		"another target group":   {group(), group(topology.Given("arn")), diff.RiskInPlace},
		"a removed target group": {group(topology.Given("arn")), group(), diff.RiskDestructive},
	} {
		if got := planner.Between(diff.Policy{}, difftest.NewTopology(t, c.want), difftest.NewTopology(t, c.have), nil).Risk(); got != c.risk {
			t.Errorf("%s: the risk is %s, want %s", name, got, c.risk)
		}
	}
}

func TestLifecycleOverridesForMissingRole(t *testing.T) {
	role := topology.IAMRole{Name: "nodes", InlinePolicies: []topology.InlinePolicy{{Name: "nodes", Document: "{}"}}, Ownership: topology.Owned}
	profile := topology.InstanceProfile{Name: "nodes", Role: role.Ref(), Ownership: topology.Owned}
	plan := func(task string, l topology.Lifecycle) diff.Plan {
		return planner.Between(diff.Policy{Lifecycles: topology.LifecycleOverrides{{Task: task, Lifecycle: l}}}, difftest.NewTopology(t, role, profile), difftest.NewTopology(t), nil)
	}
	if p := plan("IAMRole", topology.ExistsAndWarnIfChanges); len(p.Warnings) != 1 || len(p.Changes) != 1 || p.Change(profile.Ref()).Effect != diff.Forbid {
		t.Errorf("got warnings %q and changes %+v, want one warning and the profile forbidden", p.Warnings, p.Changes)
	}
	if p := plan("IAMRole", topology.ExistsAndValidates); p.Change(role.Ref()).Effect != diff.Forbid {
		t.Errorf("changes = %+v, want the role forbidden", p.Changes)
	}
	if c := plan("IAMRolePolicy", topology.Ignore).Change(role.Ref()); c.Effect != diff.Create || c.Want.(topology.IAMRole).InlinePolicies != nil {
		t.Errorf("want the role without policies; got %+v", c)
	}
}
