package e2e

import (
	"context"
	"fmt"
	"net"

	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
)

// startLoopbackProxy starts a SOCKS5 proxy that reaches only this host, and returns its URL.
func startLoopbackProxy() (url string, stop func(), err error) {
	refuse := func(_ context.Context, _, address string) (net.Conn, error) {
		return nil, fmt.Errorf("connect to %s: %w", address, simnet.ErrNotSimulated)
	}

	listening, stop, err := socks.Listen("127.0.0.1:0", simnet.AllowLoopback(refuse))
	if err != nil {
		return "", nil, err
	}
	return "socks5://" + listening, stop, nil
}
