package topology

import "net/netip"

// VPCCIDR is an additional IPv4 CIDR block of a VPC. It is a separate kind rather than a field of [VPC] because of ordering:
// the subnets in the block are created after it, and deleted before it.
type VPCCIDR struct {
	VPC  Ref          `json:"vpc"`
	CIDR netip.Prefix `json:"cidr"`
	// Tags are stored on the VPC, because AWS cannot tag a CIDR block; see [VPCCIDRTag].
	Tags      Tags      `json:"tags,omitempty"`
	Ownership Ownership `json:"ownership"`
}

func (c VPCCIDR) Ref() Ref { return Ref{KindVPCCIDR, c.CIDR.String()} }

// VPCCIDRTag returns the key of the VPC tag which records that a CIDR block was added for the cluster. A block without this tag
// may have been added by another tool, such as a network plugin, and must not be removed.
func VPCCIDRTag(cidr netip.Prefix) string { return "quorate.dev/network-cidr/" + cidr.String() }
