package gitrepo

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
)

const mainRef, pullRef = "refs/heads/main", "refs/pull/7/head"

func openPulls(t testing.TB, r *Repo) *PullMirror {
	t.Helper()
	m, err := r.OpenPullMirror(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// propose points pullRef at a new commit on top of main.
func (o *origin) propose(tree plumbing.Hash) string {
	commit := o.writeCommit(tree, 1_700_000_000, o.head())
	o.setRef(plumbing.NewHashReference(pullRef, commit))
	return commit.String()
}

// fetchPull fetches main and then pullRef, and checks that they are at the given commits.
func fetchPull(t *testing.T, m *PullMirror, base, head string) {
	t.Helper()
	for _, ref := range [][2]string{{mainRef, base}, {pullRef, head}} {
		if got, err := m.Fetch(t.Context(), ref[0], ref[1]); err != nil || got != ref[1] {
			t.Fatalf("Fetch(%s) = %s, %v; want %s", ref[0], got, err, ref[1])
		}
	}
}

// randomText returns bytes that do not compress.
func randomText(size int) string {
	data := make([]byte, size)
	rand.Read(data)
	return string(data)
}

func TestFetchingAPullRequestDoesNotAffectTheBranch(t *testing.T) {
	o := newOrigin(t)
	fork := o.commit(files{"a.yaml": "1"})
	r := open(t, o.dir)
	head(t, r)
	proposed := o.propose(o.tree(files{"a.yaml": "2"}))
	tip := o.commit(files{"a.yaml": "3"})

	m := openPulls(t, r)
	fetchPull(t, m, tip, proposed)
	if got := head(t, r); got.Hash != tip || got.Previous != fork {
		t.Errorf("Head() = %+v, want it to report that main has moved", got)
	}
	if _, err := r.File(proposed, "a.yaml"); err == nil {
		t.Error("the pull request is in the mirror of the branch")
	}

	unrelated := o.writeCommit(o.tree(someFiles), 1)
	o.setRef(plumbing.NewHashReference(pullRef, unrelated))
	fetchPull(t, m, tip, unrelated.String())
	if _, err := m.Merge(tip, unrelated.String(), scopeOf("")); !errors.Is(err, ErrUnrelated) {
		t.Errorf("Merge() of unrelated commits = %v, want ErrUnrelated", err)
	}

	if _, err := m.Fetch(t.Context(), "refs/pull/8/head", tip); !errors.Is(err, ErrBranchMissing) {
		t.Errorf("Fetch() of a missing ref = %v, want ErrBranchMissing", err)
	}
	for _, invalidRef := range []string{"", "main", "refs/heads/a:refs/heads/b", "refs/*"} {
		if got, err := m.Fetch(t.Context(), invalidRef, tip); err == nil {
			t.Errorf("Fetch(%q) = %s, want an error", invalidRef, got)
		}
	}
}

func TestHistoryIsDownloadedOnceAndDoesNotCountForAPullRequest(t *testing.T) {
	const historyBytes = 1 << 20
	for _, followed := range []Config{{Branch: "main"}, {Tag: "v1"}} {
		o := newOrigin(t)
		o.commit(files{"old.bin": randomText(historyBytes)})
		o.git("tag", "v1", o.commit(someFiles))
		server := o.serve("")
		followed.URL, followed.Dir = server.url(), t.TempDir()

		var m *PullMirror
		start := func() {
			m = openPulls(t, openWith(t, followed))
			m.pulls.cfg.Limits.PackBytes = historyBytes / 2
		}
		for _, step := range []struct {
			name string
			do   func()
		}{
			{"the start", start},
			{"a restart", start},
			{"the loss of the pull requests", func() { os.RemoveAll(m.pulls.dir) }},
			{"damage to the pull requests", func() { m.Merge(o.head().String(), strings.Repeat("1", 40), scopeOf("")) }},
			{"a failure of the host", func() {
				server.failPacks.Store(true)
				defer server.failPacks.Store(false)
				if _, err := m.Fetch(t.Context(), mainRef, o.commit(someFiles)); !errors.Is(err, ErrUnreachable) {
					t.Errorf("Fetch() = %v, want ErrUnreachable", err)
				}
			}},
		} {
			step.do()
			proposed := o.propose(o.tree(files{"README": step.name}))
			tip := o.commit(someFiles)
			fetchPull(t, m, tip, proposed)
			head(t, m.branch)
			if _, err := m.Merge(tip, proposed, scopeOf("")); err != nil {
				t.Fatalf("after %s: %v", step.name, err)
			}
			if downloads := server.sent.Load() / historyBytes; downloads != 1 {
				t.Fatalf("after %s, the history was downloaded %d times", step.name, downloads)
			}
		}
	}
}

func TestAPullRequestThatIsTooLargeIsDownloadedOnce(t *testing.T) {
	o := newOrigin(t)
	o.commit(someFiles)
	server := o.serve("")
	m := openPulls(t, open(t, server.url()))
	m.pulls.cfg.Limits.PackBytes = 1000
	large := o.propose(o.tree(files{"large": randomText(2000)}))

	for _, wantRequests := range []int64{2, 0} {
		if _, err := m.Fetch(t.Context(), mainRef, o.commit(someFiles)); err != nil {
			t.Fatal(err)
		}
		server.requests.Store(0)
		_, err := m.Fetch(t.Context(), pullRef, large)
		if !errors.Is(err, ErrTooLarge) {
			t.Fatalf("Fetch() = %v, want ErrTooLarge", err)
		}
		if got, want := DescribeExcess(err), "a fetch of more than 1000 bytes"; got != want {
			t.Errorf("DescribeExcess() = %q, want %q", got, want)
		}
		if got := server.requests.Load(); got != wantRequests {
			t.Errorf("got %d requests, want %d", got, wantRequests)
		}
	}

	fetchPull(t, m, o.head().String(), o.propose(o.tree(files{"small": ""})))
}

// This test is for the race detector.
func TestPullRequestsAreReadWhileTheBranchIsFetched(t *testing.T) {
	o := newOrigin(t)
	base := o.commit(files{"a": "1"})
	proposed := o.propose(o.tree(files{"a": "1", "b": "2"}))
	m := openPulls(t, open(t, o.dir))
	fetchPull(t, m, base, proposed)

	ctx, stop := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	defer reader.Wait()
	defer stop()
	reader.Go(func() {
		for ctx.Err() == nil {
			if _, err := m.File(proposed, "a"); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 10 {
		o.commit(someFiles)
		head(t, m.branch)
	}
}
