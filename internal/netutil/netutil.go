// Package netutil keeps a peer that has gone silent from blocking its clients.
//
// [Dial] is for protocols whose libraries ignore a context once they are connected. [Transport] and [SendWithIdleTimeout]
// are for HTTP. [Mutex] is for locks that are held across a call.
package netutil

import (
	"context"
	"net"
	"net/http"
	"time"
)

// An HTTP/2 connection is pinged after pingAfterSilence, and closed if the peer has not answered within pingTimeout. Together
// they equal the timeout of a poll, so that the next poll gets a new connection.
const (
	pingAfterSilence = 15 * time.Second
	pingTimeout      = 15 * time.Second
)

// Transport replaces [http.DefaultTransport] for clients that need no settings of their own.
var Transport http.RoundTripper = NewTransport()

// NewTransport returns a copy of [http.DefaultTransport] to which [EnablePings] has been applied.
func NewTransport() *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	EnablePings(transport)
	return transport
}

// EnablePings makes a transport close silent HTTP/2 connections. A request that times out only resets its stream, so later
// requests would be sent on the same dead connection.
func EnablePings(transport *http.Transport) {
	transport.HTTP2 = &http.HTTP2Config{
		SendPingTimeout: pingAfterSilence,
		PingTimeout:     pingTimeout,
	}
}

// A DialFunc opens a connection, like [net.Dialer.DialContext].
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Dial opens a connection that is closed when ctx ends, which interrupts any read or write. The caller must end ctx eventually.
func Dial(ctx context.Context, dial DialFunc, network, address string) (net.Conn, error) {
	conn, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}

	context.AfterFunc(ctx, func() { _ = conn.Close() }) // its user may have closed it already
	return conn, nil
}
