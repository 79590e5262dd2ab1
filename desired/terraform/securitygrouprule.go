package terraform

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// convertSecurityGroupRule converts a rule. It represents "all ports" as -1, as AWS reports it.
func convertSecurityGroupRule(b *block) topology.Resource {
	cidr := cmp.Or(b.singleItemAttr("cidr_blocks"), b.singleItemAttr("ipv6_cidr_blocks"))
	rule := topology.SecurityGroupRule{
		Group:      b.refAttr("security_group_id", b.sharedSecurityGroup),
		Direction:  topology.Ingress,
		Protocol:   b.stringAttr("protocol"),
		FromPort:   b.intAttr("from_port"),
		ToPort:     b.intAttr("to_port"),
		CIDR:       parsePrefix(cidr),
		PrefixList: b.singleItemAttr("prefix_list_ids"),
		Peer:       b.refAttr("source_security_group_id", b.sharedSecurityGroup),
		Ownership:  topology.Owned,
	}
	if b.stringAttr("type") == "egress" {
		rule.Direction = topology.Egress
	}

	const lastPort = 65535
	protocolHasPorts := rule.Protocol == "tcp" || rule.Protocol == "udp"
	coversAllPorts := rule.FromPort == 0 && rule.ToPort == lastPort
	if rule.Protocol == "-1" || (!protocolHasPorts && coversAllPorts) {
		rule.FromPort = -1
		rule.ToPort = -1
	}

	if strings.HasPrefix(b.label, "from-") {
		rule.Tags = ruleTags(b, rule, cidr)
	}
	return rule
}

// singleItemAttr returns the only item of a list attribute, or "" if the list is empty. More than one item is a problem.
func (b *block) singleItemAttr(name string) string {
	list := b.stringsAttr(name)
	if len(list) > 1 {
		b.reportUnsupportedValue(name)
	}
	return strings.Join(list, "")
}

// ruleTags returns the tags of a rule, which kops's Terraform output leaves out. kops tags each rule whose task is named from-…
// with its group's tags and the task's name. The Terraform label has lost that name's punctuation, so this function builds the
// candidate names and compares their labels.
func ruleTags(b *block, rule topology.SecurityGroupRule, cidr string) topology.Tags {
	peers := map[string]topology.Tags{cmp.Or(cidr, "0.0.0.0/0"): nil}
	if !rule.Peer.IsZero() {
		peers = b.groupTasks("source_security_group_id")
	}

	protocol := strings.Replace(rule.Protocol, "-1", "all", 1)
	portRanges := []string{fmt.Sprintf("%dto%d", rule.FromPort, rule.ToPort), "0to0"}

	for group, groupTags := range b.groupTasks("security_group_id") {
		for peer := range peers {
			from := peer
			to := group
			if rule.Direction == topology.Egress {
				from, to = to, from
			}

			for _, ports := range portRanges {
				name := fmt.Sprintf("from-%s-%s-%s-%s-%s", from, b.stringAttr("type"), protocol, ports, to)
				if labelOf(name) == b.label {
					return groupTags.With(topology.Tags{topology.TagName: name})
				}
			}
		}
	}

	b.problems = append(b.problems, "the tags of "+b.address())
	return nil
}

// groupTasks returns the tags of the kops tasks for the security group that an attribute names, by task name.
func (b *block) groupTasks(attribute string) map[string]topology.Tags {
	if group := b.referencedBlock(b.expression(attribute)); group != nil {
		return map[string]topology.Tags{group.resourceName(): group.tags()}
	}
	return b.overrideTasks(b.stringAttr(attribute))
}
