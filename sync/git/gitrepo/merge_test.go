package gitrepo

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// mergeTrees commits base to main and head to a pull request, both on top of ancestor, and merges the two.
func mergeTrees(t *testing.T, o *origin, ancestor, base, head plumbing.Hash) (*Repo, MergeResult, error) {
	t.Helper()
	fork := plumbing.NewHash(o.commitTree(ancestor, plumbing.ZeroHash))
	proposed := o.commitTree(head, fork)
	o.setRef(plumbing.NewHashReference("refs/pull/7/head", plumbing.NewHash(proposed)))
	tip := o.commitTree(base, fork)
	r := open(t, o.dir)
	for _, ref := range []string{"refs/pull/7/head", "refs/heads/main"} {
		if _, err := r.Fetch(t.Context(), ref); err != nil {
			t.Fatal(err)
		}
	}
	result, err := r.Merge(tip, proposed)
	return r, result, err
}

func TestMergeCombinesBothSidesAndListsConflicts(t *testing.T) {
	type files = map[string]string
	large := strings.Repeat(strings.Repeat("x", 1000)+"\n", 1100)
	o := newOrigin(t)
	r, result, err := mergeTrees(t, o,
		o.tree(files{"a/both": "1\n2\n3\n", "a/same-line": "1\n", "gone/old": "1", "edited-and-deleted": "1", "binary": "1\n\x00\n3\n", "large": "1\n" + large + "3\n"}),
		o.tree(files{"a/both": "one\n2\n3\n", "a/same-line": "2\n", "a/base": "b", "edited-and-deleted": "2", "added": "b", "kind/file": "b", "binary": "one\n\x00\n3\n", "large": "one\n" + large + "3\n"}),
		o.tree(files{"a/both": "1\n2\nthree\n", "a/same-line": "3\n", "gone/old": "1", "gone/new": "h", "added": "h", "kind": "h", "binary": "1\n\x00\nthree\n", "large": "1\n" + large + "three\n"}))
	if want := []string{"a/same-line", "added", "binary", "edited-and-deleted", "kind", "large"}; err != nil || !slices.Equal(result.Conflicts, want) {
		t.Fatalf("conflicts: %q, %v; want %q", result.Conflicts, err, want)
	}
	for path, want := range (files{"a/both": "one\n2\nthree\n", "a/base": "b", "gone/new": "h", "gone/old": "", "a/same-line": "3\n"}) {
		if got, _ := r.File(result.Commit, path); string(got) != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
}

func TestMergeRefusesATreeBomb(t *testing.T) {
	o := newOrigin(t)
	bomb := func(text string) plumbing.Hash {
		tree := o.tree(map[string]string{text: text})
		for range 40 {
			tree = o.treeOf(object.TreeEntry{Name: "a", Mode: filemode.Dir, Hash: tree}, object.TreeEntry{Name: "b", Mode: filemode.Dir, Hash: tree})
		}
		return tree
	}
	m := merger{treeDiffer: treeDiffer{store: o.repo.Storer, budget: maxCompared}, deadline: time.Now().Add(time.Hour)}
	if _, err := m.mergeFolder([3]plumbing.Hash{bomb("1"), bomb("2"), bomb("3")}, "", 0); !errors.Is(err, ErrTooLarge) {
		t.Errorf("mergeFolder() = %v, want ErrTooLarge", err)
	}
}

func TestMergeLinesAgreesWithGit(t *testing.T) {
	random, dir := rand.New(rand.NewPCG(1, 2)), t.TempDir()
	// edit changes, deletes or inserts a few of 20 lines. Both sides may make the same change.
	edit := func(edits int) string {
		var lines []string
		for i := range 20 {
			lines = append(lines, fmt.Sprintf("line %d\n", i))
		}
		for _, i := range random.Perm(len(lines))[:edits] {
			lines[i] = []string{"", fmt.Sprintf("changed %d\n", i), fmt.Sprintf("%snew %d\n", lines[i], i)}[random.IntN(3)]
		}
		return strings.Join(lines, "")
	}
	outcomes := map[bool]int{}
	for range 200 {
		texts := map[string]string{"ancestor": edit(0), "base": edit(2), "head": edit(2)}
		for name, text := range texts {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		git := exec.CommandContext(t.Context(), "git", "merge-file", "-p", "base", "ancestor", "head")
		git.Dir = dir
		want, err := git.Output()
		got, ok := mergeLines(texts["ancestor"], texts["base"], texts["head"], time.Now().Add(time.Hour))
		if ok != (err == nil) || ok && got != string(want) {
			t.Fatalf("mergeLines() differs from git merge-file; merged: %t\n%s\ngit: %v\n%s", ok, got, err, want)
		}
		outcomes[ok]++
	}
	if outcomes[true] == 0 || outcomes[false] == 0 {
		t.Errorf("outcomes = %v, want both clean merges and conflicts", outcomes)
	}
}
