package simnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
)

const (
	// Reserve uses second octets in this range. The zero Network keeps the second octet of a VPC, which is usually lower.
	firstReserved, lastReserved = 101, 254
	// reservedPort is the port on which a reservation listens. No instance has the reservation's address, because AWS reserves
	// the last address of every subnet.
	reservedPort = 9
)

// Reserve reserves a network that no other process on this host has reserved, so that concurrent tests do not use the same
// addresses. The reservation lasts until release is called or the process exits.
func Reserve() (n Network, release func(), err error) {
	if runtime.GOOS != "linux" {
		return n, nil, errors.New("the simulated region needs Linux, where every address of 127.0.0.0/8 is this computer's")
	}
	for octet := byte(firstReserved); octet <= lastReserved; octet++ {
		if release, err = reserveOctet(octet); err == nil {
			return Network{Octet: octet}, release, nil
		}
	}
	return Network{}, nil, fmt.Errorf("every simulated network of this computer is taken: %w", err)
}

// ReserveDefault reserves the zero Network, whose loopback addresses are predictable. If that is taken, it reserves another
// network.
func ReserveDefault() (n Network, release func(), err error) {
	if release, err = reserveOctet(0); err == nil {
		return Network{}, release, nil
	}
	return Reserve()
}

func reserveOctet(octet byte) (release func(), err error) {
	at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, octet, 255, 255}), reservedPort+privilegedPortOffset)
	listener, err := net.Listen("tcp", at.String())
	if err != nil {
		return nil, err
	}
	return func() { _ = listener.Close() }, nil
}
