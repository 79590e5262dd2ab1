package desired

import (
	"encoding/binary"
	"net/netip"
)

// parseCIDR returns an invalid prefix if text is not a CIDR. kops reports such values.
func parseCIDR(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p
}

func containsPrefix(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}

// minVPCPrefixLength is the prefix length of the largest IPv4 CIDR that AWS allows for a VPC.
const minVPCPrefixLength = 16

// widenToContain widens network until it contains subnet, or has the largest size that AWS allows for a VPC.
func widenToContain(network, subnet netip.Prefix) netip.Prefix {
	for network.Bits() > minVPCPrefixLength && !containsPrefix(network, subnet) {
		network = netip.PrefixFrom(network.Addr(), network.Bits()-1).Masked()
	}
	return network
}

// splitCIDR splits an IPv4 CIDR into 64 equal parts. It returns nil if the CIDR is invalid, IPv6 or too small.
func splitCIDR(cidr string) []netip.Prefix {
	const extraBits = 6

	whole := parseCIDR(cidr)
	partBits := whole.Bits() + extraBits
	if !whole.IsValid() || !whole.Addr().Is4() || partBits > 32 {
		return nil
	}

	start := binary.BigEndian.Uint32(whole.Masked().Addr().AsSlice())
	partSize := uint32(1) << (32 - partBits)

	var parts []netip.Prefix
	for i := range uint32(1 << extraBits) {
		var address [4]byte
		binary.BigEndian.PutUint32(address[:], start+i*partSize)
		parts = append(parts, netip.PrefixFrom(netip.AddrFrom4(address), partBits))
	}
	return parts
}
