package resource

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// securityGroupRules returns the handler for security group rules. Only their tags can be updated.
func (e env) securityGroupRules() kindHandler {
	r := securityGroupRules{e}
	return newKindHandler(handler[topology.SecurityGroupRule]{
		create:     r.create,
		adopt:      r.adopt,
		updateTags: e.tagEC2,
		remove:     r.remove,
		notReady:   NotVisibleYet("the new security group"),
		inUse:      BusyWith("the rule"),
	})
}

type securityGroupRules struct{ env }

func (r securityGroupRules) create(ctx context.Context, t task[topology.SecurityGroupRule]) (string, error) {
	group := t.idOf(t.want.Group)
	permissions := []ec2types.IpPermission{permissionOf(t)}
	tags := awsapi.TagSpecifications(ec2types.ResourceTypeSecurityGroupRule, t.want.Tags)

	var created []ec2types.SecurityGroupRule
	if t.want.Direction == topology.Egress {
		out, err := r.clients.EC2.AuthorizeSecurityGroupEgress(ctx, &ec2.AuthorizeSecurityGroupEgressInput{
			GroupId:           group,
			IpPermissions:     permissions,
			TagSpecifications: tags,
		})
		if err != nil {
			return "", err
		}
		created = out.SecurityGroupRules
	} else {
		out, err := r.clients.EC2.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{
			GroupId:           group,
			IpPermissions:     permissions,
			TagSpecifications: tags,
		})
		if err != nil {
			return "", err
		}
		created = out.SecurityGroupRules
	}

	if len(created) != 1 {
		return "", fmt.Errorf("AWS created %d rules instead of one", len(created))
	}
	return aws.ToString(created[0].SecurityGroupRuleId), nil
}

// adopt is called when AWS rejects a new rule as a duplicate. It finds the existing rule, tags it, and returns its ID. A group
// cannot contain the same rule twice, and AWS adds untagged default egress rules to every new group.
func (r securityGroupRules) adopt(ctx context.Context, t task[topology.SecurityGroupRule], _ error) (string, error) {
	group := aws.ToString(t.idOf(t.want.Group))
	pages := ec2.NewDescribeSecurityGroupRulesPaginator(r.clients.EC2, &ec2.DescribeSecurityGroupRulesInput{
		Filters: []ec2types.Filter{awsapi.Filter("group-id", group)},
	})
	rules, err := awsapi.CollectPages(ctx, pages, func(page *ec2.DescribeSecurityGroupRulesOutput) []ec2types.SecurityGroupRule {
		return page.SecurityGroupRules
	})
	if err != nil {
		return "", fmt.Errorf("find the existing rule in %s: %w", group, err)
	}

	wantsEgress := t.want.Direction == topology.Egress
	for _, rule := range rules {
		if aws.ToBool(rule.IsEgress) != wantsEgress || !matchesPermission(rule, permissionOf(t)) {
			continue
		}

		// The rule exists, so its ID is returned even if it cannot be tagged.
		id := aws.ToString(rule.SecurityGroupRuleId)
		err := r.tagEC2(ctx, id, tagChange{set: t.want.Tags})
		return id, err
	}
	return "", condition.Wait(NotVisibleYet("the rule"))
}

// permissionOf converts the desired rule to EC2's format.
func permissionOf(t task[topology.SecurityGroupRule]) ec2types.IpPermission {
	want := t.want
	permission := ec2types.IpPermission{IpProtocol: &want.Protocol}
	if want.Protocol != "-1" { // a rule for all protocols has no ports
		permission.FromPort = aws.Int32(int32(want.FromPort))
		permission.ToPort = aws.Int32(int32(want.ToPort))
	}

	switch {
	case want.CIDR.IsValid() && want.CIDR.Addr().Is4():
		permission.IpRanges = []ec2types.IpRange{{CidrIp: aws.String(want.CIDR.String())}}
	case want.CIDR.IsValid():
		permission.Ipv6Ranges = []ec2types.Ipv6Range{{CidrIpv6: aws.String(want.CIDR.String())}}
	case want.PrefixList != "":
		permission.PrefixListIds = []ec2types.PrefixListId{{PrefixListId: &want.PrefixList}}
	default:
		permission.UserIdGroupPairs = []ec2types.UserIdGroupPair{{GroupId: t.idOf(want.Peer)}}
	}
	return permission
}

// matchesPermission reports whether an existing rule has the wanted protocol, ports and peer. Like AWS, it compares ports
// only for protocols that have ports, or ICMP types and codes.
func matchesPermission(rule ec2types.SecurityGroupRule, wanted ec2types.IpPermission) bool {
	protocol := aws.ToString(rule.IpProtocol)
	if protocol != *wanted.IpProtocol {
		return false
	}

	hasPorts := slices.Contains([]string{"tcp", "udp", "icmp", "icmpv6"}, protocol)
	if hasPorts && (aws.ToInt32(rule.FromPort) != *wanted.FromPort || aws.ToInt32(rule.ToPort) != *wanted.ToPort) {
		return false
	}

	switch {
	case len(wanted.IpRanges) > 0:
		return aws.ToString(rule.CidrIpv4) == *wanted.IpRanges[0].CidrIp
	case len(wanted.Ipv6Ranges) > 0:
		return aws.ToString(rule.CidrIpv6) == *wanted.Ipv6Ranges[0].CidrIpv6
	case len(wanted.PrefixListIds) > 0:
		return aws.ToString(rule.PrefixListId) == *wanted.PrefixListIds[0].PrefixListId
	}

	peer := rule.ReferencedGroupInfo
	return peer != nil && aws.ToString(peer.GroupId) == aws.ToString(wanted.UserIdGroupPairs[0].GroupId)
}

func (r securityGroupRules) remove(ctx context.Context, t task[topology.SecurityGroupRule]) error {
	group, err := RequireID(t.ids, t.have.Group)
	if err != nil {
		return err
	}

	if t.have.Direction == topology.Egress {
		_, err = r.clients.EC2.RevokeSecurityGroupEgress(ctx, &ec2.RevokeSecurityGroupEgressInput{
			GroupId:              &group,
			SecurityGroupRuleIds: []string{t.id},
		})
	} else {
		_, err = r.clients.EC2.RevokeSecurityGroupIngress(ctx, &ec2.RevokeSecurityGroupIngressInput{
			GroupId:              &group,
			SecurityGroupRuleIds: []string{t.id},
		})
	}
	return err
}
