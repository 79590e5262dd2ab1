package resource

import (
	"net/netip"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func TestSecurityGroupIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aSecurityGroup("masters")
		w.create(t, aDHCPOptions(), aVPC(), want)
		w.create(t, want)
		wantSecurityGroup(t, w, want)

		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantSecurityGroup(t, w, want)

		w.remove(t, want)
		if left := w.securityGroups(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestLostResponseCreatesNoDuplicateSecurityGroup(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aDHCPOptions(), aVPC())
		w.createWithLostResponse(t, "CreateSecurityGroup", aSecurityGroup("masters"))
		wantSecurityGroup(t, w, aSecurityGroup("masters"))
	})
}

func TestForeignSecurityGroupIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aDHCPOptions(), aVPC())
		_, err := w.env.clients.EC2.CreateSecurityGroup(t.Context(), &ec2.CreateSecurityGroupInput{
			GroupName: aws.String(aSecurityGroup("masters").Name), Description: aws.String("not ours"), VpcId: aws.String(w.ids[aVPC().Ref()]),
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := w.tryCreate(t, aSecurityGroup("masters")); err == nil || w.ids[aSecurityGroup("masters").Ref()] != "" {
			t.Errorf("create adopted a foreign security group (error %v), want an error and no recorded ID", err)
		}
	})
}

func TestSecurityGroupRulesAreCreatedAndDeleted(t *testing.T) {
	controlPlane, nodes := aSecurityGroup("masters").Ref(), aSecurityGroup("nodes").Ref()
	anywhere, anywhere6 := netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")
	all := func(r topology.SecurityGroupRule) topology.SecurityGroupRule {
		r.Protocol, r.FromPort, r.ToPort = "-1", -1, -1
		return r
	}
	for name, rule := range map[string]topology.SecurityGroupRule{
		"a port from a range":      {Group: controlPlane, Direction: topology.Ingress, Protocol: "tcp", FromPort: 443, ToPort: 443, CIDR: anywhere},
		"a port from IPv6":         {Group: controlPlane, Direction: topology.Ingress, Protocol: "tcp", FromPort: 443, ToPort: 443, CIDR: anywhere6},
		"ports from a group":       {Group: controlPlane, Direction: topology.Ingress, Protocol: "udp", FromPort: 1, ToPort: 65535, Peer: nodes},
		"all from itself":          all(topology.SecurityGroupRule{Group: controlPlane, Direction: topology.Ingress, Peer: controlPlane}),
		"all to IPv6":              all(topology.SecurityGroupRule{Group: controlPlane, Direction: topology.Egress, CIDR: anywhere6}),
		"path discovery":           {Group: controlPlane, Direction: topology.Ingress, Protocol: "icmp", FromPort: 3, ToPort: 4, CIDR: anywhere},
		"all ICMPv6":               {Group: controlPlane, Direction: topology.Ingress, Protocol: "icmpv6", FromPort: -1, ToPort: -1, CIDR: anywhere6},
		"IP in IP, without ports":  {Group: controlPlane, Direction: topology.Ingress, Protocol: "4", FromPort: -1, ToPort: -1, Peer: nodes},
		"a port from prefix lists": {Group: controlPlane, Direction: topology.Ingress, Protocol: "tcp", FromPort: 22, ToPort: 22, PrefixList: "pl-12345678"},
	} {
		t.Run(name, func(t *testing.T) {
			forEachBackend(t, func(t *testing.T, w *world) {
				rule.Tags, rule.Ownership = baseTags("from-somewhere"), topology.Owned
				w.create(t, aDHCPOptions(), aVPC(), aSecurityGroup("masters"), aSecurityGroup("nodes"))
				w.create(t, rule)
				w.create(t, rule)
				wantRule(t, w, rule)
				w.remove(t, rule)
				if n := w.countRules(t, rule); n != 0 {
					t.Errorf("got %d matching rules after deletion, want 0", n)
				}
			})
		})
	}
}

// AWS adds this rule to every new security group, so create has to adopt it.
func TestDefaultEgressRuleIsAdoptedAndTagged(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		controlPlane := aSecurityGroup("masters")
		rule := topology.SecurityGroupRule{
			Group: controlPlane.Ref(), Direction: topology.Egress, Protocol: "-1", FromPort: -1, ToPort: -1, CIDR: netip.MustParsePrefix("0.0.0.0/0"),
			Tags: baseTags("from-masters.ha.example.com-egress-all-0to0-0.0.0.0/0"), Ownership: topology.Owned,
		}
		w.create(t, aDHCPOptions(), aVPC(), controlPlane, rule)
		wantRule(t, w, rule)
	})
}

func (w *world) securityGroups(t *testing.T) []ec2types.SecurityGroup {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeSecurityGroups(t.Context(), &ec2.DescribeSecurityGroupsInput{Filters: ownedFilters(testCluster)})
	if err != nil {
		t.Fatal(err)
	}
	return out.SecurityGroups
}

func wantSecurityGroup(t *testing.T, w *world, want topology.SecurityGroup) {
	t.Helper()
	found := w.securityGroups(t)
	if len(found) != 1 {
		t.Fatalf("got %d security groups, want 1", len(found))
	}
	got := want
	got.Name, got.Description, got.Tags = aws.ToString(found[0].GroupName), aws.ToString(found[0].Description), tagsOf(found[0].Tags)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("security group (-want +got):\n%s", diff)
	}
}

func (w *world) rules(t *testing.T, group topology.Ref) map[string]ec2types.SecurityGroupRule {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeSecurityGroupRules(t.Context(), &ec2.DescribeSecurityGroupRulesInput{
		Filters: []ec2types.Filter{awsapi.Filter("group-id", w.ids[group])},
	})
	if err != nil {
		t.Fatal(err)
	}
	rules := map[string]ec2types.SecurityGroupRule{}
	for _, r := range out.SecurityGroupRules {
		rules[aws.ToString(r.SecurityGroupRuleId)] = r
	}
	return rules
}

// countRules returns how many rules of the security group match rule.
func (w *world) countRules(t *testing.T, rule topology.SecurityGroupRule) int {
	t.Helper()
	permission := permissionOf(task[topology.SecurityGroupRule]{want: rule, ids: w.ids})
	n := 0
	for _, r := range w.rules(t, rule.Group) {
		if aws.ToBool(r.IsEgress) == (rule.Direction == topology.Egress) && matchesPermission(r, permission) {
			n++
		}
	}
	return n
}

func wantRule(t *testing.T, w *world, want topology.SecurityGroupRule) {
	t.Helper()
	if n := w.countRules(t, want); n != 1 {
		t.Errorf("%s exists %d times, want once", want.Ref(), n)
	}
	if diff := cmp.Diff(want.Tags, tagsOf(w.rules(t, want.Group)[w.ids[want.Ref()]].Tags)); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
}
