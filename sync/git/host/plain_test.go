package host_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
)

func TestPlainGitContract(t *testing.T) {
	g := &plainGitFixture{dir: filepath.Join(t.TempDir(), "clusters.git")}
	g.git(t, "init", "--quiet", "--bare", "--initial-branch=main", g.dir)
	tree := g.git(t, "-C", g.dir, "mktree")
	g.tip = g.git(t, "-C", g.dir, "commit-tree", "-m", "Add a cluster", tree)
	g.git(t, "-C", g.dir, "update-ref", "refs/heads/main", g.tip)
	runStatusContractTests(t, g)
}

func TestPlainGitHasNoAPI(t *testing.T) {
	cfg := host.Config{Repository: "/srv/git/clusters.git"}
	if _, err := host.OpenAPI(cfg); !errors.Is(err, host.ErrNotFound) {
		t.Errorf("OpenAPI() = %v, want ErrNotFound", err)
	}

	h, err := host.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if api := host.WithShard(host.WhileLeading(host.API(h), nil), "east"); api != nil {
		t.Errorf("the API is %T, want nil", api)
	}
}

// plainGitFixture is a bare repository in a local folder.
type plainGitFixture struct {
	dir, tip string
}

func (g *plainGitFixture) git(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null",
		"GIT_AUTHOR_NAME=Bob", "GIT_AUTHOR_EMAIL=b@example.com", "GIT_COMMITTER_NAME=Bob", "GIT_COMMITTER_EMAIL=b@example.com")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

func (g *plainGitFixture) openStatuses(t *testing.T) host.StatusHost {
	t.Helper()
	repo, err := gitrepo.Open(gitrepo.Config{URL: g.dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	h, err := host.Open(host.Config{Repository: g.dir, Notes: commitstatus.NewNotes(repo)})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func (g *plainGitFixture) mainTip(*testing.T) string { return g.tip }

func (g *plainGitFixture) statuses(t *testing.T, commit string) map[string]string {
	t.Helper()
	seen := map[string]string{}
	for line := range strings.Lines(g.git(t, "-C", g.dir, "notes", "--ref=quorate", "show", commit)) {
		context, status, _ := strings.Cut(line, ": ")
		seen[context] = status[:strings.LastIndex(status, " (")]
	}
	return seen
}

func (g *plainGitFixture) faults() faultInjector { return dirFaults{g.dir} }

// dirFaults simulates every kind of outage by renaming the repository's folder.
type dirFaults struct{ dir string }

func (a dirFaults) clear()                 { _ = os.Rename(a.dir+".away", a.dir) } // fails if the folder was not renamed
func (dirFaults) rateLimitNames() []string { return nil }
func (dirFaults) rateLimit(string)         {}
func (a dirFaults) hang()                  { a.badGateway() }
func (a dirFaults) badGateway()            { _ = os.Rename(a.dir, a.dir+".away") }
func (a dirFaults) dropConnections()       { a.badGateway() }
func (dirFaults) requestCount(string) int  { return 0 }
