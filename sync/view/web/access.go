package web

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/netutil"
)

// publicPaths need no sign-in. They reveal nothing about a cluster, except for /metrics, which the network must protect.
var publicPaths = []string{"/healthz", "/readyz", "/metrics", "/assets/style.css", "/assets/live.js", "/assets/icon.svg"}

// A user is the authenticated sender of a request. Name is empty if sign-in is not configured.
type user struct {
	Name     string
	Operator bool
}

// userKey is the context key for the user of a request.
type userKey struct{}

func requestUser(r *http.Request) user {
	u, _ := r.Context().Value(userKey{}).(user)
	return u
}

func withUser(r *http.Request, u user) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), userKey{}, u))
}

// requireLoopback is the access control without sign-in. Clients on this host are operators. Other clients get only publicPaths.
func requireLoopback(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(publicPaths, r.URL.Path) && !netutil.IsLocal(r) {
			const message = "Without sign-in, the UI is only served to localhost, and not through a proxy. " +
				"Use kubectl port-forward or ssh -L, or set up sign-in: https://github.com/quorate/quorate/blob/main/docs/how-to/use-the-web-ui.md"
			http.Error(w, message, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, withUser(r, user{Operator: true}))
	})
}

// probePaths are served for any Host header. Load balancers send their own host names, and the responses reveal nothing about a
// cluster.
var probePaths = map[string]bool{"/healthz": true, "/readyz": true}

// requireKnownHost rejects requests whose Host header is not a name of this service, to prevent DNS rebinding. In that attack, a
// malicious site points its own name at this address, so that its visitor's browser reads the UI for it. Such requests carry the
// attacker's name. IP addresses cannot be rebound, and are allowed for the kubelet and Prometheus.
func (c Config) requireKnownHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := normalizeHost(r.Host)
		if !probePaths[r.URL.Path] && !c.isKnownHost(name) {
			http.Error(w, "Unknown host name. Allow it with --public-url or --listen-name.", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isKnownHost reports whether name is an IP address, localhost, the host of the public URL, or matches [Config.HostNames].
func (c Config) isKnownHost(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil {
		return true
	}
	if name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}
	if c.PublicURL != nil && name == normalizeHost(c.PublicURL.Host) {
		return true
	}

	return slices.ContainsFunc(c.HostNames, func(own string) bool {
		isSubdomain := strings.HasPrefix(own, ".") && strings.HasSuffix(name, own)
		return name == normalizeHost(own) || isSubdomain
	})
}

// normalizeHost returns the name or address in a Host header, in lower case and without port or trailing dot.
func normalizeHost(host string) string {
	name := (&url.URL{Host: host}).Hostname()
	return strings.ToLower(strings.TrimSuffix(name, "."))
}
