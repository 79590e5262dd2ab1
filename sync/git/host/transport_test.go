package host

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestARateLimitLastsAsLongAsTheHostSays(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	in := func(d time.Duration) string { return strconv.FormatInt(now.Add(d).Unix(), 10) }
	for _, c := range []struct {
		name   string
		status int
		header map[string]string
		body   string
		want   time.Duration // zero: no limit
	}{
		{"GitHub, secondary", 403, map[string]string{"Retry-After": "60", "X-RateLimit-Remaining": "12", "X-RateLimit-Reset": in(time.Hour)}, "", time.Minute},
		{"GitHub, secondary as 429", 429, map[string]string{"Retry-After": "90"}, "", 90 * time.Second},
		{"GitHub, primary", 403, map[string]string{"X-RateLimit-Remaining": "0", "X-RateLimit-Reset": in(20 * time.Minute)}, "API rate limit exceeded for user", 20 * time.Minute},
		{"GitHub, words alone", 403, map[string]string{"X-RateLimit-Remaining": "4000", "X-RateLimit-Reset": in(40 * time.Minute)}, "You have exceeded a secondary rate limit", time.Minute},
		{"GitHub, no permission", 403, map[string]string{"X-RateLimit-Remaining": "4000", "X-RateLimit-Reset": in(time.Hour)}, "Resource not accessible by integration", 0},
		{"GitLab", 429, map[string]string{"Retry-After": "30", "RateLimit-Reset": in(time.Minute)}, "", 30 * time.Second},
		{"GitLab, without Retry-After", 429, map[string]string{"RateLimit-Remaining": "0", "RateLimit-Reset": in(2 * time.Minute)}, "", 2 * time.Minute},
		{"a proxy, with a date", 503, map[string]string{"Retry-After": now.Add(3 * time.Minute).Format(http.TimeFormat)}, "", 3 * time.Minute},
		{"a proxy, down", 503, nil, "", 0},
		{"a limit without a time", 429, nil, "", time.Minute},
		{"the year 3000", 429, map[string]string{"X-RateLimit-Reset": "32503680000"}, "", time.Minute},
		{"a month", 429, map[string]string{"Retry-After": "2592000"}, "", time.Hour},
		{"in the past", 429, map[string]string{"X-RateLimit-Reset": in(-time.Minute)}, "", time.Second},
		{"nonsense", 429, map[string]string{"Retry-After": "-7", "X-RateLimit-Reset": "soon"}, "", time.Minute},
		{"not found", 404, map[string]string{"Retry-After": "60"}, "rate limit", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			header := http.Header{}
			for k, v := range c.header {
				header.Set(k, v)
			}
			until, limited := parseRateLimit(&http.Response{StatusCode: c.status, Header: header}, []byte(c.body), now)
			var got time.Duration
			if limited {
				got = until.Sub(now)
			}
			if got != c.want {
				t.Errorf("rate limited for %v, want %v", got, c.want)
			}
		})
	}
}

// recordingTransport records each request and answers it with respond.
type recordingTransport struct {
	requests []*http.Request
	respond  func(*http.Request) (*http.Response, error)
}

func (a *recordingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	a.requests = append(a.requests, req)
	return a.respond(req)
}

func newResponse(status int, header http.Header, body string) *http.Response {
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}
}

type staticToken string

func (w staticToken) token(context.Context) (string, error) { return string(w), nil }

func newTestClient(host *recordingTransport) *http.Client {
	return &http.Client{
		Transport:     &apiTransport{origin: &url.URL{Scheme: "https", Host: "git.example.com"}, cred: staticToken("s3cret"), next: host},
		CheckRedirect: checkRedirect,
	}
}

func send(t *testing.T, c *http.Client, method, address string) error {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func TestRateLimitedClientSendsNoRequestsUntilTheLimitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := &recordingTransport{respond: func(*http.Request) (*http.Response, error) {
			return newResponse(429, http.Header{"Retry-After": {"60"}}, ""), nil
		}}
		client := newTestClient(host)
		err := send(t, client, http.MethodGet, "https://git.example.com/a")
		limited, ok := errors.AsType[*Error](err)
		if !ok || !errors.Is(err, ErrRateLimited) || !limited.Until.Equal(time.Now().Add(time.Minute)) {
			t.Fatalf("error = %v, want ErrRateLimited for one minute", err)
		}
		host.respond = func(*http.Request) (*http.Response, error) { return newResponse(200, nil, ""), nil }
		time.Sleep(59 * time.Second)
		if err := send(t, client, http.MethodGet, "https://git.example.com/b"); !errors.Is(err, ErrRateLimited) || len(host.requests) != 1 {
			t.Errorf("during the rate limit: got %d requests and error %v, want 1 request and ErrRateLimited", len(host.requests), err)
		}
		time.Sleep(time.Second)
		if err := send(t, client, http.MethodGet, "https://git.example.com/c"); err != nil || len(host.requests) != 2 {
			t.Errorf("after the rate limit: got %d requests and error %v, want 2 requests and no error", len(host.requests), err)
		}
	})
}

func TestALimitOnCommentsStopsOnlyComments(t *testing.T) {
	for name, c := range map[string]struct {
		header      http.Header
		wantLimited bool
	}{
		"a secondary limit lets statuses pass": {header: http.Header{"Retry-After": {"60"}}},
		"a spent quota stops everything":       {header: http.Header{"X-Ratelimit-Remaining": {"0"}}, wantLimited: true},
	} {
		t.Run(name, func(t *testing.T) {
			host := &recordingTransport{respond: func(*http.Request) (*http.Response, error) { return newResponse(403, c.header, ""), nil }}
			client := newTestClient(host)
			_ = send(t, client, http.MethodPost, "https://git.example.com/issues/7/comments")
			host.respond = func(*http.Request) (*http.Response, error) { return newResponse(200, nil, ""), nil }

			if err := send(t, client, http.MethodPatch, "https://git.example.com/issues/comments/1"); !errors.Is(err, ErrRateLimited) {
				t.Errorf("the edit of a comment returned %v, want ErrRateLimited", err)
			}
			for method, path := range map[string]string{http.MethodPost: "/statuses/abc", http.MethodGet: "/issues/7/comments"} {
				if err := send(t, client, method, "https://git.example.com"+path); errors.Is(err, ErrRateLimited) != c.wantLimited {
					t.Errorf("%s %s returned %v", method, path, err)
				}
			}
		})
	}
}

func TestTokenIsNotSentToAnotherOrigin(t *testing.T) {
	for _, to := range []string{"https://evil.example/steal", "http://git.example.com/clear", "https://git.example.com:8443/other",
		"//evil.example/steal", "https://git.example.com@evil.example/steal", "https://git.example.com.evil.example/steal"} {
		host := &recordingTransport{respond: func(*http.Request) (*http.Response, error) {
			return newResponse(302, http.Header{"Location": {to}}, ""), nil
		}}
		err := send(t, newTestClient(host), http.MethodGet, "https://git.example.com/a")
		if !errors.Is(err, ErrMoved) || len(host.requests) != 1 {
			t.Errorf("redirect to %s: got %d requests and error %v, want 1 request and ErrMoved", to, len(host.requests), err)
		}
	}
}

func TestWriteToAMovedRepositoryArrivesOrNamesTheFlag(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		body   string
		want   error
	}{
		"Gitea":                  {status: 301},
		"GitHub":                 {status: 307},
		"GitLab":                 {status: 405, body: `{"message":"Non GET methods are not allowed for moved projects"}`, want: ErrMoved},
		"302 would become a GET": {status: 302, want: ErrMoved},
		"303 would become a GET": {status: 303, want: ErrMoved},
		"another 405":            {status: 405, want: ErrRejected},
	} {
		t.Run(name, func(t *testing.T) {
			arrived := ""
			host := &recordingTransport{respond: func(req *http.Request) (*http.Response, error) {
				if req.URL.Path == "/old" {
					return newResponse(c.status, http.Header{"Location": {"/new"}}, c.body), nil
				}
				body, err := io.ReadAll(req.Body)
				arrived = req.Method + " " + string(body)
				return newResponse(200, nil, ""), err
			}}
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://git.example.com/old", strings.NewReader("status"))
			if err != nil {
				t.Fatal(err)
			}

			resp, err := newTestClient(host).Do(req)
			if !errors.Is(err, c.want) {
				t.Fatalf("error = %v, want %v", err, c.want)
			}
			if err != nil {
				return
			}
			defer resp.Body.Close()
			if arrived != "POST status" {
				t.Errorf("the new address got %q, want the POST with its body", arrived)
			}
		})
	}
}

func TestAppTokenForAnUnknownRepositoryNamesTheFlag(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600); err != nil {
		t.Fatal(err)
	}
	addr, err := resolveAddress(Config{Repository: "https://github.com/acme/old.git"})
	if err != nil {
		t.Fatal(err)
	}
	addr.transport = &recordingTransport{respond: func(*http.Request) (*http.Response, error) {
		return newResponse(422, nil, `{"message":"no such repository"}`), nil
	}}

	_, err = addr.newInstallation(App{ID: 1, Installation: 2, KeyFile: file}).token(t.Context())
	if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "--repo") {
		t.Errorf("error = %v, want ErrRefused that names --repo", err)
	}
}

func TestErrorIncludesTheHostsMessageAndRedactsTheToken(t *testing.T) {
	host := &recordingTransport{respond: func(req *http.Request) (*http.Response, error) {
		return newResponse(422, nil, `{"message":"bad\ncredential `+req.Header.Get("Authorization")+`","errors":[{"field":"state"}]}`), nil
	}}
	err := send(t, newTestClient(host), http.MethodGet, "https://git.example.com/a?x=y")
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		t.Fatal(err)
	}
	want := `the Git host rejects the request as invalid (HTTP 422): bad credential Bearer (our token): [{"field":"state"}]`
	if diff := cmp.Diff(want, refused.Error()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if strings.Contains(err.Error(), "s3cret") {
		t.Error(err)
	}
}

func TestHTTPErrorsAreClassified(t *testing.T) {
	for status, want := range map[int]error{
		400: ErrRejected, 401: ErrRefused, 403: ErrRefused, 404: ErrNotFound, 409: ErrUnavailable, 410: ErrNotFound,
		413: ErrRejected, 422: ErrRejected, 429: ErrRateLimited, 500: ErrUnavailable, 502: ErrUnavailable, 599: ErrUnavailable,
	} {
		host := &recordingTransport{respond: func(*http.Request) (*http.Response, error) {
			return newResponse(status, http.Header{}, "<html>"+strings.Repeat("x", 1<<20)), nil
		}}
		if err := send(t, newTestClient(host), http.MethodGet, "https://git.example.com/"); !errors.Is(err, want) || len(err.Error()) > 400 {
			t.Errorf("HTTP %d: error = %.500v, want this status's error class and at most 400 bytes", status, err)
		}
	}
}

// endlessReader is a response body that never ends.
type endlessReader struct{ read int64 }

func (e *endlessReader) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = ' '
	}
	e.read += int64(len(p))
	return len(p), nil
}

func TestEndlessResponseIsReadOnlyUpToTheLimit(t *testing.T) {
	body := &endlessReader{}
	host := &recordingTransport{respond: func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)}, nil
	}}
	err := send(t, newTestClient(host), http.MethodGet, "https://git.example.com/")
	if !errors.Is(classifyError(t.Context(), err), ErrTooLarge) || body.read > maxResponseBytes {
		t.Errorf("read %d bytes with error %v, want at most maxResponseBytes and ErrTooLarge", body.read, err)
	}
}

func TestTokenIsReloadedWhenItsFileChanges(t *testing.T) {
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = append(got, r.Header.Get("Authorization"))
		w.Write([]byte(`{}`))
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	at, err := resolveAddress(Config{Repository: server.URL + "/a/b", Kind: Gitea})
	if err != nil {
		t.Fatal(err)
	}
	client := at.newHTTPClient(tokenFile(file))
	if err := send(t, client, http.MethodGet, server.URL); !errors.Is(err, ErrCredential) {
		t.Errorf("missing token file: error = %v, want ErrCredential", err)
	}
	for _, token := range []string{"first\n", "second"} {
		if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := send(t, client, http.MethodGet, server.URL); err != nil {
			t.Fatal(err)
		}
	}
	for _, bad := range []string{"", " \n", "two words", "a\nb", "a\x00b", strings.Repeat("x", maxSecretFile+1)} {
		if err := os.WriteFile(file, []byte(bad), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := send(t, client, http.MethodGet, server.URL); !errors.Is(err, ErrCredential) || strings.Contains(err.Error(), "words") {
			t.Errorf("token %.10q: error = %v, want ErrCredential without the file's content", bad, err)
		}
	}
	if diff := cmp.Diff([]string{"Bearer first", "Bearer second"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func (staticToken) invalidate() {}
