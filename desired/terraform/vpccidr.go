package terraform

import "github.com/quorate/quorate/internal/topology"

func convertVPCCIDR(b *block) topology.Resource {
	cidr := parsePrefix(b.stringAttr("cidr_block"))
	return topology.VPCCIDR{VPC: b.vpcAttr(), CIDR: cidr, Ownership: topology.Owned}
}
