package kopskeys

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// HTTP/2 sends all requests over one connection. If its server vanishes, as in a zone outage, only a ping detects that before TCP
// gives up, which takes 15 minutes. The values are client-go's defaults.
const (
	pingAfterSilence = 30 * time.Second
	pingTimeout      = 15 * time.Second
)

// Dial connects to an address.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// Transport returns a transport that authenticates to the cluster's API servers as an administrator. dial and proxy are as in
// [http.Transport], and may be nil.
//
// The API server checks a connection's client certificate on every request. The transport therefore reconnects with a new
// certificate after half the certificate's lifetime.
//
// The server's certificate must have serverName or, if that is empty, the host of the request.
func (a Authority) Transport(
	serverName string,
	dial Dial,
	proxy func(*http.Request) (*url.URL, error),
	now func() time.Time,
) http.RoundTripper {
	return &renewingTransport{authority: a, serverName: serverName, dial: dial, proxy: proxy, now: now}
}

// renewingTransport replaces its underlying transport before the client certificate expires.
type renewingTransport struct {
	authority  Authority
	serverName string
	dial       Dial
	proxy      func(*http.Request) (*url.URL, error)
	now        func() time.Time

	mu      sync.Mutex
	current *http.Transport
	renewAt time.Time
}

func (r *renewingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	return r.currentTransport().RoundTrip(request)
}

// CloseIdleConnections closes the idle connections of the current transport.
func (r *renewingTransport) CloseIdleConnections() { r.currentTransport().CloseIdleConnections() }

// currentTransport returns the underlying transport, and first replaces it if it is due for renewal.
func (r *renewingTransport) currentTransport() *http.Transport {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := r.now()
	if r.current != nil && now.Before(r.renewAt) {
		return r.current
	}

	if r.current != nil {
		r.current.CloseIdleConnections() // requests in progress keep their connections
	}
	r.renewAt = now.Add(r.authority.purpose.lifetime / 2)
	r.current = &http.Transport{
		DialContext:         r.dial,
		Proxy:               r.proxy,
		ForceAttemptHTTP2:   true,
		IdleConnTimeout:     90 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second,
		TLSClientConfig:     ClientTLSConfig(r.now, r.authority),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: pingAfterSilence, PingTimeout: pingTimeout},
	}
	r.current.TLSClientConfig.ServerName = r.serverName
	return r.current
}
