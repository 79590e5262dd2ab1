package gitrepo

import (
	"errors"
	"testing"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/memory"

	"github.com/quorate/quorate/desired/layout"
)

// A reviewer must not be shown one file while another one is applied.
func TestTreeWithDuplicateFileNamesIsRefused(t *testing.T) {
	repo, err := git.Init(memory.NewStorage(), nil)
	if err != nil {
		t.Fatal(err)
	}
	o := &origin{t: t, repo: repo}
	seen := object.TreeEntry{Name: "cluster.yaml", Mode: filemode.Regular, Hash: o.blob(clusterText)}
	hidden := object.TreeEntry{Name: "cluster.yaml", Mode: filemode.Regular, Hash: o.blob(clusterText + "# another")}
	tree := storedTree{store: repo.Storer, root: o.treeOf(seen, hidden)}
	if listing, err := new(layout.Lister).List(tree, ""); !errors.Is(err, ErrTooLarge) {
		t.Errorf("List() = %v, %v; want ErrTooLarge", listing.Units, err)
	}
	c := treeDiffer{store: repo.Storer, budget: maxCompared}
	if all, err := c.diffTrees(o.treeOf(seen), o.treeOf(seen, hidden)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("diffTrees() = %v, %v; want ErrTooLarge", all, err)
	}
}

// BenchmarkAQuietPoll polls an unchanged branch over HTTP and reports the number of requests per poll.
func BenchmarkAQuietPoll(b *testing.B) {
	o := newOrigin(b)
	o.commit(someFiles)
	s := o.serve("")
	r := openWith(b, Config{URL: s.url(), Dir: b.TempDir()})
	if _, err := r.Head(b.Context()); err != nil {
		b.Fatal(err)
	}
	s.requests.Store(0)
	for b.Loop() {
		if _, err := r.Head(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(s.requests.Load())/float64(b.N), "requests/poll")
}
