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
	Name string
	// Operator is set if the user may pause and resume.
	Operator bool
	// Local is set for a user of this host, without sign-in.
	Local bool
}

// MayCheck reports whether the user may start a reconcile, which does only what the next poll or drift check would do anyway.
func (u user) MayCheck() bool { return u.Operator || u.Local }

func (u user) mayPause() bool { return u.Operator }

// userKey is the context key for the user of a request.
type userKey struct{}

func requestUser(r *http.Request) user {
	u, _ := r.Context().Value(userKey{}).(user)
	return u
}

func withUser(r *http.Request, u user) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), userKey{}, u))
}

// requireLoopback is the access control without sign-in. Other clients than those on this host get only publicPaths. Any account on
// the host can connect, also one without access to AWS or Git, so local clients are operators only with [Config.LocalOperators].
func (c Config) requireLoopback(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(publicPaths, r.URL.Path) && !netutil.IsLocal(r) {
			const message = "Without sign-in, the UI is only served to localhost, and not through a proxy. " +
				"Use kubectl port-forward or ssh -L, or set up sign-in: https://github.com/quorate/quorate/blob/main/docs/how-to/use-the-web-ui.md"
			http.Error(w, message, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, withUser(r, user{Operator: c.LocalOperators, Local: true}))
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
