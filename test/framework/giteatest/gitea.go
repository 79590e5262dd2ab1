package giteatest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// startTimeout limits the wait for Gitea to start. It is generous, because the tests of other packages run at the same time.
const startTimeout = 2 * time.Minute

// Server is a running Gitea.
type Server struct {
	URL     string // without a trailing slash
	config  string // the path of app.ini
	dir     string
	program string
}

// User is a Gitea account and its access token.
type User struct {
	Name, Token string

	server *Server
}

// Start runs a Gitea server until the test ends. The binary that make builds has no style sheets. For screenshots, set
// QUORATE_GITEA to the path of a release binary.
func Start(t testing.TB) *Server {
	t.Helper()
	s := &Server{program: testprocess.Require(t, "gitea/gitea"), dir: t.TempDir()}
	port := testprocess.FreePort(t)
	s.URL = fmt.Sprintf("http://127.0.0.1:%d", port)
	s.writeConfig(t, port)
	s.program = cmp.Or(os.Getenv("QUORATE_GITEA"), s.program)
	testprocess.Run(t, s.command(context.WithoutCancel(t.Context()), "web"))
	s.waitUntilHealthy(t)
	return s
}

// configTemplate is the app.ini. It disables what the tests do not need: mail, SSH, indexing, cron and actions. Webhooks can be
// sent only to loopback.
const configTemplate = `
APP_NAME = test
RUN_MODE = prod
WORK_PATH = %[1]s
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true

[server]
PROTOCOL = http
HTTP_ADDR = 127.0.0.1
HTTP_PORT = %[2]d
ROOT_URL = http://127.0.0.1:%[2]d/
STATIC_ROOT_PATH = %[3]s
APP_DATA_PATH = %[1]s/data
OFFLINE_MODE = true
DISABLE_SSH = true

[database]
DB_TYPE = sqlite3
PATH = %[1]s/gitea.db
SQLITE_JOURNAL_MODE = WAL

[repository]
ROOT = %[1]s/repositories
DEFAULT_BRANCH = main

[security]
INSTALL_LOCK = true
SECRET_KEY = not-a-secret
INTERNAL_TOKEN = eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJuYmYiOjE3MDAwMDAwMDB9.nAqM-rdV84xyZ0wgUQc4y6GcWaRk6XFbwA4lrZzbHmY
PASSWORD_HASH_ALGO = pbkdf2_v2

[service]
DISABLE_REGISTRATION = true

[webhook]
ALLOWED_HOST_LIST = loopback
DELIVER_TIMEOUT = 10

[indexer]
ISSUE_INDEXER_TYPE = db

[cron]
ENABLED = false

[actions]
ENABLED = false

[packages]
ENABLED = false

[mailer]
ENABLED = false

[log]
MODE = console
LEVEL = Warn
`

func (s *Server) writeConfig(t testing.TB, port int) {
	t.Helper()
	// A build from source has a link to its templates next to the binary. A release has them built in.
	static, _ := filepath.EvalSymlinks(filepath.Join(filepath.Dir(s.program), "static"))
	s.config = filepath.Join(s.dir, "app.ini")
	if err := os.WriteFile(s.config, fmt.Appendf(nil, configTemplate, s.dir, port, static), 0o600); err != nil {
		t.Fatal(err)
	}
}

// command returns a gitea command that uses this server's configuration and ignores the user's.
func (s *Server) command(ctx context.Context, args ...string) *exec.Cmd {
	process := exec.CommandContext(ctx, s.program, append(args, "--config", s.config)...)
	process.Env = append(os.Environ(), "HOME="+s.dir, "GITEA_WORK_DIR="+s.dir, "GIT_CONFIG_NOSYSTEM=1")
	return process
}

func (s *Server) waitUntilHealthy(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/api/healthz", nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatal("Gitea did not start")
		}
	}
}

// CreateUser creates an account with an access token that has all scopes.
func (s *Server) CreateUser(t testing.TB, name string) User {
	t.Helper()
	out, err := s.command(t.Context(), "admin", "user", "create", "--username", name, "--email", name+"@example.com",
		"--random-password", "--must-change-password=false", "--access-token", "--access-token-scopes", "all").CombinedOutput()
	if err != nil {
		t.Fatalf("create %s: %v\n%s", name, err, out)
	}
	_, rest, found := strings.Cut(string(out), "Access token was successfully created")
	fields := strings.Fields(rest)
	if !found || len(fields) == 0 {
		t.Fatalf("create %s: no token in\n%s", name, out)
	}
	return User{Name: name, Token: fields[len(fields)-1], server: s}
}

// ResetPassword sets and returns a random password for the user, for signing in with a browser.
func (p User) ResetPassword(t testing.TB) string {
	t.Helper()
	password := rand.Text()
	out, err := p.server.command(t.Context(), "admin", "user", "change-password", "--username", p.Name, "--password", password, "--must-change-password=false").CombinedOutput()
	if err != nil {
		t.Fatalf("set the password of %s: %v\n%s", p.Name, err, out)
	}
	return password
}

// Do sends an API request as the user, and decodes the response into out unless out is nil. An error response fails the test.
func (p User) Do(t testing.TB, method, path string, in, out any) {
	t.Helper()
	var body io.Reader
	if in != nil {
		text, err := json.Marshal(in)
		if err != nil {
			t.Fatal(err)
		}
		body = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(t.Context(), method, p.server.URL+"/api/v1"+path, body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "token "+p.Token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: %s %v\n%s", method, path, resp.Status, err, text)
	}
	if out != nil {
		if err := json.Unmarshal(text, out); err != nil {
			t.Fatalf("%s %s: %v\n%s", method, path, err, text)
		}
	}
}

// GitURL returns the URL of a repository with the user's credentials, for the git command.
func (p User) GitURL(repository string) string {
	return strings.Replace(p.server.URL, "://", "://"+p.Name+":"+p.Token+"@", 1) + "/" + repository + ".git"
}
