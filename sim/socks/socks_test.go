package socks

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/proxy"
)

// startEchoServer starts a TCP echo server and returns its address.
func startEchoServer(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(c, c)
				_ = c.Close()
			}()
		}
	}()
	return listener.Addr().String()
}

func startProxy(t *testing.T, dial Dial) proxy.Dialer {
	t.Helper()
	proxyAddress, stop, err := Listen("127.0.0.1:0", dial)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	d, err := proxy.SOCKS5("tcp", proxyAddress, nil, proxy.Direct)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestNamesAndAddressesReachTheDialer(t *testing.T) {
	target := startEchoServer(t)
	for _, want := range []string{"172.20.32.5:4001", "etcd-a.internal.ha.example.com:4001", "[fd00::1]:443"} {
		var dialed string
		d := startProxy(t, func(ctx context.Context, network, address string) (net.Conn, error) {
			dialed = address
			return (&net.Dialer{}).DialContext(ctx, network, target)
		})
		c, err := d.Dial("tcp", want)
		if err != nil {
			t.Fatalf("%s: %v", want, err)
		}
		if _, err := c.Write([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 5)
		if _, err := io.ReadFull(c, got); err != nil || string(got) != "hello" {
			t.Errorf("%s: read %q, %v; want hello and no error", want, got, err)
		}
		if dialed != want {
			t.Errorf("dialed %s, want %s", dialed, want)
		}
		_ = c.Close()
	}
}

func TestUnreachableTargetIsRefused(t *testing.T) {
	d := startProxy(t, func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no such instance") })
	if c, err := d.Dial("tcp", "172.20.32.5:4001"); err == nil {
		_ = c.Close()
		t.Error("Dial succeeded for an unreachable target, want an error")
	}
}

func TestClosedPortIsReportedAsUnreachableHost(t *testing.T) {
	d := startProxy(t, func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED })
	if _, err := d.Dial("tcp", "172.20.32.5:4001"); err == nil || !strings.Contains(err.Error(), "host unreachable") {
		t.Errorf("Dial returned %v, want host unreachable", err)
	}
}

func TestTargetInMemoryIsClosedWithItsClient(t *testing.T) {
	near, far := net.Pipe()
	d := startProxy(t, func(context.Context, string, string) (net.Conn, error) { return near, nil })
	c, err := d.Dial("tcp", "172.20.32.5:4001")
	if err != nil {
		t.Fatal(err)
	}

	_ = c.Close()
	_ = far.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(far); err != nil {
		t.Errorf("the target read until %v, want it to be closed", err)
	}
}

func TestNonSOCKS5ClientIsDisconnected(t *testing.T) {
	proxyAddress, stop, err := Listen("127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	c, err := net.Dial("tcp", proxyAddress)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write([]byte("\x04\x01\x00")); err != nil { // a valid greeting, but for its version
		t.Fatal(err)
	}
	if response, _ := io.ReadAll(c); len(response) > 0 {
		t.Errorf("got the response %q, want the connection to be closed without one", response)
	}
}
