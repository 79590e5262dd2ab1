package web

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// harmless are the paths that answer whatever they are asked as: load balancers probe by names of their own, and the
// answers tell nothing of any cluster.
var harmless = map[string]bool{"/healthz": true, "/readyz": true}

// asked lets only those in who ask for this service by a name of it. The page of a stranger can have its own name lead
// to this address, and its visitor's browser would then read all pages here for it (DNS rebinding); but it asks by that
// name. With an address for a name no attacker can do so, which is how kubelet and Prometheus ask.
func (c Config) asked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := hostname(r.Host); !harmless[r.URL.Path] && !c.known(name) {
			http.Error(w, "Unknown host name. Allow it with --public-url or --listen-name.", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (c Config) known(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil || name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}
	if c.Public != nil && name == hostname(c.Public.Host) {
		return true
	}
	return slices.ContainsFunc(c.Names, func(own string) bool {
		return name == hostname(own) || strings.HasPrefix(own, ".") && strings.HasSuffix(name, own)
	})
}

// hostname is the name or address in a Host header, without its port and in one spelling.
func hostname(host string) string {
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: host}).Hostname(), "."))
}
