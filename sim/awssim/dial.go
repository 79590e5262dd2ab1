package awssim

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/quorate/quorate/sim/simnet"
)

// DialContext connects to an address in one of the region's VPCs, or to a name that [Region.LookupHost] resolves to one.
// It returns [simnet.ErrNotSimulated] for anything else. Mapped to loopback, a foreign address could be that of an instance, or
// reach a program of this host.
func (r *Region) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	ip, _ := netip.ParseAddr(host) // a name gives the zero address, which is in no VPC
	if found := r.LookupHost(host); len(found) > 0 {
		ip = found[0]
	}
	if !r.hasVPCWith(ip.Unmap()) {
		return nil, fmt.Errorf("connect to %s: %w", address, simnet.ErrNotSimulated)
	}
	return r.cfg.Network.DialContext(ctx, network, net.JoinHostPort(ip.String(), port))
}

func (r *Region) hasVPCWith(ip netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.world.VPCs {
		if r.world.isInVPC(id, ip) {
			return true
		}
	}
	return false
}

// isInVPC reports whether one of the VPC's IPv4 blocks has the address.
func (w *world) isInVPC(id string, ip netip.Addr) bool {
	v, exists := w.VPCs[id]
	return exists && slices.ContainsFunc(v.CIDRs, func(block cidrAssociation) bool { return block.CIDR.Contains(ip) })
}
