package gitrepo

import (
	"errors"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
)

func TestFetchingAPullRequestDoesNotAffectTheBranch(t *testing.T) {
	o := newOrigin(t)
	fork := o.commit(map[string]string{"a.yaml": "1"})
	o.commitTree(o.tree(map[string]string{"a.yaml": "2"}), plumbing.NewHash(fork))
	head := o.head()
	o.setRef(plumbing.NewHashReference("refs/pull/7/head", head))
	o.setRef(plumbing.NewHashReference("refs/heads/main", plumbing.NewHash(fork)))
	tip := o.commit(map[string]string{"a.yaml": "3"})

	r, err := Open(Config{URL: o.dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	got, err := r.Fetch(t.Context(), "refs/pull/7/head")
	if err != nil || got != head.String() {
		t.Fatalf("Fetch() = %s, %v; want the head of the pull request", got, err)
	}
	commit, err := r.Head(t.Context())
	if err != nil || commit.Hash != tip || commit.Rewritten || commit.Previous != "" {
		t.Errorf("Head() = %+v, %v; want the tip of main, unaffected by the fetch", commit, err)
	}
	if at, err := r.MergeBase(tip, got); err != nil || at != fork {
		t.Errorf("MergeBase() = %s, %v; want the fork point", at, err)
	}
	forcePushed := o.forcePush(map[string]string{"b.yaml": "1"})
	o.setRef(plumbing.NewHashReference("refs/pull/7/head", plumbing.NewHash(forcePushed)))
	if got, err = r.Fetch(t.Context(), "refs/pull/7/head"); err != nil || got != forcePushed {
		t.Errorf("Fetch() after a force push = %s, %v; want the new head", got, err)
	}
	if _, err := r.MergeBase(tip, forcePushed); !errors.Is(err, ErrUnrelated) {
		t.Errorf("MergeBase() of unrelated commits = %v, want ErrUnrelated", err)
	}
	if _, err := r.Fetch(t.Context(), "refs/pull/8/head"); !errors.Is(err, ErrBranchMissing) {
		t.Errorf("Fetch() of a missing ref = %v, want ErrBranchMissing", err)
	}
	for _, invalidRef := range []string{"", "main", "refs/heads/a:refs/heads/b", "refs/*"} {
		if got, err := r.Fetch(t.Context(), invalidRef); err == nil {
			t.Errorf("Fetch(%q) = %s, want an error", invalidRef, got)
		}
	}
}
