package web

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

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
