package host

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// listServer serves a paged list with ETags. It also sets every header that lets a client reuse a response without revalidation.
type listServer struct {
	item     string // format of an item, given its number
	items    int
	failure  int // status of every response, if set
	truncate bool
	// modified counts 200 responses, and notModified counts 304 responses.
	modified, notModified int
}

func (s *listServer) RoundTrip(req *http.Request) (*http.Response, error) {
	if s.failure != 0 {
		return newResponse(s.failure, http.Header{}, ""), nil
	}
	query := req.URL.Query()
	page, _ := strconv.Atoi(query.Get("page"))
	size, _ := strconv.Atoi(query.Get("per_page") + query.Get("limit"))
	var items []string
	for i := (page - 1) * size; i < min(page*size, s.items); i++ {
		items = append(items, fmt.Sprintf(s.item, i+1))
	}
	body := "[" + strings.Join(items, ",") + "]\n"
	if strings.Contains(req.URL.Path, "/branches/") {
		body = "{}"
	}
	header := http.Header{}
	header.Set("ETag", fmt.Sprintf(`W/"%x"`, sha256.Sum256([]byte(body))))
	header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	header.Set("Last-Modified", "Mon, 01 Jan 2024 00:00:00 GMT")
	header.Set("Cache-Control", "private, max-age=60, stale-if-error=600, stale-while-revalidate=600")
	header.Set("Vary", "Accept, Authorization")
	if req.Header.Get("If-None-Match") == header.Get("ETag") || req.Header.Get("If-Modified-Since") != "" {
		s.notModified++
		return newResponse(http.StatusNotModified, header, ""), nil
	}
	s.modified++
	if page > 0 && s.items > page*size {
		header.Set("Link", fmt.Sprintf(`<https://git.example.com/?page=%d>; rel="next"`, page+1))
		header.Set("X-Next-Page", strconv.Itoa(page+1))
	}
	resp := newResponse(http.StatusOK, header, "")
	resp.ContentLength = -1
	reader := iotest.HalfReader(strings.NewReader(body))
	if s.truncate {
		reader = io.MultiReader(strings.NewReader(body[:len(body)/2]), iotest.ErrReader(io.ErrUnexpectedEOF))
	}
	resp.Body = io.NopCloser(reader)
	return resp, nil
}

func TestReadsAreConditionalAndNeverStale(t *testing.T) {
	head := strings.Repeat("a", 40)
	likeGitHub := `{"number":%d,"head":{"sha":"` + head + `"},"base":{"ref":"main"}}`
	for _, c := range []struct {
		kind Kind
		item string
		page int
	}{
		{GitHub, likeGitHub, gitHubPageSize},
		{GitLab, `{"iid":%d,"sha":"` + head + `","target_branch":"main"}`, gitLabPageSize},
		{Gitea, likeGitHub, giteaPageSize},
	} {
		t.Run(string(c.kind), func(t *testing.T) {
			tokenFile := filepath.Join(t.TempDir(), "token")
			if err := os.WriteFile(tokenFile, []byte("s3cret"), 0o600); err != nil {
				t.Fatal(err)
			}
			server := &listServer{}
			h, err := OpenAPI(Config{Repository: "https://git.example.com/acme/clusters", Kind: c.kind, TokenFile: tokenFile, Transport: server})
			if err != nil {
				t.Fatal(err)
			}
			// Each list also reads the branch.
			for _, step := range []struct {
				name                  string
				server                listServer
				err                   error
				modified, notModified int
			}{
				{name: "first read", server: listServer{items: 2}, modified: 2},
				{name: "unchanged", server: listServer{items: 2}, notModified: 2},
				{name: "still unchanged", server: listServer{items: 2}, notModified: 2},
				{name: "changed", server: listServer{items: 3}, modified: 1, notModified: 1},
				{name: "outage", server: listServer{failure: http.StatusBadGateway}, err: ErrUnavailable},
				{name: "connection lost", server: listServer{items: c.page, truncate: true}, err: ErrUnavailable, modified: 1},
				{name: "a full page", server: listServer{items: c.page}, modified: 1, notModified: 1},
				{name: "grown beyond an unchanged page", server: listServer{items: c.page + 1}, modified: 1, notModified: 2},
				{name: "two unchanged pages", server: listServer{items: c.page + 1}, notModified: 3},
				{name: "shrunk to an unchanged page", server: listServer{items: c.page}, modified: 1, notModified: 2},
				{name: "access revoked", server: listServer{failure: http.StatusUnauthorized}, err: ErrRefused},
			} {
				*server = step.server
				server.item = c.item
				pulls, err := h.PullRequests(t.Context(), "main")
				if !errors.Is(err, step.err) || err == nil && len(pulls) != server.items {
					t.Errorf("%s: got %d pull requests and want %d, or unexpected error %v", step.name, len(pulls), server.items, err)
				}
				if server.modified != step.modified || server.notModified != step.notModified {
					t.Errorf("%s: unexpected response counts: %d with a body, %d not modified", step.name, server.modified, server.notModified)
				}
			}
		})
	}
}

func TestLargeResponsesAreNotCachedAndHugeOnesAreRefused(t *testing.T) {
	for size, want := range map[int]error{maxCachedBody + 1: nil, maxResponseBytes + 1: ErrTooLarge} {
		server := &recordingTransport{respond: func(*http.Request) (*http.Response, error) {
			return newResponse(http.StatusOK, http.Header{"Etag": {`"1"`}}, strings.Repeat(" ", size)), nil
		}}
		at := address{provider: gitHubProvider{}, web: &url.URL{Scheme: "https", Host: "git.example.com"}, transport: server}
		client := at.newHTTPClient(nil)
		for range 2 {
			err := at.wrapError(t.Context(), "read", send(t, client, http.MethodGet, "https://git.example.com/"))
			if !errors.Is(err, want) {
				t.Errorf("response of %d bytes: error = %v, want ErrTooLarge only above maxResponseBytes", size, err)
			}
		}
		if etag := server.requests[1].Header.Get("If-None-Match"); etag != "" {
			t.Errorf("a response of %d bytes was cached, want it not cached", size)
		}
	}
}

func TestCacheEvictsTheLeastRecentlyUsedEntry(t *testing.T) {
	cache := newResponseCache(30)
	for _, key := range []string{"a", "b", "c", "a", "a", "d"} {
		cache.Set(key, make([]byte, 10))
	}
	for key, want := range map[string]bool{"a": true, "b": false, "c": true, "d": true} {
		if _, got := cache.Get(key); got != want {
			t.Errorf("key %s: cached = %v, want the opposite", key, got)
		}
	}
}
