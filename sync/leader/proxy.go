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
	mu           sync.RWMutex
	localHandler http.Handler
	// leader is the leader's address. It is empty if this service leads, or if the leader cannot be reached.
	leader string
	// secret authenticates requests forwarded to this service, and leaderSecret those that it forwards to the leader.
	secret, leaderSecret string
}

// SetHandler sets the handler for the requests that this service answers itself.
func (f *Proxy) SetHandler(own http.Handler) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.localHandler = own
}

// forwardTo sets the address and the secret of the leader. An empty address stops the forwarding.
func (f *Proxy) forwardTo(leader, secret string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leader = leader
	f.leaderSecret = secret
}

// localPaths are never forwarded, because they describe this process, whether or not it leads.
var localPaths = []string{"/healthz", "/readyz", "/metrics"}

// forwardedHeader marks a forwarded request, so that it is not forwarded again. If its value is the leader's secret, the request
// came from the standby's loopback address, and the leader treats it as coming from its own.
const forwardedHeader = "X-Quorate-Forwarded"

// ServeHTTP forwards a request to the leader if another service leads, and otherwise answers it.
func (f *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.RLock()
	own := f.localHandler
	leader := f.leader
	headerValue := "yes"
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil && from.Addr().Unmap().IsLoopback() && f.leaderSecret != "" {
		headerValue = f.leaderSecret
	}
	f.mu.RUnlock()

	if f.secret != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get(forwardedHeader)), []byte(f.secret)) == 1 {
		r.RemoteAddr = "127.0.0.1:0"
	}

	if r.Method == http.MethodGet && r.ContentLength == 0 && r.Header.Get("Accept") == "text/event-stream" { // an event stream stays open
		conn := http.NewResponseController(w)
		_ = errors.Join(conn.SetReadDeadline(time.Time{}), conn.SetWriteDeadline(time.Time{})) // after an error, the client must reconnect
	}

	switch {
	case leader != "" && r.Header.Get(forwardedHeader) == "" && !slices.Contains(localPaths, r.URL.Path):
		(&httputil.ReverseProxy{
			Transport: directTransport,
			Rewrite: func(p *httputil.ProxyRequest) {
				p.SetURL(&url.URL{Scheme: "http", Host: leader})
				p.Out.Host = p.In.Host
				p.Out.Header.Set(forwardedHeader, headerValue)
			},
		}).ServeHTTP(w, r)
	case own != nil:
		own.ServeHTTP(w, r)
	default:
		http.Error(w, "This service is the standby.", http.StatusServiceUnavailable)
	}
}

// advertisedAddress returns the address at which other hosts can reach a listener, or "" if they cannot.
func advertisedAddress(ctx context.Context, listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil || port == "0" {
		return ""
	}

	ip, err := netip.ParseAddr(host)
	if host == "" || (err == nil && ip.IsUnspecified()) {
		// Find the local IP address of the default route. Dialing UDP sends no packet.
		conn, err := (&net.Dialer{}).DialContext(ctx, "udp", "192.0.2.1:9")
		if err != nil {
			return ""
		}
		defer conn.Close()
		return net.JoinHostPort(conn.LocalAddr().(*net.UDPAddr).IP.String(), port)
	}

	if host == "localhost" || (err == nil && ip.IsLoopback()) {
		return ""
	}
	return listen
}

// directTransport ignores HTTP_PROXY: requests to the leader carry a secret, and stay in the cluster's network.
var directTransport = func() *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = nil
	transport.ResponseHeaderTimeout = 30 * time.Second // twice the write timeout of the leader's server
	return transport
}()
