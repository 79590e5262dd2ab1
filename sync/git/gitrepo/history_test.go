package gitrepo

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/testsize"
)

// workingCopy is a Git working copy that is changed with the git binary. Tests identify commits by their subjects.
type workingCopy struct {
	t   *testing.T
	dir string
}

func newWorkingCopy(t *testing.T) workingCopy {
	b := workingCopy{t, t.TempDir()}
	b.git("init", "--quiet", "--initial-branch=main")
	b.commit("applied", "clusters/a/cluster.yaml", "clusters/b/cluster.yaml", "notes")
	return b
}

func (b workingCopy) git(args ...string) string {
	b.t.Helper()
	cmd := exec.CommandContext(b.t.Context(), "git", args...)
	cmd.Dir = b.dir
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "GIT_TERMINAL_PROMPT=0",
		"GIT_AUTHOR_NAME=Bob", "GIT_AUTHOR_EMAIL=b@example.com", "GIT_COMMITTER_NAME=Ada", "GIT_COMMITTER_EMAIL=a@example.com")
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// commit writes the subject into each of the files and commits them.
func (b workingCopy) commit(subject string, files ...string) {
	b.t.Helper()
	for _, file := range files {
		path := filepath.Join(b.dir, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			b.t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(subject+"\n"), 0o600); err != nil {
			b.t.Fatal(err)
		}
	}
	b.git("add", "--all")
	b.git("commit", "--quiet", "--message", subject)
}

// createTopicBranch creates a branch from main with two commits. The first changes all files, the second only the last one.
func (b workingCopy) createTopicBranch(name string, files ...string) {
	b.t.Helper()
	b.git("checkout", "--quiet", "-b", name, "main")
	b.commit(name+" first", files...)
	b.commit(name+" second", files[len(files)-1])
	b.git("checkout", "--quiet", "main")
}

// open returns a Repo that mirrors the working copy, after its first poll.
func (b workingCopy) open() *Repo {
	b.t.Helper()
	r, err := Open(Config{URL: b.dir, Dir: b.t.TempDir()})
	if err == nil {
		_, err = r.Head(b.t.Context())
	}
	if err != nil {
		b.t.Fatal(err)
	}
	return r
}

func isInClusterA(path string) bool { return strings.HasPrefix(path, "clusters/a/") }

func TestLastChangeForEachMergeStrategy(t *testing.T) {
	const a, other = "clusters/a/cluster.yaml", "clusters/b/cluster.yaml"
	for name, test := range map[string]struct {
		land func(b workingCopy)
		want string // the subject
	}{
		"a merge stands for all that it brings": {func(b workingCopy) {
			b.createTopicBranch("topic", a)
			b.git("merge", "--quiet", "--no-ff", "--message", "merged", "topic")
			b.commit("aside", other)
		}, "merged"},
		"a squash": {func(b workingCopy) {
			b.createTopicBranch("topic", other, a)
			b.git("merge", "--quiet", "--squash", "topic")
			b.git("commit", "--quiet", "--message", "squashed")
		}, "squashed"},
		"a fast-forward": {func(b workingCopy) {
			b.createTopicBranch("topic", a)
			b.git("merge", "--quiet", "--ff-only", "topic")
		}, "topic second"},
		"a removal": {func(b workingCopy) {
			b.git("rm", "--quiet", a)
			b.git("commit", "--quiet", "--message", "removed")
		}, "removed"},
		"the root commit": {func(b workingCopy) { b.commit("aside", other) }, "applied"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newWorkingCopy(t)
			test.land(b)
			commit, err := b.open().LastChange(Line{}, b.git("rev-parse", "HEAD"), isInClusterA)
			if err != nil {
				t.Fatal(err)
			}
			if got := b.git("show", "--no-patch", "--format=%s", commit); got != test.want {
				t.Errorf("LastChange() is the commit %q, want %q", got, test.want)
			}
		})
	}
}

func TestLastChangeWithoutAMatch(t *testing.T) {
	b := newWorkingCopy(t)
	r := b.open()
	if got, err := r.LastChange(Line{}, b.git("rev-parse", "HEAD"), func(string) bool { return false }); err != nil || got != "" {
		t.Errorf("LastChange() with no matching path = %q, %v; want no commit", got, err)
	}
	if _, err := r.LastChange(Line{}, strings.Repeat("1", 40), isInClusterA); !errors.Is(err, ErrCorrupt) {
		t.Errorf("LastChange() of an unknown commit = %v, want ErrCorrupt", err)
	}
}

func TestLastChangeStopsAtTheHistoryLimit(t *testing.T) {
	testsize.Large(t)
	o := newOrigin(t)
	o.commit(map[string]string{"clusters/a/cluster.yaml": "1"})
	tree := o.tree(map[string]string{"clusters/a/cluster.yaml": "1", "notes": "1"})
	for range maxHistoryCommits {
		o.commitTree(tree, o.head())
	}
	r, err := Open(Config{URL: o.dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	head, err := r.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.LastChange(Line{}, head.Hash, isInClusterA); !errors.Is(err, ErrTooLarge) {
		t.Errorf("LastChange() = %v, want ErrTooLarge", err)
	}
}
