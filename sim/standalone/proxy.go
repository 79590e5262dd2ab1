package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/simnet"
)

// dial connects to an instance or a load balancer of the region, or to this host. It also resolves the names that dns-controller would have set.
func (r *Running) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	if slices.Contains(r.Region.LookupHost(host), netip.MustParseAddr(topology.PlaceholderIPv4)) {
		found := r.Nodes.LookupHost(host)
		if len(found) == 0 {
			return nil, fmt.Errorf("%s has no address yet", host)
		}
		address = net.JoinHostPort(found[0].String(), port)
	}
	return simnet.AllowLoopback(r.Region.DialContext)(ctx, network, address)
}

// reportRefusals returns a dialer that tells out, once, of each destination outside the simulation. A SOCKS5 reply has no text,
// so the client would take the refusal for a host that is down.
func reportRefusals(dial simnet.DialFunc, out io.Writer) simnet.DialFunc {
	if out == nil {
		return dial
	}

	var mu sync.Mutex
	reported := map[string]bool{}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if !errors.Is(err, simnet.ErrNotSimulated) {
			return conn, err
		}

		mu.Lock()
		defer mu.Unlock()
		if !reported[address] {
			reported[address] = true
			fmt.Fprintf(out, "the proxy refuses %q: %v\n", address, simnet.ErrNotSimulated)
		}
		return nil, err
	}
}
