package gitrepo

import (
	"errors"
	"strings"
	"testing"
	"unicode"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/memory"
)

// FuzzUnits lists trees with entry names that git would refuse to create. No reported path may contain a control character,
// no unit's path may contain "..", and symbolic links and submodules must not be read.
func FuzzUnits(f *testing.F) {
	f.Add("ha", "cluster.yaml", uint8(0), clusterText)
	f.Add("..", "cluster.yaml", uint8(0), clusterText)
	f.Add("a\nb", "c\x1b[2J.yaml", uint8(0), clusterText)
	f.Add("\u202egnp", "..\\x.yaml", uint8(1), "/etc/passwd")
	f.Add(".GIT", "config.yaml", uint8(2), "x")
	f.Add(strings.Repeat("long", 5000), "\xff\xfe.yaml", uint8(0), "a: &a [*a, *a]\n---\n"+clusterText)
	modes := []filemode.FileMode{filemode.Regular, filemode.Symlink, filemode.Submodule, filemode.Dir, filemode.Executable, filemode.Deprecated}
	f.Fuzz(func(t *testing.T, folder, name string, mode uint8, data string) {
		repo, err := git.Init(memory.NewStorage(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(folder+name, "\x00") {
			t.Skip("no name in a tree can hold what ends it")
		}
		o := &origin{t: t, repo: repo}
		kind := modes[int(mode)%len(modes)]
		inner := o.treeOf(object.TreeEntry{Name: name, Mode: kind, Hash: o.blob(data)})
		root := o.treeOf(object.TreeEntry{Name: folder, Mode: filemode.Dir, Hash: inner})
		listing, err := listTree(newCommitTree(repo.Storer, root), "", Limits{}.withDefaults(), newListingCache())
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrTooLarge) {
			t.Errorf("listTree() = %v, want nil, ErrCorrupt or ErrTooLarge", err)
		}
		var reportedPaths []string
		for _, f := range listing.Skipped {
			reportedPaths = append(reportedPaths, f.Path)
		}
		for _, r := range listing.Refused {
			reportedPaths = append(reportedPaths, r.Path)
		}
		for _, u := range listing.Units {
			reportedPaths = append(reportedPaths, u.Path)
			for _, file := range u.Files {
				reportedPaths = append(reportedPaths, file.Path)
				if kind == filemode.Symlink || kind == filemode.Submodule {
					t.Errorf("%q was read although its mode is %s", file.Path, kind)
				}
			}
		}
		for _, path := range reportedPaths {
			if strings.ContainsFunc(path, func(c rune) bool { return unicode.IsControl(c) || unicode.Is(unicode.Bidi_Control, c) }) {
				t.Errorf("reported path %q contains a control character", path)
			}
		}
		for _, u := range listing.Units {
			if path := "/" + u.Path + "/"; strings.Contains(path, "/../") {
				t.Errorf("unit path %q contains a .. element", u.Path)
			}
		}
	})
}

// A reviewer must not be shown one file while another one is applied.
func TestTreeWithDuplicateFileNamesIsRefused(t *testing.T) {
	repo, err := git.Init(memory.NewStorage(), nil)
	if err != nil {
		t.Fatal(err)
	}
	o := &origin{t: t, repo: repo}
	seen := object.TreeEntry{Name: "cluster.yaml", Mode: filemode.Regular, Hash: o.blob(clusterText)}
	hidden := object.TreeEntry{Name: "cluster.yaml", Mode: filemode.Regular, Hash: o.blob(clusterText + "# another")}
	tree := newCommitTree(repo.Storer, o.treeOf(seen, hidden))
	if listing, err := listTree(tree, "", Limits{}.withDefaults(), newListingCache()); !errors.Is(err, ErrTooLarge) {
		t.Errorf("listTree() = %v, %v; want ErrTooLarge", listing.Units, err)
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
