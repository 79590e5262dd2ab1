// Package socks provides a SOCKS5 proxy through which other programs reach the simulated instances.
//
// [Listen] starts a server (RFC 1928; CONNECT, without authentication) that opens connections with the given dialer. `ssh -D`
// offers the same for a private cluster, so programs reach simulated instances in the same way as real ones.
package socks

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/things-go/go-socks5"
)

// Dial opens a connection to a host, given by name or address, and a port.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// errUnreachable replaces every error of the dialer, because go-socks5 chooses its reply by an error's text. A terminated instance
// is a closed port on loopback, and the reply "connection refused" would tell the client that the instance is up.
var errUnreachable = errors.New("host unreachable")

// Listen serves on an address until stop is called, which closes all connections. It returns the address that it listens on.
func Listen(address string, dial Dial) (listenAddress string, stop func(), err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return "", nil, fmt.Errorf("SOCKS5 proxy: %w", err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { serve(ctx, client, dial) })
		}
	})

	return listener.Addr().String(), func() {
		cancel()
		_ = listener.Close()
		running.Wait()
	}, nil
}

// serve handles one client until either side closes, or ctx ends.
func serve(ctx context.Context, client net.Conn, dial Dial) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })

	dialTarget := func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, errUnreachable
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		return target{conn}, nil
	}

	server := socks5.NewServer(
		socks5.WithDial(dialTarget),
		socks5.WithResolver(noResolver{}),
		socks5.WithRule(&socks5.PermitCommand{EnableConnect: true}),
	)
	_ = server.ServeConn(client) // the client sees the error as a reply or a closed connection
}

// noResolver leaves host names to the dialer, because simulated names are not in DNS.
type noResolver struct{}

func (noResolver) Resolve(ctx context.Context, _ string) (context.Context, net.IP, error) {
	return ctx, nil, nil
}

// A target makes any connection, such as one in memory, usable for go-socks5, which expects TCP.
type target struct{ net.Conn }

// LocalAddr is the bound address in the reply, which a CONNECT client does not use.
func (target) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

// CloseWrite is called when the client has closed its connection.
func (t target) CloseWrite() error { return t.Close() }
