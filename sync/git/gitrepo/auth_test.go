package gitrepo

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAReplacedCredentialIsUsedAtTheNextPoll(t *testing.T) {
	o := newOrigin(t)
	o.commit(map[string]string{"a.yaml": "a"})
	token := "first"
	getCredentials := func(context.Context) (string, string, error) { return "x", token, nil }
	r := openWith(t, Config{URL: o.serve("second").url(), Dir: t.TempDir(), Auth: Auth{GetCredentials: getCredentials}})
	if _, err := r.Head(t.Context()); !errors.Is(err, ErrAuth) {
		t.Errorf("Head() with the old token = %v, want ErrAuth", err)
	}
	token = "second"
	if _, err := r.Head(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestTokenIsSentAsThePasswordOfTheURLsUser(t *testing.T) {
	for url, want := range map[string]string{"https://git.example.com/a/b": "git", "https://ada@git.example.com/a/b": "ada"} {
		endpoint, err := transport.NewEndpoint(url)
		if err != nil {
			t.Fatal(err)
		}
		method, err := Auth{Token: "hush"}.authMethod(t.Context(), endpoint)
		if as, ok := method.(*githttp.BasicAuth); err != nil || !ok || as.Username != want || as.Password != "hush" {
			t.Errorf("%s: authMethod() = %v, %v; want basic auth with the URL's user (or git) and the token", url, method, err)
		}
	}
}

func TestNoSecretGoesOverPlainHTTP(t *testing.T) {
	for name, a := range map[string]Auth{
		"token": {Token: "x"},
		"asked": {GetCredentials: func(context.Context) (string, string, error) { return "", "", nil }},
	} {
		if _, err := Open(Config{URL: "http://git.example.com/a/b", Dir: t.TempDir(), Auth: a}); err == nil || !strings.Contains(err.Error(), "only sent over https") {
			t.Errorf("%s: Open() = %v, want an error that credentials are only sent over https", name, err)
		}
	}
}

func TestAnSSHKeyMayHaveAPassphraseInAFile(t *testing.T) {
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte("open sesame"))
	if err != nil {
		t.Fatal(err)
	}
	file := writeFile(t, string(pem.EncodeToMemory(block)))
	for name, c := range map[string]struct {
		passphrase string // path of the passphrase file
		opens      bool
	}{
		"the right one":  {writeFile(t, "open sesame\n"), true},
		"a wrong one":    {writeFile(t, "open barley"), false},
		"none":           {"", false},
		"a missing file": {"/no/such/file", false},
	} {
		s := sshAuth{Auth: Auth{SSHKeyFile: file, SSHPassphraseFile: c.passphrase}}
		if _, err := s.publicKeyAuth(gitssh.HostKeyCallbackHelper{}); (err == nil) != c.opens {
			t.Errorf("%s: publicKeyAuth() = %v, want success only with the right passphrase", name, err)
		}
	}
}

func TestAnInvalidURLIsReportedWithoutItsPassword(t *testing.T) {
	for _, password := range []string{"hush%zz", "hush/hush", "hush hush@hush"} {
		_, err := Open(Config{URL: "https://ada:" + password + "@git.example.com/a/b", Dir: t.TempDir()})
		if err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("Open() with the password %q = %v, want an error without it", password, err)
		}
	}
}

// newRedirectServer starts a server that redirects each request to to(path). It also returns a function that counts the requests.
func newRedirectServer(t *testing.T, to func(path string) string) (*httptest.Server, func() int) {
	t.Helper()
	var mu sync.Mutex
	requests := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests++
		mu.Unlock()
		http.Redirect(w, r, to(r.URL.Path)+"?"+r.URL.RawQuery, http.StatusFound)
	}))
	t.Cleanup(s.Close)
	return s, func() int { mu.Lock(); defer mu.Unlock(); return requests }
}

// The target of such a redirect would receive the token and could decide what is applied to production.
func TestRedirectToAnotherHostIsNotFollowed(t *testing.T) {
	o := newOrigin(t)
	commit := o.commit(map[string]string{"a/c.yaml": "x"})
	otherHost := o.serve("") // requires no token
	trusted, requests := newRedirectServer(t, func(path string) string { return otherHost.URL + path })
	r := openWith(t, Config{URL: trusted.URL + "/clusters.git", Dir: t.TempDir(), Auth: Auth{Token: "sekret"}})
	edit := func(string) string { return "note\n" }
	for name, operation := range map[string]func() error{
		"a check":         func() error { _, err := r.Head(t.Context()); return err },
		"a fetch":         func() error { _, err := openPulls(t, r).Fetch(t.Context(), "refs/pull/7/head", ""); return err },
		"a push":          func() error { return r.EditNote(t.Context(), "refs/notes/quorate", commit, edit) },
		"the second push": func() error { return r.EditNote(t.Context(), "refs/notes/quorate", commit, edit) },
	} {
		err := operation()
		if !errors.Is(err, ErrRedirected) || !strings.Contains(err.Error(), trusted.URL) || !strings.Contains(err.Error(), otherHost.URL) {
			t.Errorf("%s: error = %v, want ErrRedirected with the URLs of both hosts", name, err)
		}
	}
	if otherHost.requests.Load() != 0 || requests() == 0 {
		t.Errorf("the redirect target got %d requests and the configured host %d, want none and at least one", otherHost.requests.Load(), requests())
	}
}

func TestARepositoryThatWasRenamedOnItsHostIsFollowed(t *testing.T) {
	o := newOrigin(t)
	commit := o.commit(map[string]string{"a/c.yaml": "x"})
	git := o.serve("sekret")
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/old.git/") {
			http.Redirect(w, r, strings.Replace(r.URL.String(), "old", "clusters", 1), http.StatusMovedPermanently)
			return
		}
		git.Config.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(host.Close)
	r := openWith(t, Config{URL: host.URL + "/old.git", Dir: t.TempDir(), Auth: Auth{Token: "sekret"}})
	if got := head(t, r).Hash; got != commit {
		t.Errorf("head = %s, want %s", got, commit)
	}
	for range 2 {
		if err := r.EditNote(t.Context(), "refs/notes/quorate", commit, func(old string) string { return old + "note\n" }); err != nil {
			t.Error(err)
		}
	}
}

// The limit is go-git's. A client with its own CheckRedirect loses that of net/http.
func TestRedirectLoopIsAnError(t *testing.T) {
	host, _ := newRedirectServer(t, func(path string) string { return path })
	r := openWith(t, Config{URL: host.URL + "/clusters.git", Dir: t.TempDir()})
	_, err := r.Head(t.Context())
	if err == nil || !strings.Contains(err.Error(), "too many redirects") {
		t.Errorf("Head() = %v, want an error about too many redirects", err)
	}
}

func TestRedirectMustKeepSchemeHostAndPort(t *testing.T) {
	for _, c := range []struct {
		from, to string
		same     bool
	}{
		{"https://git.example.com/a", "https://GIT.example.com:443/b", true},
		{"https://git.example.com/a", "http://git.example.com/a", false},
		{"https://git.example.com/a", "https://git.example.com:8443/a", false},
		{"https://git.example.com/a", "https://git.example.com.evil.org/a", false},
		{"http://git.example.com/a", "https://git.example.com/a", false},
	} {
		from, to := httptest.NewRequest(http.MethodGet, c.from, nil), httptest.NewRequest(http.MethodGet, c.to, nil)
		if err := checkRedirect(to, []*http.Request{from}); (err == nil) != c.same {
			t.Errorf("redirect from %s to %s: error = %v, want an error only if scheme, host or port differ", c.from, c.to, err)
		}
	}
}
