// Package simnet maps the addresses of the simulated region to loopback addresses.
//
// Simulated instances and load balancers have VPC addresses, which are not reachable on the local computer. They listen on
// loopback instead: 172.20.1.5 is at 127.20.1.5. Code that dials a simulated address is given this package's dialer, so the
// product needs no knowledge of the mapping. That dialer never leaves this host. Start with [Network].
package simnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// privilegedPortOffset is added to ports below 1024, which an unprivileged user cannot bind.
const privilegedPortOffset = 10000

// ErrNotSimulated is the cause of a refused connection to an address or a name outside the simulation.
var ErrNotSimulated = errors.New("it is not part of the simulated region")

// Network maps simulated addresses to loopback addresses.
//
// The zero value keeps the second octet, so that the VPCs 172.20.0.0/16 and 172.21.0.0/16 do not overlap. A non-zero Octet
// replaces it, so that concurrent test processes do not collide. Such a network holds only one /16.
type Network struct {
	Octet byte
	// Real disables the mapping. Set it only in a network namespace that has the instances and no route to any other host.
	Real bool
}

// Addr returns the loopback address and port for a simulated one, or the zero value if no instance can have that address.
//
// AWS allows a VPC to have a public range. Those addresses are mapped too, or the simulator would call their real owners.
func (n Network) Addr(simulated netip.AddrPort) netip.AddrPort {
	ip := simulated.Addr().Unmap()
	if !ip.Is4() || !ip.IsGlobalUnicast() {
		return netip.AddrPort{}
	}
	if n.Real {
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

// DialContext connects to a simulated address, such as "172.20.1.5:443". It resolves no name, and returns [ErrNotSimulated] for
// whatever [Network.Addr] does not map. It has the signature of net.Dialer.DialContext, so that http.Transport can use it.
func (n Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	simulated, _ := netip.ParseAddrPort(address) // a host name gives the zero value, which is not mapped
	local := n.Addr(simulated)
	if !local.IsValid() {
		return nil, fmt.Errorf("connect to %s: %w", address, ErrNotSimulated)
	}

	var d net.Dialer
	return d.DialContext(ctx, network, local.String())
}

// Listen listens for TCP connections to the simulated address.
func (n Network) Listen(ctx context.Context, simulated netip.AddrPort) (net.Listener, error) {
	local := n.Addr(simulated)
	if !local.IsValid() {
		return nil, fmt.Errorf("listen for %s: %w", simulated, ErrNotSimulated)
	}

	var c net.ListenConfig
	l, err := c.Listen(ctx, "tcp", local.String())
	if err != nil {
		return nil, fmt.Errorf("listen for %s: %w", simulated, err)
	}
	return l, nil
}

// AllowLoopback returns a dialer that connects to this host's own addresses itself, and leaves all others to dial. A local trial may
// have its own Kubernetes API there, and no VPC can have such an address.
func AllowLoopback(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if port, isLocalhost := strings.CutPrefix(address, "localhost:"); isLocalhost {
			address = "127.0.0.1:" + port // no resolver is asked
		}
		if to, err := netip.ParseAddrPort(address); err == nil && to.Addr().IsLoopback() {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		return dial(ctx, network, address)
	}
}
