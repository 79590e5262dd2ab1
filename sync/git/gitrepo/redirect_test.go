package gitrepo

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// redirecting is a host that sends everybody who asks for a path to another address with the same path.
func redirecting(t *testing.T, to func(path string) string) (*httptest.Server, func() int) {
	t.Helper()
	var mu sync.Mutex
	asked := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		asked++
		mu.Unlock()
		http.Redirect(w, r, to(r.URL.Path)+"?"+r.URL.RawQuery, http.StatusFound)
	}))
	t.Cleanup(s.Close)
	return s, func() int { mu.Lock(); defer mu.Unlock(); return asked }
}

// Whoever has the redirect would have the token, and say what production is to be.
func TestNoServerIsAskedWhomTheHostOnlyNames(t *testing.T) {
	o := newOrigin(t)
	commit := o.commit(map[string]string{"a/c.yaml": "x"})
	stranger := o.serve("") // takes all, with or without credentials
	trusted, asked := redirecting(t, func(path string) string { return stranger.URL + path })
	r := openWith(t, Config{URL: trusted.URL + "/clusters.git", Dir: t.TempDir(), Auth: Auth{Token: "sekret"}})
	edit := func(string) string { return "note\n" }
	for name, exchange := range map[string]func() error{
		"a check":         func() error { _, err := r.Head(t.Context()); return err },
		"a fetch":         func() error { _, err := r.Fetch(t.Context(), "refs/heads/main"); return err },
		"a push":          func() error { return r.EditNote(t.Context(), "refs/notes/quorate", commit, edit) },
		"the second push": func() error { return r.EditNote(t.Context(), "refs/notes/quorate", commit, edit) },
	} {
		err := exchange()
		if !errors.Is(err, ErrRedirected) || !strings.Contains(err.Error(), trusted.URL) || !strings.Contains(err.Error(), stranger.URL) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if stranger.requests.Load() != 0 || asked() == 0 {
		t.Errorf("the stranger was asked %d times, the host %d", stranger.requests.Load(), asked())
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
		t.Errorf("head %s, want %s", got, commit)
	}
	for range 2 {
		if err := r.EditNote(t.Context(), "refs/notes/quorate", commit, func(old string) string { return old + "note\n" }); err != nil {
			t.Error(err)
		}
	}
}

func TestARedirectLoopIsAnError(t *testing.T) {
	host, requests := redirecting(t, func(path string) string { return path })
	r := openWith(t, Config{URL: host.URL + "/clusters.git", Dir: t.TempDir()})
	_, err := r.Head(t.Context())
	if err == nil || !strings.Contains(err.Error(), "redirect loop") {
		t.Errorf("Head() = %v, want an error about a redirect loop", err)
	}
	if got := requests(); got != maxRedirects {
		t.Errorf("the host got %d requests, want %d", got, maxRedirects)
	}
}

func TestAPlaceIsSchemeNameAndPort(t *testing.T) {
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
			t.Errorf("%s → %s: %v", c.from, c.to, err)
		}
	}
}
