// Package socks provides a SOCKS5 proxy through which other programs reach the simulated instances.
//
// [Listen] starts a server (RFC 1928; CONNECT, without authentication) that opens connections with the given dialer. `ssh -D`
// offers the same for a private cluster, so programs reach simulated instances in the same way as real ones.
package socks

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"
)

// Dial opens a connection to a host, given by name or address, and a port.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

const (
	version             = 5
	noAuth              = 0
	noAcceptableMethods = 0xff
	connect             = 1
	ipv4, domainName    = 1, 3
	ipv6                = 4

	succeeded, hostUnreachable, commandNotSupported, addressTypeNotSupported = 0, 4, 7, 8

	handshakeTimeout = 10 * time.Second
)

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

// serve handles one client. On any error, it closes the client's connection and reports nothing else.
func serve(ctx context.Context, client net.Conn, dial Dial) {
	defer client.Close()
	stopClosingClient := context.AfterFunc(ctx, func() { _ = client.Close() })
	defer stopClosingClient()
	_ = client.SetDeadline(time.Now().Add(handshakeTimeout))
	address, err := handshake(client)
	if err != nil {
		return
	}
	target, err := dial(ctx, "tcp", address)
	if err != nil {
		_ = writeReply(client, hostUnreachable)
		return
	}
	defer target.Close()
	stopClosingTarget := context.AfterFunc(ctx, func() { _ = target.Close() })
	defer stopClosingTarget()
	if writeReply(client, succeeded) != nil {
		return
	}
	_ = client.SetDeadline(time.Time{})
	relay(client, target)
}

// relay copies data in both directions until one side closes.
func relay(a, b net.Conn) {
	var both sync.WaitGroup
	for _, pair := range [][2]net.Conn{{a, b}, {b, a}} {
		both.Go(func() {
			_, _ = io.Copy(pair[0], pair[1])
			_ = pair[0].Close()
			_ = pair[1].Close()
		})
	}
	both.Wait()
}

// handshake negotiates the method "no authentication", and returns the address that the client requests.
func handshake(client net.Conn) (string, error) {
	var head [2]byte
	if _, err := io.ReadFull(client, head[:]); err != nil {
		return "", err
	}
	if head[0] != version {
		return "", errors.New("not SOCKS5")
	}
	methods := make([]byte, head[1])
	if _, err := io.ReadFull(client, methods); err != nil {
		return "", err
	}
	if !bytes.Contains(methods, []byte{noAuth}) {
		_, _ = client.Write([]byte{version, noAcceptableMethods})
		return "", errors.New("no method in common")
	}
	if _, err := client.Write([]byte{version, noAuth}); err != nil {
		return "", err
	}
	return readRequest(client)
}

func readRequest(client net.Conn) (string, error) {
	var head [4]byte // version, command, reserved, address type
	if _, err := io.ReadFull(client, head[:]); err != nil {
		return "", err
	}
	if head[1] != connect {
		return "", errors.Join(errors.New("not CONNECT"), writeReply(client, commandNotSupported))
	}
	host, err := readHost(client, head[3])
	if err != nil {
		return "", errors.Join(err, writeReply(client, addressTypeNotSupported))
	}
	var port [2]byte
	if _, err := io.ReadFull(client, port[:]); err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(int(binary.BigEndian.Uint16(port[:])))), nil
}

func readHost(client net.Conn, kind byte) (string, error) {
	size := map[byte]int{ipv4: 4, ipv6: 16}[kind]
	if kind == domainName {
		var length [1]byte
		if _, err := io.ReadFull(client, length[:]); err != nil {
			return "", err
		}
		size = int(length[0])
	}
	if size == 0 {
		return "", errors.New("unknown address type")
	}
	raw := make([]byte, size)
	if _, err := io.ReadFull(client, raw); err != nil {
		return "", err
	}
	if kind == domainName {
		return string(raw), nil
	}
	address, _ := netip.AddrFromSlice(raw)
	return address.String(), nil
}

// writeReply sends a reply code. The reply's bound address (RFC 1928) is all zeros, because a CONNECT client does not use it.
func writeReply(client net.Conn, code byte) error {
	_, err := client.Write([]byte{version, code, 0, ipv4, 0, 0, 0, 0, 0, 0})
	return err
}
