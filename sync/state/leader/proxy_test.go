package leader

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestStandbyForwardsRequestsToTheLeader(t *testing.T) {
	echoHandler := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s hears %s %s %s", name, r.Host, r.URL.Path, body)
		})
	}
	var first, second Proxy
	first.SetHandler(echoHandler("first"))
	leader, other := httptest.NewServer(&first), httptest.NewServer(&second)
	defer leader.Close()
	defer other.Close()
	post := func(path string) string {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, other.URL+path, strings.NewReader("a push"))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "hooks.example.com"
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return strings.TrimSpace(string(text))
	}
	if got := post("/platform"); got != "This service is the standby." {
		t.Errorf("response before a leader is known = %s, want the standby notice", got)
	}
	second.SetHandler(echoHandler("second"))
	second.forwardTo(strings.TrimPrefix(leader.URL, "http://"), "")
	first.forwardTo(strings.TrimPrefix(other.URL, "http://"), "") // each briefly considers the other the leader
	for path, want := range map[string]string{"/platform": "second hears hooks.example.com /platform a push", "/healthz": "second hears hooks.example.com /healthz a push"} {
		if path == "/platform" {
			want = strings.Replace(want, "second", "first", 1)
		}
		if got := post(path); got != want {
			t.Errorf("%s: unexpected response: %s", path, got)
		}
	}
	second.forwardTo("", "")
	if got := post("/platform"); !strings.HasPrefix(got, "second hears") {
		t.Errorf("response = %s, want the new leader to respond itself", got)
	}
}

// The leader shows some pages only to loopback clients. With the leader's secret, a standby can forward its own loopback clients
// as such.
func TestForwardedRequestIsLocalOnlyFromLoopbackWithTheSecret(t *testing.T) {
	var standby Proxy
	leader := Proxy{secret: "secret"}
	leader.SetHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) }))
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = "10.0.0.7:4711"
		leader.ServeHTTP(w, r)
	}))
	defer remote.Close()
	for _, c := range []struct{ from, secret, want string }{
		{"127.0.0.1:4711", "secret", "127.0.0.1:0"},
		{"127.0.0.1:4711", "that of an older leader", "10.0.0.7:4711"},
		{"127.0.0.1:4711", "", "10.0.0.7:4711"},
		{"127.0.0.6:4711", "secret", "10.0.0.7:4711"},
		{"10.0.0.8:4711", "secret", "10.0.0.7:4711"},
	} {
		standby.forwardTo(strings.TrimPrefix(remote.URL, "http://"), c.secret)
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/", nil), httptest.NewRecorder()
		r.RemoteAddr = c.from
		standby.ServeHTTP(w, r)
		if got := w.Body.String(); got != c.want {
			t.Errorf("request from %s with secret %q: the leader saw the wrong remote address %s", c.from, c.secret, got)
		}
	}
}

func TestOnlyReachableAddressesAreAdvertised(t *testing.T) {
	for listen, want := range map[string]string{"127.0.0.1:8081": "", "localhost:8081": "", "": "", ":0": "", "10.0.0.7:8081": "10.0.0.7:8081"} {
		if got := advertisedAddress(t.Context(), listen); got != want {
			t.Errorf("listen address %s: unexpected advertised address %q", listen, got)
		}
	}
	if got := advertisedAddress(t.Context(), ":8081"); strings.HasPrefix(got, "127.") || got != "" && !strings.HasSuffix(got, ":8081") {
		t.Errorf("advertised address for :8081 = %q, want none, or a non-loopback address with that port", got)
	}
}
