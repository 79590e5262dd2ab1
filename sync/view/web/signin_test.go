package web

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"github.com/quorate/quorate/sync/state"
)

// TestATokenLetsIn whom its groups allow, and nobody with a token that is not for these pages.
func TestATokenLetsIn(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	provider := &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "key", Algorithm: oidc.RS256}}}
	server := httptest.NewServer(provider)
	defer server.Close()
	provider.SetIssuer(server.URL)
	h, _ := healthy(t)
	var by string
	handler := Handler(Config{
		Health: h, Board: board(t), Plans: plans(t), Metrics: http.NotFoundHandler(), Check: func(_, who string) { by = who },
		Pause: func(context.Context, string, state.Request) error { return nil }, Resume: func(context.Context, string, state.Request) error { return nil },
		SignIn: &SignIn{Issuer: server.URL, ClientID: "quorate", Secret: func() (string, error) { return "hush", nil }, Viewers: []string{"staff"}, Operators: []string{"ops"}},
	})
	ask := func(method, path string, claims map[string]any) int {
		t.Helper()
		all := map[string]any{"iss": server.URL, "aud": "quorate", "sub": "4711", "email": "ada@example.com", "exp": time.Now().Add(time.Minute).Unix()}
		maps.Copy(all, claims)
		text, err := json.Marshal(all)
		must(t, err)
		r := httptest.NewRequest(method, "http://localhost"+path, nil)
		r.Header.Set("Authorization", "Bearer "+oidctest.SignIDToken(key, "key", oidc.RS256, string(text)))
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		return w.Code
	}
	for name, c := range map[string]struct {
		claims       map[string]any
		reads, check int
	}{
		"an operator":         {map[string]any{"groups": []string{"all", "ops"}}, 200, 303},
		"a viewer":            {map[string]any{"groups": []string{"staff"}}, 200, 403},
		"somebody else":       {map[string]any{"groups": []string{"sales"}}, 401, 401},
		"somebody without":    {nil, 401, 401},
		"a token for others":  {map[string]any{"groups": []string{"ops"}, "aud": "elsewhere"}, 401, 401},
		"a token of others":   {map[string]any{"groups": []string{"ops"}, "iss": "https://evil.example.org"}, 401, 401},
		"a token of long ago": {map[string]any{"groups": []string{"ops"}, "exp": time.Now().Add(-time.Hour).Unix()}, 401, 401},
	} {
		if got := ask(http.MethodGet, "/api/clusters", c.claims); got != c.reads {
			t.Errorf("%s reads: %d, want %d", name, got, c.reads)
		}
		if got := ask(http.MethodPost, "/clusters/"+ha+"/check", c.claims); got != c.check {
			t.Errorf("%s asks for a check: %d, want %d", name, got, c.check)
		}
		if got := ask(http.MethodPost, "/clusters/"+ha+"/resume", c.claims); got != c.check {
			t.Errorf("%s resumes: %d, want %d", name, got, c.check)
		}
		want := c.check
		if want == http.StatusSeeOther {
			want = http.StatusBadRequest
		}
		if got := ask(http.MethodPost, "/clusters/"+ha+"/pause", c.claims); got != want {
			t.Errorf("%s pauses without a reason: %d, want %d", name, got, want)
		}
	}
	if by != "ada@example.com" {
		t.Errorf("%q asked for a check", by)
	}
	for path, want := range map[string]int{"/": 302, "/api/clusters": 401, "/healthz": 200, "/signin?state=x&code=y": 403} {
		if w := get(t, handler, path); w.Code != want {
			t.Errorf("%s without a token: %d, want %d", path, w.Code, want)
		}
	}
}

// TestTwoPagesMaySignInAtOnce as all open ones do after a restart.
func TestTwoPagesMaySignInAtOnce(t *testing.T) {
	provider := &oidctest.Server{}
	server := httptest.NewServer(provider)
	defer server.Close()
	provider.SetIssuer(server.URL)
	h, _ := healthy(t)
	handler := Handler(Config{Health: h, Board: board(t), Plans: plans(t), Metrics: http.NotFoundHandler(), SignIn: &SignIn{Issuer: server.URL, ClientID: "quorate", Secret: func() (string, error) { return "hush", nil }}})
	first, second := get(t, handler, "/clusters/"+ha), get(t, handler, "/")
	for _, begun := range []*httptest.ResponseRecorder{first, second} {
		to, err := begun.Result().Location()
		must(t, err)
		r := httptest.NewRequest(http.MethodGet, "http://localhost/signin?code=x&state="+to.Query().Get("state"), nil)
		for _, cookie := range append(first.Result().Cookies(), second.Result().Cookies()...) {
			r.AddCookie(cookie)
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), "the identity provider does not confirm it") { // which it was asked for
			t.Errorf("%d %s", w.Code, w.Body)
		}
	}
}

func TestTheClientSecretFollowsNoRedirect(t *testing.T) {
	stranger := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another host got a request, with the secret %q", r.FormValue("client_secret"))
	}))
	defer stranger.Close()
	provider := &oidctest.Server{}
	routes := http.NewServeMux()
	routes.Handle("GET /", provider)
	routes.Handle("POST /", http.RedirectHandler(stranger.URL, http.StatusTemporaryRedirect))
	server := httptest.NewServer(routes)
	defer server.Close()
	provider.SetIssuer(server.URL)
	h, _ := healthy(t)
	handler := Handler(Config{Health: h, Board: board(t), Plans: plans(t), Metrics: http.NotFoundHandler(), SignIn: &SignIn{Issuer: server.URL, ClientID: "quorate", Secret: func() (string, error) { return "hush", nil }}})
	begun := get(t, handler, "/").Result()
	to, err := begun.Location()
	must(t, err)
	r, w := httptest.NewRequest(http.MethodGet, "http://localhost/signin?code=x&state="+to.Query().Get("state"), nil), httptest.NewRecorder()
	r.AddCookie(begun.Cookies()[0])
	if handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), "the identity provider does not confirm it") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
