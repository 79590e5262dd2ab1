package leader

import (
	"context"
	"crypto/subtle"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/netutil"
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
func (p *Proxy) SetHandler(own http.Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.localHandler = own
}

// forwardTo sets the address and the secret of the leader. An empty address stops the forwarding.
func (p *Proxy) forwardTo(leader, secret string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leader = leader
	p.leaderSecret = secret
}

// localPaths are never forwarded, because they describe this process, whether or not it leads.
var localPaths = []string{"/healthz", "/readyz", "/metrics"}

// forwardedHeader marks a forwarded request, so that it is not forwarded again. If its value is the leader's secret, the request
// came from the standby's loopback address, and the leader treats it as coming from its own.
const forwardedHeader = "X-Quorate-Forwarded"

// ServeHTTP forwards a request to the leader if another service leads, and otherwise answers it.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.RLock()
	own := p.localHandler
	leader := p.leader
	leaderSecret := p.leaderSecret
	p.mu.RUnlock()

	// The secret vouches for a local user, so it must not be added to any other request.
	headerValue := "yes"
	if leaderSecret != "" && netutil.IsLocal(r) {
		headerValue = leaderSecret
	}
	if p.hasOwnSecret(r) {
		r.RemoteAddr = "127.0.0.1:0"
	}

	if isEventStream(r) {
		// The stream stays open. If a deadline cannot be lifted, the client must reconnect.
		conn := http.NewResponseController(w)
		_ = conn.SetReadDeadline(time.Time{})
		_ = conn.SetWriteDeadline(time.Time{})
	}

	wasForwarded := r.Header.Get(forwardedHeader) != ""
	switch {
	case leader != "" && !wasForwarded && !slices.Contains(localPaths, r.URL.Path):
		newReverseProxy(leader, headerValue).ServeHTTP(w, r)
	case own != nil:
		own.ServeHTTP(w, r)
	default:
		http.Error(w, "This service is the standby.", http.StatusServiceUnavailable)
	}
}

// hasOwnSecret reports whether a standby has forwarded the request with the secret of this service.
func (p *Proxy) hasOwnSecret(r *http.Request) bool {
	if p.secret == "" {
		return false
	}
	return subtle.ConstantTimeCompare([]byte(r.Header.Get(forwardedHeader)), []byte(p.secret)) == 1
}

func isEventStream(r *http.Request) bool {
	return r.Method == http.MethodGet && r.ContentLength == 0 && r.Header.Get("Accept") == "text/event-stream"
}

// newReverseProxy returns a handler that forwards requests to the leader's address, and sets their forwardedHeader.
func newReverseProxy(leader, headerValue string) http.Handler {
	return &httputil.ReverseProxy{
		Transport: directTransport,
		Rewrite: func(request *httputil.ProxyRequest) {
			request.SetURL(&url.URL{Scheme: "http", Host: leader})
			request.Out.Host = request.In.Host
			request.Out.Header.Set(forwardedHeader, headerValue)
		},
	}
}

// advertisedAddress returns the address at which other hosts can reach a listener, or "" if they cannot.
func advertisedAddress(ctx context.Context, listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return ""
	}
	if port == "0" {
		return ""
	}

	ip, _ := netip.ParseAddr(host) // a name gives the zero address, which is neither unspecified nor a loopback address
	if host == "" || ip.IsUnspecified() {
		// Find the local IP address of the default route. Dialing UDP sends no packet.
		conn, err := (&net.Dialer{}).DialContext(ctx, "udp", "192.0.2.1:9")
		if err != nil {
			return "" // there is no IPv4 default route, so standbys answer requests themselves instead of forwarding them
		}
		defer conn.Close()
		return net.JoinHostPort(conn.LocalAddr().(*net.UDPAddr).IP.String(), port)
	}

	if host == "localhost" || ip.IsLoopback() {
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
