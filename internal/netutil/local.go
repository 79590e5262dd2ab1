package netutil

import (
	"net/http"
	"net/netip"
)

// IsLocal reports whether a request comes from 127.0.0.1 or ::1, as those of kubectl port-forward and ssh -L do. The rest of
// 127.0.0.0/8 is not local: Istio's sidecar hands on every request from the network with the source 127.0.0.6.
func IsLocal(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}

	address := from.Addr().Unmap()
	return address == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || address == netip.IPv6Loopback()
}
