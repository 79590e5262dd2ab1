package discovery

import (
	"cmp"
	"context"
	"fmt"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeSecurityGroupRules filters by group rather than by tag, because kops leaves some rules untagged and users add their
// own.
func observeSecurityGroupRules(ctx context.Context, o *discovery) error {
	groups := awsapi.MapToStrings(o.securityGroups, func(g ec2types.SecurityGroup) *string { return g.GroupId })

	rules, err := awsapi.CollectBatches(groups, awsapi.MaxFilterValues, func(batch []string) ([]ec2types.SecurityGroupRule, error) {
		pages := ec2.NewDescribeSecurityGroupRulesPaginator(o.clients.EC2, &ec2.DescribeSecurityGroupRulesInput{
			Filters:    []ec2types.Filter{awsapi.Filter("group-id", batch...)},
			MaxResults: page1000,
		})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSecurityGroupRulesOutput) []ec2types.SecurityGroupRule {
			return p.SecurityGroupRules
		})
	})
	if err != nil {
		return fmt.Errorf("list the rules of the cluster's security groups: %w", err)
	}

	o.rules = rules
	return nil
}

// serviceRule matches the descriptions by which the AWS cloud controller and the AWS Load Balancer Controller find their own rules.
var serviceRule = regexp.MustCompile(`kubernetes\.io/rule/nlb/|elbv2\.k8s\.aws/targetGroupBinding`)

// convertSecurityGroupRules adds the rules of the observed security groups to the observed resources. A rule counts as owned if
// the cluster owns its group or the rule has the cluster's tags.
func convertSecurityGroupRules(o *discovery) {
	for _, found := range o.rules {
		id := aws.ToString(found.SecurityGroupRuleId)
		group := o.refByID(found.GroupId)
		if group.Kind == topology.KindGiven {
			continue // Quorate does not manage its group
		}

		rule := topology.SecurityGroupRule{
			Group:      group,
			Direction:  topology.Ingress,
			Protocol:   protocolName(aws.ToString(found.IpProtocol)),
			Peer:       o.refByID(valueOrZero(found.ReferencedGroupInfo).GroupId),
			PrefixList: aws.ToString(found.PrefixListId),
			ForService: serviceRule.MatchString(aws.ToString(found.Description)),
			Tags:       ec2Tags(found.Tags),
		}
		if aws.ToBool(found.IsEgress) {
			rule.Direction = topology.Egress
		}
		rule.CIDR = o.parseCIDR(id, firstNonEmpty(found.CidrIpv4, found.CidrIpv6))
		rule.FromPort, rule.ToPort = portRange(rule.Protocol, found)

		// A rule in one of the cluster's own groups is owned even if a user has added it.
		rule.Ownership = topology.Shared
		if topology.OwnershipOf(o.resources[group]) == topology.Owned || o.hasOwnershipTags(rule.Tags) {
			rule.Ownership = topology.Owned
		}

		o.addResource(id, rule)
	}
}

// protocolName returns AWS's name for an IP protocol number, or the input if it has none.
func protocolName(number string) string {
	names := map[string]string{"1": "icmp", "6": "tcp", "17": "udp", "58": "icmpv6"}
	return cmp.Or(names[number], number)
}

// portRange returns a rule's ports. It returns -1, -1 for a protocol without ports, regardless of the values that the rule was
// created with.
func portRange(protocol string, rule ec2types.SecurityGroupRule) (from, to int) {
	switch protocol {
	case "tcp", "udp", "icmp", "icmpv6":
		if rule.FromPort != nil && rule.ToPort != nil {
			return int(*rule.FromPort), int(*rule.ToPort)
		}
	}
	return -1, -1
}
