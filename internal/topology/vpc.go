package topology

import "net/netip"

// VPC is a virtual private cloud, with its DHCP options association.
type VPC struct {
	// Name is the cluster name, or the ID of a shared VPC: an existing one that the cluster does not own.
	Name string       `json:"name"`
	CIDR netip.Prefix `json:"cidr"`
	// AmazonIPv6 asks for an Amazon-provided IPv6 block; kops always does for its own VPCs.
	AmazonIPv6   bool `json:"amazonIPv6"`
	DNSSupport   bool `json:"dnsSupport"`
	DNSHostnames bool `json:"dnsHostnames"`
	// DHCPOptions are associated with the VPC; zero for a shared VPC.
	DHCPOptions Ref       `json:"dhcpOptions,omitzero"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

func (v VPC) Ref() Ref { return Ref{Kind: KindVPC, Name: v.Name} }
