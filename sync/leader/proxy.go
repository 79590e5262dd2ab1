package leader

import (
	"context"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"
)

// A Proxy serves one listening address. On a standby it forwards requests to the leader, so that no client has to know
// which service leads.
type Proxy struct {
	mu  sync.RWMutex
	own http.Handler
	// leader is the address of the one that leads; empty if it is this service, or cannot be reached.
	leader string
	// secret authenticates requests forwarded to this service, and leaderSecret those that it forwards to the leader.
	secret, leaderSecret string
}

// SetHandler sets what this service answers itself.
func (f *Proxy) SetHandler(own http.Handler) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.own = own
}

func (f *Proxy) forwardTo(leader, secret string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leader = leader
	f.leaderSecret = secret
}

// localPaths are the pages that are about this process, leader or not.
var localPaths = []string{"/healthz", "/readyz", "/metrics"}

// forwardedHeader marks what another service has forwarded, so that it is not forwarded again. With the leader's secret, it was asked from
// that service's own host, and counts as asked from the leader's.
const forwardedHeader = "X-Quorate-Forwarded"

func (f *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.RLock()
	own := f.own
	leader := f.leader
	mark := "yes"
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil && from.Addr().Unmap().IsLoopback() && f.leaderSecret != "" {
		mark = f.leaderSecret
	}
	f.mu.RUnlock()
	if f.secret != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get(forwardedHeader)), []byte(f.secret)) == 1 {
		r.RemoteAddr = "127.0.0.1:0"
	}
	if r.Method == http.MethodGet && r.ContentLength == 0 && r.Header.Get("Accept") == "text/event-stream" { // it is told for as long as it listens
		conn := http.NewResponseController(w)
		_ = errors.Join(conn.SetReadDeadline(time.Time{}), conn.SetWriteDeadline(time.Time{})) // or it has to ask again
	}
	switch {
	case leader != "" && r.Header.Get(forwardedHeader) == "" && !slices.Contains(localPaths, r.URL.Path):
		(&httputil.ReverseProxy{Transport: directTransport, Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: leader})
			p.Out.Host = p.In.Host
			p.Out.Header.Set(forwardedHeader, mark)
		}}).ServeHTTP(w, r)
	case own != nil:
		own.ServeHTTP(w, r)
	default:
		http.Error(w, "This service is the standby.", http.StatusServiceUnavailable)
	}
}

// advertisedAddress is where other hosts find what is listened to at an address; empty if they cannot.
func advertisedAddress(ctx context.Context, listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil || port == "0" {
		return ""
	}
	ip, err := netip.ParseAddr(host)
	if host == "" || err == nil && ip.IsUnspecified() {
		// That of the way out; nothing is sent.
		conn, err := (&net.Dialer{}).DialContext(ctx, "udp", "192.0.2.1:9")
		if err != nil {
			return ""
		}
		defer conn.Close()
		return net.JoinHostPort(conn.LocalAddr().(*net.UDPAddr).IP.String(), port)
	}
	if host == "localhost" || err == nil && ip.IsLoopback() {
		return ""
	}
	return listen
}

// directTransport ignores HTTP_PROXY: requests to the leader carry a secret, and stay in the cluster's network.
var directTransport = func() *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = nil
	return transport
}()
