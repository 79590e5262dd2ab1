package topology

import "net/netip"

// VPCCIDR is an additional IPv4 CIDR block of a VPC. It is a separate kind rather than a field of [VPC] because of ordering:
// the subnets in the block are created after it, and deleted before it.
type VPCCIDR struct {
	VPC  Ref          `json:"vpc"`
	CIDR netip.Prefix `json:"cidr"`
	// Ownership is that of the VPC, because AWS cannot tag a CIDR block.
	Ownership Ownership `json:"ownership"`
}

func (c VPCCIDR) Ref() Ref { return Ref{Kind: KindVPCCIDR, Name: c.CIDR.String()} }
