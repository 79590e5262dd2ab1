package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// Checking the Host header prevents DNS rebinding. The probes are exempt.
func TestUnknownHostHeaderIsRejected(t *testing.T) {
	h := newHealthy(t)
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	handler := Handler(Config{
		Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: metrics,
		PublicURL: &url.URL{Scheme: "https", Host: "Quorate.example.com:8443"}, HostNames: []string{"quorate.lan", ".svc"},
	})
	for _, c := range []struct {
		host  string
		known bool
	}{
		{"127.0.0.1:8081", true},
		{"localhost:8081", true},
		{"[::1]:8081", true},
		{"10.1.2.3:8081", true}, // kubelet and Prometheus use the pod IP
		{"quorate.example.com", true},
		{"QUORATE.example.com.", true},
		{"quorate.lan:8081", true},
		{"quorate.ops.svc:8081", true},
		{"evil.example.org:8081", false},
		{"quorate.example.com.evil.org", false},
		{"localhost.evil.org", false},
		{"127.0.0.1.evil.org:8081", false},
		{"svc", false},
		{"", false},
	} {
		for _, path := range []string{"/", "/runs/" + ha, "/plans/x", "/metrics", "/healthz", "/readyz"} {
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.Host = c.host
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			probe := strings.HasSuffix(path, "z")
			if refused := w.Code == http.StatusMisdirectedRequest; refused == (c.known || probe) {
				t.Errorf("%s with Host %q: status = %d, want 421 only for an unknown host outside the probes", path, c.host, w.Code)
			}
		}
	}
}
