package leader

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAStandbyForwardsWhatTheLeaderIsAsked(t *testing.T) {
	named := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s hears %s %s %s", name, r.Host, r.URL.Path, body)
		})
	}
	var first, second Proxy
	first.SetHandler(named("first"))
	leader, other := httptest.NewServer(&first), httptest.NewServer(&second)
	defer leader.Close()
	defer other.Close()
	ask := func(path string) string {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, other.URL+path, strings.NewReader("a push"))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "hooks.example.com"
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		return strings.TrimSpace(string(text))
	}
	if got := ask("/platform"); got != "This service is the standby." {
		t.Errorf("before anybody leads: %s", got)
	}
	second.SetHandler(named("second"))
	second.forwardTo(strings.TrimPrefix(leader.URL, "http://"), "")
	first.forwardTo(strings.TrimPrefix(other.URL, "http://"), "") // each takes the other for the leader, for a moment
	for path, want := range map[string]string{"/platform": "second hears hooks.example.com /platform a push", "/healthz": "second hears hooks.example.com /healthz a push"} {
		if path == "/platform" {
			want = strings.Replace(want, "second", "first", 1)
		}
		if got := ask(path); got != want {
			t.Errorf("%s: %s", path, got)
		}
	}
	second.forwardTo("", "")
	if got := ask("/platform"); !strings.HasPrefix(got, "second hears") {
		t.Errorf("the new leader does not answer itself: %s", got)
	}
}

// TestAStandbyVouchesForItsOwnHost has a leader that shows something to its own host only, which others ask.
func TestAStandbyVouchesForItsOwnHost(t *testing.T) {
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
		{"10.0.0.8:4711", "secret", "10.0.0.7:4711"},
	} {
		standby.forwardTo(strings.TrimPrefix(remote.URL, "http://"), c.secret)
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.RemoteAddr = c.from
		standby.ServeHTTP(w, r)
		if got := w.Body.String(); got != c.want {
			t.Errorf("asked from %s with the pass %q, the leader takes it for asked from %s", c.from, c.secret, got)
		}
	}
}

func TestOnlyWhatOthersCanReachIsToldThem(t *testing.T) {
	for listen, want := range map[string]string{"127.0.0.1:8081": "", "localhost:8081": "", "": "", ":0": "", "10.0.0.7:8081": "10.0.0.7:8081"} {
		if got := advertisedAddress(t.Context(), listen); got != want {
			t.Errorf("%s is told as %q", listen, got)
		}
	}
	if got := advertisedAddress(t.Context(), ":8081"); strings.HasPrefix(got, "127.") || got != "" && !strings.HasSuffix(got, ":8081") {
		t.Errorf("an instance is told as %q", got)
	}
}
