package simnet_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/quorate/quorate/sim/simnet"
)

func TestAddrMapsSimulatedAddressesToLoopback(t *testing.T) {
	for _, c := range []struct {
		name            string
		octet           byte
		simulated, want string
	}{
		{"the second octet is kept", 0, "172.20.1.5:4001", "127.20.1.5:4001"},
		{"an octet of one's own replaces it", 99, "172.20.1.5:4001", "127.99.1.5:4001"},
		{"a privileged port moves up", 0, "172.20.1.5:443", "127.20.1.5:10443"},
		{"the first unprivileged port stays", 0, "172.20.1.5:1024", "127.20.1.5:1024"},
		{"any port stays any port", 0, "172.20.1.5:0", "127.20.1.5:0"},
		{"10/8 is simulated too", 0, "10.1.2.3:80", "127.1.2.3:10080"},
		{"an IPv4 address in IPv6 dress is the same address", 0, "[::ffff:172.20.1.5]:4001", "127.20.1.5:4001"},
		{"a VPC may have a public range", 7, "192.0.2.7:443", "127.7.2.7:10443"},
		{"or the shared range of carriers", 0, "100.64.1.5:4001", "127.64.1.5:4001"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := simnet.Network{Octet: c.octet}.Addr(netip.MustParseAddrPort(c.simulated))
			if got.String() != c.want {
				t.Errorf("Addr(%s) = %s, want %s", c.simulated, got, c.want)
			}
		})
	}
}

func TestDialerRefusesWhatNoInstanceCanBe(t *testing.T) {
	// A canceled context keeps a dialer that lacks the guard from sending anything.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for _, n := range []simnet.Network{{}, {Octet: 7}, {Real: true}} {
		for _, address := range []string{"host.invalid:443", "localhost:80", ":80", "0.0.0.0:80", "127.0.0.1:80", "[::1]:80", "[2001:db8::1]:443"} {
			_, err := n.DialContext(ctx, "tcp", address)
			if !errors.Is(err, simnet.ErrNotSimulated) || !strings.Contains(err.Error(), address) {
				t.Errorf("%+v: dial %s: %v, want a refusal that names it", n, address, err)
			}
		}
	}
}

func TestDialerFindsTheListenerOfASimulatedAddress(t *testing.T) {
	n := simnet.Network{Octet: 231}
	l, err := n.Listen(t.Context(), netip.MustParseAddrPort("172.20.9.9:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		c, err := l.Accept()
		if err == nil {
			io.WriteString(c, "hello")
			c.Close()
		}
	}()
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := n.DialContext(t.Context(), "tcp", "172.20.9.9:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	got, err := io.ReadAll(conn)
	if err != nil || string(got) != "hello" {
		t.Errorf("read %q, %v; want hello and no error", got, err)
	}
}

func TestAllowLoopbackDialsOnlyThisHost(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())

	dial := simnet.AllowLoopback(func(context.Context, string, string) (net.Conn, error) { return nil, simnet.ErrNotSimulated })
	for host, want := range map[string]error{"127.0.0.1": nil, "localhost": nil, "192.0.2.7": simnet.ErrNotSimulated, "host.invalid": simnet.ErrNotSimulated} {
		conn, err := dial(t.Context(), "tcp", net.JoinHostPort(host, port))
		if !errors.Is(err, want) {
			t.Errorf("%s: got the error %v, want %v", host, err, want)
		}
		if err == nil {
			conn.Close()
		}
	}
}
