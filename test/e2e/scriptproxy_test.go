package e2e

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
)

// startProxyTo starts a SOCKS5 proxy that reaches only these addresses, and returns its URL. Any other host is unreachable.
func startProxyTo(addresses ...string) (url string, stop func(), err error) {
	listening, stop, err := socks.Listen("127.0.0.1:0", func(ctx context.Context, network, address string) (net.Conn, error) {
		if !slices.Contains(addresses, address) {
			return nil, fmt.Errorf("connect to %s: %w", address, simnet.ErrNotSimulated)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	})
	if err != nil {
		return "", nil, err
	}
	return "socks5://" + listening, stop, nil
}
