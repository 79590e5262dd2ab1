package chaos

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/cgi"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// Settings that the Git host and the service share.
const (
	gitRepository = "acme/clusters"
	gitToken      = "token-of-the-git-host"
	webhookSecret = "secret-of-the-webhooks"
)

// gitHost serves a repository over HTTP with git http-backend. It requires the token.
type gitHost struct {
	dir string
	// backend serves the repository without authentication.
	backend http.Handler
	// redirectTo, if set, is the URL to which requests with the token are redirected. redirected counts them.
	redirectTo atomic.Pointer[string]
	redirected atomic.Int64
}

func newGitHost(ctx context.Context, dir string) (*gitHost, error) {
	program, err := exec.LookPath("git")
	if err != nil {
		return nil, err
	}
	h := &gitHost{dir: filepath.Join(dir, gitRepository)}
	if err := os.MkdirAll(h.dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := h.git(ctx, "init", "--initial-branch=main"); err != nil {
		return nil, err
	}
	h.backend = &cgi.Handler{Path: program, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=quorate"}}
	return h, nil
}

func (h *gitHost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	switch target := h.redirectTo.Load(); {
	case password != gitToken:
		w.WriteHeader(http.StatusUnauthorized)
	case target != nil:
		h.redirected.Add(1)
		http.Redirect(w, r, *target+r.RequestURI, http.StatusFound)
	default:
		h.backend.ServeHTTP(w, r)
	}
}

// git runs a git command in the repository, ignoring the user's and the system's configuration.
func (h *gitHost) git(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-c", "user.name=Ann", "-c", "user.email=ann@example.com"}, args...)...)
	cmd.Dir, cmd.Env = h.dir, []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
	output, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, output)
	}
	return strings.TrimSpace(string(output)), nil
}

// commit writes a file on the branch, or deletes it if the text is empty.
func (h *gitHost) commit(ctx context.Context, file, text string) (hash string, err error) {
	if path := filepath.Join(h.dir, file); text == "" {
		err = os.Remove(path)
	} else if err = os.WriteFile(path+".new", []byte(text), 0o600); err == nil {
		err = os.Rename(path+".new", path) // an operator may be reading it
	}
	if err != nil {
		return "", err
	}
	for _, args := range [][]string{{"add", "--all"}, {"commit", "--allow-empty", "--message", "Change " + file}} {
		if _, err := h.git(ctx, args...); err != nil {
			return "", err
		}
	}
	return h.git(ctx, "rev-parse", "HEAD")
}

// newPushWebhook returns a signed push event in GitHub's format.
func newPushWebhook(ctx context.Context, url, commit, secret string) (*http.Request, error) {
	body := fmt.Sprintf(`{"ref": "refs/heads/main", "after": %q, "repository": {"full_name": %q}}`, commit, gitRepository)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	signature := hmac.New(sha256.New, []byte(secret))
	signature.Write([]byte(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-GitHub-Event", "push")
	r.Header.Set("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", signature.Sum(nil)))
	return r, nil
}

// startSlowWebhook sends the headers of a forged webhook, but never its body. It returns when the server asks for the body or
// rejects the request.
func startSlowWebhook(ctx context.Context, url string) (net.Conn, error) {
	r, err := newPushWebhook(ctx, url, "", "a guess")
	if err != nil {
		return nil, err
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", r.Host)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\nExpect: 100-continue\r\n", r.Host, r.ContentLength)
	_ = r.Header.Write(conn) // if this fails, so does the read below
	fmt.Fprint(conn, "\r\n")
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
