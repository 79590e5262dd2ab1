package terraform

import "github.com/quorate/quorate/topology"

// convertVPCCIDR converts an additional CIDR block, and adds Quorate's own ownership tag for it. AWS cannot tag CIDR blocks, and
// kops assumes that the cluster owns all of them.
func convertVPCCIDR(b *block) topology.Resource {
	cidr := parsePrefix(b.stringAttr("cidr_block"))
	return topology.VPCCIDR{VPC: b.vpcAttr(), CIDR: cidr, Tags: topology.Tags{topology.VPCCIDRTag(cidr): string(topology.Owned)}, Ownership: topology.Owned}
}
