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

// A bearer token grants the access of its groups. An expired token, or one with another issuer or audience, grants none.
func TestBearerTokenGrantsAccessByGroup(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	provider := &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "key", Algorithm: oidc.RS256}}}
	server := httptest.NewServer(provider)
	defer server.Close()
	provider.SetIssuer(server.URL)
	h := newHealthy(t)
	var checkedBy string
	handler := Handler(Config{
		Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler(), Check: func(_, who string) { checkedBy = who },
		Pause:  func(context.Context, string, state.Request) (*state.Pause, error) { return nil, nil },
		Resume: func(context.Context, string, state.Request) (*state.Pause, error) { return nil, nil },
		SignIn: &SignIn{Issuer: server.URL, ClientID: "quorate", Secret: func() (string, error) { return "hush", nil }, Viewers: []string{"staff"}, Operators: []string{"ops"}},
	})
	request := func(method, path string, claims map[string]any) int {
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
		claims                  map[string]any
		readStatus, writeStatus int
	}{
		"an operator":         {map[string]any{"groups": []string{"all", "ops"}}, 200, 303},
		"a viewer":            {map[string]any{"groups": []string{"staff"}}, 200, 403},
		"somebody else":       {map[string]any{"groups": []string{"sales"}}, 401, 401},
		"somebody without":    {nil, 401, 401},
		"a token for others":  {map[string]any{"groups": []string{"ops"}, "aud": "elsewhere"}, 401, 401},
		"a token of others":   {map[string]any{"groups": []string{"ops"}, "iss": "https://evil.example.org"}, 401, 401},
		"a token of long ago": {map[string]any{"groups": []string{"ops"}, "exp": time.Now().Add(-time.Hour).Unix()}, 401, 401},
	} {
		if got := request(http.MethodGet, "/api/clusters", c.claims); got != c.readStatus {
			t.Errorf("%s: GET clusters: status = %d, want %d", name, got, c.readStatus)
		}
		if got := request(http.MethodPost, "/clusters/"+ha+"/check", c.claims); got != c.writeStatus {
			t.Errorf("%s: POST check: status = %d, want %d", name, got, c.writeStatus)
		}
		if got := request(http.MethodPost, "/clusters/"+ha+"/resume", c.claims); got != c.writeStatus {
			t.Errorf("%s: POST resume: status = %d, want %d", name, got, c.writeStatus)
		}
		want := c.writeStatus
		if want == http.StatusSeeOther {
			want = http.StatusBadRequest
		}
		if got := request(http.MethodPost, "/clusters/"+ha+"/pause", c.claims); got != want {
			t.Errorf("%s: POST pause without a reason: status = %d, want %d", name, got, want)
		}
	}
	if checkedBy != "ada@example.com" {
		t.Errorf("check requested by %q, want ada@example.com", checkedBy)
	}
	for path, want := range map[string]int{"/": 302, "/api/clusters": 401, "/healthz": 200, "/signin?state=x&code=y": 403} {
		if w := get(t, handler, path); w.Code != want {
			t.Errorf("%s without a token: %d, want %d", path, w.Code, want)
		}
	}
}

func TestAStrangersUploadIsNotRead(t *testing.T) {
	h := newHealthy(t)
	signIn := &SignIn{Issuer: "http://127.0.0.1:1", ClientID: "quorate"}
	handler := Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler(), SignIn: signIn})

	const size = 10 * maxFormBytes
	body := strings.NewReader("--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"f\"\r\n\r\n" + strings.Repeat("x", size))
	request := httptest.NewRequest(http.MethodGet, "http://localhost/signin", body)
	request.Header.Set("Content-Type", "multipart/form-data; boundary=b")
	handler.ServeHTTP(httptest.NewRecorder(), request)

	if read := size - body.Len(); read > maxFormBytes {
		t.Errorf("the handler has read %d bytes, want at most %d", read, maxFormBytes)
	}
}

// After a restart, all open pages sign in at the same time.
func TestConcurrentSignInsFromTwoPages(t *testing.T) {
	provider := &oidctest.Server{}
	server := httptest.NewServer(provider)
	defer server.Close()
	provider.SetIssuer(server.URL)
	h := newHealthy(t)
	handler := Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler(), SignIn: &SignIn{Issuer: server.URL, ClientID: "quorate", Secret: func() (string, error) { return "hush", nil }}})
	first, second := get(t, handler, "/clusters/"+ha), get(t, handler, "/")
	for _, redirect := range []*httptest.ResponseRecorder{first, second} {
		to, err := redirect.Result().Location()
		must(t, err)
		r := httptest.NewRequest(http.MethodGet, "http://localhost/signin?code=x&state="+to.Query().Get("state"), nil)
		for _, cookie := range append(first.Result().Cookies(), second.Result().Cookies()...) {
			r.AddCookie(cookie)
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), "the identity provider does not confirm the sign-in") { // the state was valid, so the code exchange was tried
			t.Errorf("got status %d and body %s, want a failed code exchange", w.Code, w.Body)
		}
	}
}

func TestClientSecretIsNotSentToARedirectTarget(t *testing.T) {
	otherHost := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another host got a request, with the secret %q", r.FormValue("client_secret"))
	}))
	defer otherHost.Close()
	provider := &oidctest.Server{}
	routes := http.NewServeMux()
	routes.Handle("GET /", provider)
	routes.Handle("POST /", http.RedirectHandler(otherHost.URL, http.StatusTemporaryRedirect))
	server := httptest.NewServer(routes)
	defer server.Close()
	provider.SetIssuer(server.URL)
	h := newHealthy(t)
	handler := Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler(), SignIn: &SignIn{Issuer: server.URL, ClientID: "quorate", Secret: func() (string, error) { return "hush", nil }}})
	redirect := get(t, handler, "/").Result()
	to, err := redirect.Location()
	must(t, err)
	r, w := httptest.NewRequest(http.MethodGet, "http://localhost/signin?code=x&state="+to.Query().Get("state"), nil), httptest.NewRecorder()
	r.AddCookie(redirect.Cookies()[0])
	if handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), "the identity provider does not confirm the sign-in") {
		t.Errorf("got status %d and body %s, want a failed code exchange", w.Code, w.Body)
	}
}
