// Package simnet maps the private addresses of the simulated region to loopback addresses.
//
// Simulated instances and load balancers have VPC addresses, which are not reachable on the local computer. They listen on
// loopback instead: 172.20.1.5 is at 127.20.1.5. Code that dials a simulated address is given this package's dialer, so the
// product needs no knowledge of the mapping. Start with [Network].
package simnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
)

// privilegedPortOffset is added to ports below 1024, which an unprivileged user cannot bind.
const privilegedPortOffset = 10000

// Network maps simulated addresses to loopback addresses.
//
// The zero value keeps the second octet, so that the VPCs 172.20.0.0/16 and 172.21.0.0/16 do not overlap. A non-zero Octet
// replaces it, so that concurrent test processes do not collide. Such a network holds only one /16.
type Network struct {
	Octet byte
	// Real disables the mapping. It is set if this process can reach the addresses of instances directly.
	Real bool
}

// Addr returns the loopback address and port for a simulated one. Anything other than a private IPv4 address (10/8, 172.16/12,
// 192.168/16) is outside the simulation, and is returned unchanged.
func (n Network) Addr(simulated netip.AddrPort) netip.AddrPort {
	ip := simulated.Addr().Unmap()
	if n.Real || !ip.Is4() || !ip.IsPrivate() {
		return simulated
	}
	octets := ip.As4()
	octets[0] = 127
	if n.Octet != 0 {
		octets[1] = n.Octet
	}
	return netip.AddrPortFrom(netip.AddrFrom4(octets), mapPort(simulated.Port()))
}

// mapPort maps a privileged port to an unprivileged one. Port 0, which means any free port, is unchanged.
func mapPort(p uint16) uint16 {
	if p > 0 && p < 1024 {
		return p + privilegedPortOffset
	}
	return p
}

// DialContext connects to a simulated address, such as "172.20.1.5:443". Host names and addresses outside the simulation are
// dialed unchanged. It has the signature of net.Dialer.DialContext, so that clients such as http.Transport can use it.
func (n Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, network, n.translate(address))
}

func (n Network) translate(address string) string {
	simulated, err := netip.ParseAddrPort(address)
	if err != nil {
		return address // a host name
	}
	return n.Addr(simulated).String()
}

// Listen listens for TCP connections to the simulated address.
func (n Network) Listen(ctx context.Context, simulated netip.AddrPort) (net.Listener, error) {
	var c net.ListenConfig
	l, err := c.Listen(ctx, "tcp", n.Addr(simulated).String())
	if err != nil {
		return nil, fmt.Errorf("listen for %s: %w", simulated, err)
	}
	return l, nil
}
