package gitrepo

import (
	"io"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sort"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// origin is a bare repository that a test writes object by object, so it can contain objects that git would refuse to create.
type origin struct {
	t    testing.TB
	dir  string
	repo *git.Repository
}

func newOrigin(t testing.TB) *origin {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "clusters.git")
	repo, err := git.PlainInit(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	o := &origin{t, dir, repo}
	o.setRef(plumbing.NewSymbolicReference(plumbing.HEAD, "refs/heads/main"))
	return o
}

// commit puts a commit with exactly these files on top of main.
func (o *origin) commit(files map[string]string) string {
	o.t.Helper()
	return o.commitTree(o.tree(files), o.head())
}

// forcePush replaces main with a single commit that has no parent.
func (o *origin) forcePush(files map[string]string) string {
	o.t.Helper()
	return o.commitTree(o.tree(files), plumbing.ZeroHash)
}

func (o *origin) head() plumbing.Hash {
	ref, err := o.repo.Reference("refs/heads/main", true)
	if err != nil {
		return plumbing.ZeroHash
	}
	return ref.Hash()
}

// tree writes the files as nested trees.
func (o *origin) tree(files map[string]string) plumbing.Hash {
	o.t.Helper()
	var entries []object.TreeEntry
	folders := map[string]map[string]string{}
	for name, data := range files {
		dir, rest, nested := strings.Cut(name, "/")
		if !nested {
			entries = append(entries, object.TreeEntry{Name: name, Mode: filemode.Regular, Hash: o.blob(data)})
			continue
		}
		if folders[dir] == nil {
			folders[dir] = map[string]string{}
		}
		folders[dir][rest] = data
	}
	for dir, inside := range folders {
		entries = append(entries, object.TreeEntry{Name: dir, Mode: filemode.Dir, Hash: o.tree(inside)})
	}
	return o.treeOf(entries...)
}

func (o *origin) treeOf(entries ...object.TreeEntry) plumbing.Hash {
	o.t.Helper()
	sort.Sort(object.TreeEntrySorter(entries))
	return o.writeObject(&object.Tree{Entries: entries})
}

func (o *origin) blob(data string) plumbing.Hash {
	o.t.Helper()
	e := o.repo.Storer.NewEncodedObject()
	e.SetType(plumbing.BlobObject)
	w, err := e.Writer()
	if err != nil {
		o.t.Fatal(err)
	}
	if _, err := w.Write([]byte(data)); err != nil {
		o.t.Fatal(err)
	}
	hash, err := o.repo.Storer.SetEncodedObject(e)
	if err != nil {
		o.t.Fatal(err)
	}
	return hash
}

func (o *origin) commitTree(tree, parent plumbing.Hash) string {
	o.t.Helper()
	by := object.Signature{Name: "Ada", Email: "ada@example.com", When: time.Unix(1_700_000_000, 0).UTC()}
	c := &object.Commit{Author: by, Committer: by, Message: "Change the clusters\n\nBody.\n", TreeHash: tree}
	if !parent.IsZero() {
		c.ParentHashes = []plumbing.Hash{parent}
	}
	hash := o.writeObject(c)
	o.setRef(plumbing.NewHashReference("refs/heads/main", hash))
	return hash.String()
}

func (o *origin) writeObject(obj object.Object) plumbing.Hash {
	o.t.Helper()
	e := o.repo.Storer.NewEncodedObject()
	if err := obj.Encode(e); err != nil {
		o.t.Fatal(err)
	}
	hash, err := o.repo.Storer.SetEncodedObject(e)
	if err != nil {
		o.t.Fatal(err)
	}
	return hash
}

func (o *origin) setRef(ref *plumbing.Reference) {
	o.t.Helper()
	if err := o.repo.Storer.SetReference(ref); err != nil {
		o.t.Fatal(err)
	}
}

// git runs the git binary in the repository and returns its output.
func (o *origin) git(args ...string) string {
	o.t.Helper()
	return runGit(o.t, "", append([]string{"-C", o.dir}, args...)...)
}

func runGit(t testing.TB, stdin string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null",
		"GIT_AUTHOR_NAME=Bob", "GIT_AUTHOR_EMAIL=bob@example.com", "GIT_COMMITTER_NAME=Bob", "GIT_COMMITTER_EMAIL=bob@example.com")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// webServer is git's own smart HTTP server in front of an origin.
type webServer struct {
	*httptest.Server
	requests atomic.Int64
	// sent counts the bytes of all responses. If failPacks is set, the server lists its refs but sends no pack.
	sent      atomic.Int64
	failPacks atomic.Bool
}

// serve serves the origin over HTTP. If token is not empty, the server requires it as the password.
func (o *origin) serve(token string) *webServer {
	o.t.Helper()
	o.git("config", "http.receivepack", "true")
	backend := &cgi.Handler{
		Path:   filepath.Join(strings.TrimSpace(runGit(o.t, "", "--exec-path")), "git-http-backend"),
		Env:    []string{"GIT_PROJECT_ROOT=" + filepath.Dir(o.dir), "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=test"},
		Stderr: io.Discard, // hides the errors of pushes that lose a race
	}
	s := &webServer{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if _, password, _ := r.BasicAuth(); password != token {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if s.failPacks.Load() && r.Method == http.MethodPost {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		backend.ServeHTTP(countingWriter{w, &s.sent}, r)
	}))
	o.t.Cleanup(s.Close)
	return s
}

type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.bytes.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

func (s *webServer) url() string { return s.URL + "/clusters.git" }

// open returns a Repo that follows main at url and has its own cache folder.
func open(t testing.TB, url string) *Repo {
	t.Helper()
	return openWith(t, Config{URL: url, Dir: t.TempDir()})
}

func openWith(t testing.TB, cfg Config) *Repo {
	t.Helper()
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func head(t *testing.T, r *Repo) Commit {
	t.Helper()
	c, err := r.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return c
}
