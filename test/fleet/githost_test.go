//go:build integration

package fleet

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

// A gitHost serves a monorepo as acme/clusters with git http-backend, and as much of GitHub's API as a review needs.
type gitHost struct {
	url string
	// sent counts the bytes of Git's responses.
	sent atomic.Int64

	mu       sync.Mutex
	base     string
	pulls    []jsonObject
	statuses map[[2]string]string // by commit and context
}

type jsonObject = map[string]any

func startGitHost(r *monorepo) *gitHost {
	h := &gitHost{base: r.git("rev-parse", "main"), statuses: map[[2]string]string{}}
	backend := &cgi.Handler{
		Root: "/acme",
		Path: filepath.Join(r.git("--exec-path"), "git-http-backend"),
		Env:  []string{"GIT_PROJECT_ROOT=" + filepath.Dir(r.dir), "GIT_HTTP_EXPORT_ALL=1"},
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/acme/", func(w http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body) // package cgi refuses a chunked body
		request.Body = io.NopCloser(bytes.NewReader(body))
		request.ContentLength = int64(len(body))
		request.TransferEncoding = nil
		backend.ServeHTTP(countingWriter{w, &h.sent}, request)
	})
	mux.HandleFunc("/api/v3/", func(w http.ResponseWriter, request *http.Request) { json.NewEncoder(w).Encode(h.answer(request)) })

	server := httptest.NewServer(mux)
	r.t.Cleanup(server.Close)
	h.url = server.URL + "/acme/" + filepath.Base(r.dir)
	return h
}

func (h *gitHost) answer(r *http.Request) any {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch path := strings.TrimPrefix(r.URL.Path, "/api/v3/repos/acme/clusters"); {
	case path == "/api/v3/user":
		return jsonObject{"login": "quorate"}
	case path == "/branches/main":
		return jsonObject{"commit": jsonObject{"sha": h.base}}
	case path == "/pulls" && r.FormValue("page") == "1":
		return h.pulls
	case strings.HasPrefix(path, "/statuses/"):
		var status struct{ Context, State, Description string }
		json.NewDecoder(r.Body).Decode(&status)
		h.statuses[[2]string{filepath.Base(path), status.Context}] = status.State + ": " + status.Description
	case r.Method == http.MethodGet:
		return []jsonObject{}
	}
	return jsonObject{"id": 1}
}

// openPull makes a pull request the only open one.
func (h *gitHost) openPull(number int, base, head string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.base = base
	h.pulls = []jsonObject{{"number": number, "head": jsonObject{"sha": head}, "base": jsonObject{"ref": "main"}}}
}

// status returns "state: description", or "" if there is no such status.
func (h *gitHost) status(commit, context string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.statuses[[2]string{commit, context}]
}

type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.bytes.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}
