package netutil

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// IsLoopback reports whether a host without a port is localhost or a loopback address. It resolves no name.
func IsLoopback(host string) bool {
	address, _ := netip.ParseAddr(host) // a name gives the zero address
	return host == "localhost" || address.IsLoopback()
}

// IsLocal reports whether a user of this host has sent a request, as through kubectl port-forward or ssh -L. It must come from 127.0.0.1
// or ::1: Istio's sidecar hands on every request from the network with the source 127.0.0.6. A reverse proxy on this host has such an
// address too, but says whom it forwards for, or passes on the public host name.
func IsLocal(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}

	address := from.Addr().Unmap()
	isFromHere := address == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || address == netip.IPv6Loopback()
	isForwarded := slices.ContainsFunc(proxyHeaders, func(name string) bool { return len(r.Header.Values(name)) > 0 })
	return isFromHere && !isForwarded && asksForLocalhost(r)
}

// proxyHeaders are those that reverse proxies add: the standard ones of RFC 7239 and RFC 9110, and their predecessors.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

func asksForLocalhost(r *http.Request) bool {
	name := (&url.URL{Host: r.Host}).Hostname()
	address, _ := netip.ParseAddr(name) // a name gives the zero address, which is neither of these
	return strings.EqualFold(name, "localhost") || address.IsLoopback() || address.IsUnspecified()
}
