package kopskeys

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// Dial connects to an address.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// Transport speaks to the API servers of the cluster as an administrator. dial and proxy are those of [http.Transport], and may be nil.
//
// The API server checks the certificate of a connection with every request, so connections are made anew,
// with another certificate, when half of its life is over.
func (a Authority) Transport(dial Dial, proxy func(*http.Request) (*url.URL, error), now func() time.Time) http.RoundTripper {
	return &renewing{authority: a, dial: dial, proxy: proxy, now: now}
}

// renewing is a transport with a certificate that does not run out.
type renewing struct {
	authority Authority
	dial      Dial
	proxy     func(*http.Request) (*url.URL, error)
	now       func() time.Time

	mu      sync.Mutex
	current *http.Transport
	renew   time.Time
}

func (r *renewing) RoundTrip(request *http.Request) (*http.Response, error) {
	return r.transport().RoundTrip(request)
}

// CloseIdleConnections is that of [http.Transport].
func (r *renewing) CloseIdleConnections() { r.transport().CloseIdleConnections() }

// transport is one whose connections have certificates that are young enough.
func (r *renewing) transport() *http.Transport {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	if r.current != nil && now.Before(r.renew) {
		return r.current
	}
	if r.current != nil {
		r.current.CloseIdleConnections() // requests in progress keep theirs until they end
	}
	r.renew = now.Add(r.authority.purpose.lifetime / 2)
	r.current = &http.Transport{
		DialContext: r.dial, Proxy: r.proxy, ForceAttemptHTTP2: true, IdleConnTimeout: 90 * time.Second, TLSHandshakeTimeout: 10 * time.Second,
		TLSClientConfig: TLS(r.now, r.authority),
	}
	return r.current
}
