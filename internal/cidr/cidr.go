// Package cidr compares ranges of IP addresses.
package cidr

import "net/netip"

// Parse returns the masked prefix, or the zero prefix if text is not a CIDR.
func Parse(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text) // the zero prefix contains no address
	return p.Masked()
}

// Contains reports whether every address of narrow is in wide.
func Contains(wide, narrow netip.Prefix) bool {
	return wide.Contains(narrow.Addr()) && wide.Bits() <= narrow.Bits()
}
