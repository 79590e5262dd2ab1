package terraform

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/quorate/quorate/topology"
)

// convertSecurityGroupRule uses -1 for all ports, as AWS reports them.
func convertSecurityGroupRule(b *block) topology.Resource {
	cidr := cmp.Or(b.only("cidr_blocks"), b.only("ipv6_cidr_blocks"))
	r := topology.SecurityGroupRule{
		Group: b.ref("security_group_id", b.sharedSecurityGroup), Direction: topology.Ingress,
		Protocol: b.text("protocol"), FromPort: b.number("from_port"), ToPort: b.number("to_port"),
		CIDR: parsePrefix(cidr), PrefixList: b.only("prefix_list_ids"), Peer: b.ref("source_security_group_id", b.sharedSecurityGroup),
		Ownership: topology.Owned,
	}
	if b.text("type") == "egress" {
		r.Direction = topology.Egress
	}
	const lastPort = 65535
	if r.Protocol == "-1" || r.Protocol != "tcp" && r.Protocol != "udp" && r.FromPort == 0 && r.ToPort == lastPort {
		r.FromPort = -1
		r.ToPort = -1
	}
	if strings.HasPrefix(b.label, "from-") {
		r.Tags = ruleTags(b, r, cidr)
	}
	return r
}

// only is the item of a list that has at most one.
func (b *block) only(name string) string {
	list := b.texts(name)
	if len(list) > 1 {
		b.reportValue(name)
	}
	return strings.Join(list, "")
}

// ruleTags are missing from kops's Terraform output. kops gives each rule whose task is called from-… the tags of its group,
// and the task's name. The label has that name without its punctuation, so it is built again and compared with the label.
func ruleTags(b *block, r topology.SecurityGroupRule, cidr string) topology.Tags {
	peers := map[string]topology.Tags{cmp.Or(cidr, "0.0.0.0/0"): nil}
	if !r.Peer.IsZero() {
		peers = b.groupTasks("source_security_group_id")
	}
	protocol := strings.Replace(r.Protocol, "-1", "all", 1)
	for group, groupTags := range b.groupTasks("security_group_id") {
		for peer := range peers {
			from := peer
			to := group
			if r.Direction == topology.Egress {
				from, to = to, from
			}
			for _, ports := range []string{fmt.Sprintf("%dto%d", r.FromPort, r.ToPort), "0to0"} {
				if name := fmt.Sprintf("from-%s-%s-%s-%s-%s", from, b.text("type"), protocol, ports, to); labelOf(name) == b.label {
					tags := topology.Tags{}
					maps.Copy(tags, groupTags)
					tags[topology.TagName] = name
					return tags
				}
			}
		}
	}
	b.problems = append(b.problems, "the tags of "+b.address())
	return nil
}

// groupTasks are the tags of kops's tasks for the security group in an attribute, by task name.
func (b *block) groupTasks(attribute string) map[string]topology.Tags {
	if group := b.target(b.expression(attribute)); group != nil {
		return map[string]topology.Tags{group.name(): group.tags()}
	}
	return b.overrideTasks(b.text(attribute))
}
