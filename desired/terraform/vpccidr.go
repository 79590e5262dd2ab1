package terraform

import "github.com/quorate/quorate/topology"

// convertVPCCIDR adds a tag of ours: AWS has none for ranges, and kops takes each for the cluster's.
func convertVPCCIDR(b *block) topology.Resource {
	cidr := parsePrefix(b.text("cidr_block"))
	return topology.VPCCIDR{VPC: b.vpc(), CIDR: cidr, Tags: topology.Tags{topology.VPCCIDRTag(cidr): string(topology.Owned)}, Ownership: topology.Owned}
}
