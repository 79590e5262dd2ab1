package prune_test

import (
	"net/netip"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestWhichRulesAreRevokedWithoutWaiting(t *testing.T) {
	rule := func(group string, port int, cidr string) topology.SecurityGroupRule {
		return topology.SecurityGroupRule{
			Group: topology.SecurityGroup{Name: group}.Ref(), Direction: topology.Ingress, Protocol: "tcp", FromPort: port, ToPort: port, CIDR: netip.MustParsePrefix(cidr),
		}
	}
	peer := topology.SecurityGroupRule{Group: topology.SecurityGroup{Name: "nodes"}.Ref(), Direction: topology.Ingress, Protocol: "-1", Peer: topology.SecurityGroup{Name: "masters"}.Ref()}
	type rules = []topology.SecurityGroupRule
	for name, c := range map[string]struct {
		deleted         topology.SecurityGroupRule
		wanted          rules
		foreign         bool
		revokes, warned bool
	}{
		"SSH from the internet":         {deleted: rule("nodes", 22, "0.0.0.0/0"), revokes: true},
		"SSH from the VPC":              {deleted: rule("nodes", 22, "172.20.0.0/16"), revokes: true},
		"the API from the internet":     {deleted: rule("api-elb", 443, "0.0.0.0/0"), revokes: true, warned: true},
		"the API from an office":        {deleted: rule("api-elb", 443, "198.51.100.0/24"), revokes: true, warned: true},
		"a range that is widened":       {deleted: rule("api-elb", 443, "198.51.100.0/24"), wanted: rules{rule("api-elb", 443, "198.51.0.0/16")}, revokes: true},
		"a range that nodes use":        {deleted: rule("masters", 443, "172.20.0.0/16"), warned: true},
		"the same, if another has them": {deleted: rule("masters", 443, "172.16.0.0/12"), wanted: rules{rule("masters", 443, "172.20.0.0/16")}, revokes: true, warned: true},
		"access that moves":             {deleted: rule("masters", 443, "0.0.0.0/0"), wanted: rules{rule("api-elb", 443, "0.0.0.0/0")}},
		"access that moves to port 443": {deleted: rule("api-elb", 8443, "0.0.0.0/0"), wanted: rules{rule("api-elb", 443, "0.0.0.0/0")}},
		"port 8443 of a removed range":  {deleted: rule("api-elb", 8443, "0.0.0.0/0"), wanted: rules{rule("api-elb", 443, "198.51.100.0/24")}, revokes: true, warned: true},
		"a foreign rule does not move":  {deleted: rule("nodes", 22, "0.0.0.0/0"), wanted: rules{rule("bastion", 22, "0.0.0.0/0")}, foreign: true, revokes: true},
		"a rule between groups":         {deleted: peer},
	} {
		resources := []topology.Resource{}
		for _, name := range []string{"nodes", "masters", "api-elb", "bastion"} {
			resources = append(resources, topology.SecurityGroup{Name: name})
		}
		for _, r := range c.wanted {
			resources = append(resources, r)
		}
		want, err := topology.New(resources...)
		if err != nil {
			t.Fatal(err)
		}
		plan := diff.Plan{Changes: []diff.Change{{Effect: diff.Delete, Have: c.deleted}}}
		if c.foreign {
			plan.Changes[0].Reason = condition.Of(condition.UnmanagedRemovalRequested)
		}
		prune.MarkRevocations(&plan, want, []topology.Instance{{PrivateIP: netip.MustParseAddr("172.20.1.1")}})
		if plan.Changes[0].Revokes != c.revokes || len(plan.Warnings) > 0 != c.warned {
			t.Errorf("%s: unexpected Revokes = %t or warnings = %q", name, plan.Changes[0].Revokes, plan.Warnings)
		}
	}
}

func TestAnOldTemplateCannotJoinAfterTheCAIsPromoted(t *testing.T) {
	group := func(role topology.Role, id string) topology.AutoScalingGroup {
		config := "CAs:\n  kubernetes-ca: x\nKeypairIDs:\n  etcd: \"9\"\n  kubernetes-ca: \"" + id + "\"\nKubernetesVersion: 1.34.1\n"
		return topology.AutoScalingGroup{Role: role, BootFiles: []topology.BootFile{{Path: "igconfig/node/nodes/nodeupconfig.yaml", Content: config}}}
	}
	for name, c := range map[string]struct {
		have, want topology.AutoScalingGroup
		cannotJoin bool
	}{
		"another primary key pair": {group(topology.Worker, "1"), group(topology.Worker, "2"), true},
		"the same one":             {group(topology.Worker, "1"), group(topology.Worker, "1"), false},
		"an unknown one":           {topology.AutoScalingGroup{}, group(topology.Worker, "2"), false},
		"the control plane":        {group(topology.ControlPlane, "1"), group(topology.ControlPlane, "2"), false},
	} {
		if got := (diff.Change{Have: c.have, Want: c.want, Fields: []diff.FieldChange{{Path: "template"}}}).OldTemplateCannotJoin(); got != c.cannotJoin {
			t.Errorf("%s: OldTemplateCannotJoin = %t, want the opposite", name, got)
		}
	}
}
