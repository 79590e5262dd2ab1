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

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/test/framework/testsize"
)

type files = map[string]string

// mergeTrees commits base to main and head to a pull request, both on top of ancestor, and merges the two.
func mergeTrees(t *testing.T, o *origin, dir string, ancestor, base, head plumbing.Hash) (*PullMirror, MergeResult, error) {
	t.Helper()
	fork := plumbing.NewHash(o.commitTree(ancestor, plumbing.ZeroHash))
	proposed := o.propose(head)
	tip := o.commitTree(base, fork)

	m := openPulls(t, open(t, o.serve("").url()))
	fetchPull(t, m, tip, proposed)
	result, err := m.Merge(tip, proposed, scopeOf(dir))
	return m, result, err
}

func templateConfig(template string) string {
	return "apiVersion: quorate.dev/v1\nkind: Template\ncluster: t.example.com\ntemplates: [" + template + "]\n"
}

func TestOnlyFilesThatAreReadCanConflict(t *testing.T) {
	const text = "a: 1\nb: 2\nc: 3\nd: 4\n"
	const group = someGroup + text
	type sides struct{ ancestor, base, head files }
	bothEdit := func(name, text string) sides {
		return sides{files{name: text}, files{name: text + "e: 5\n"}, files{name: text + "e: 6\n"}}
	}
	baseRenames := func(from, to, text, edited string) sides {
		return sides{files{from: text}, files{to: text}, files{from: edited}}
	}
	headAdds := func(s sides, name, text string) sides {
		s.head[name] = text
		return s
	}

	for name, c := range map[string]struct {
		sides
		wantConflict string
	}{
		"outside the path":              {bothEdit("apps/a.yaml", text), ""},
		"a cluster of another service":  {bothEdit("other/a.yaml", someCluster), ""},
		"a README of a cluster":         {bothEdit("clusters/a/README.md", text), ""},
		"other YAML inside the path":    {bothEdit("clusters/apps/a.yaml", text), ""},
		"other YAML beside a cluster":   {bothEdit("clusters/a/a.yaml", text), "clusters/a/a.yaml"},
		"a manifest":                    {bothEdit("clusters/a/groups/a.yaml", group), "clusters/a/groups/a.yaml"},
		"the rules":                     {bothEdit("quorate.yaml", text), "quorate.yaml"},
		"an ignore file above the path": {bothEdit(layout.IgnoreFile, text), layout.IgnoreFile},
		"a newly named template":        {headAdds(bothEdit("shared/a", text), "clusters/t/quorate-template.yaml", templateConfig("../../shared")), "shared/a"},

		"a rename outside":                    {baseRenames("docs/a", "manual/a", text, text+"e: 5\n"), ""},
		"a rename to a README":                {baseRenames("docs/a", "clusters/a/README.md", text, text+"e: 5\n"), ""},
		"a rename to a manifest":              {baseRenames("docs/a", "clusters/a/a.yaml", group, group+"e: 5\n"), "docs/a"},
		"a rename to the rules":               {baseRenames("docs/a", "quorate.yaml", text, text+"e: 5\n"), "docs/a"},
		"a rename of a manifest":              {baseRenames("clusters/a/a.yaml", "clusters/a/b.yaml", group, group+"e: 5\n"), "clusters/a/a.yaml"},
		"a rename of what becomes a manifest": {baseRenames("docs/a", "clusters/a/groups/a.yaml", text, group), "docs/a"},
		"a rename outside, and a new manifest": {
			sides{files{"docs/a": text}, files{"manual/a": text, "clusters/a/a.yaml": someGroup}, files{"docs/a": text + "e: 5\n"}}, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin(t)
			tree := func(side files) plumbing.Hash {
				side["clusters/a/cluster.yaml"] = someCluster
				return o.tree(side)
			}
			for _, order := range [][2]files{{c.base, c.head}, {c.head, c.base}} {
				_, result, err := mergeTrees(t, o, "clusters", tree(c.ancestor), tree(order[0]), tree(order[1]))
				if err != nil {
					t.Fatal(err)
				}
				if got := strings.Join(result.Conflicts, " "); got != c.wantConflict {
					t.Errorf("conflicts = %q, want %q", got, c.wantConflict)
				}
			}
		})
	}
}

func TestCommonAncestorsThatDisagreeAreAConflict(t *testing.T) {
	for file, want := range map[string][]string{"cluster.yaml": {"cluster.yaml"}, "README": nil} {
		o := newOrigin(t)
		old, edited := o.tree(files{file: someCluster}), o.tree(files{file: someCluster + "# edited\n"})
		root := o.writeCommit(old, 1)
		one, other := o.writeCommit(old, 2, root), o.writeCommit(edited, 3, root)
		base, proposed := o.writeCommit(old, 4, one, other), o.writeCommit(edited, 5, one, other)
		o.setRef(plumbing.NewHashReference(mainRef, base))
		o.setRef(plumbing.NewHashReference(pullRef, proposed))

		m := openPulls(t, open(t, o.dir))
		fetchPull(t, m, base.String(), proposed.String())
		if result, err := m.Merge(base.String(), proposed.String(), scopeOf("")); err != nil || !slices.Equal(result.Conflicts, want) {
			t.Errorf("%s: conflicts = %q, %v; want %q", file, result.Conflicts, err, want)
		}
	}
}

// writeCommit writes a commit with a date in Unix seconds, and moves no ref.
func (o *origin) writeCommit(tree plumbing.Hash, date int, parents ...plumbing.Hash) plumbing.Hash {
	by := object.Signature{Name: "Ada", When: time.Unix(int64(date), 0).UTC()}
	return o.writeObject(&object.Commit{Author: by, Committer: by, TreeHash: tree, ParentHashes: parents})
}

func TestMergeBasesAgreeWithGitWhateverTheDates(t *testing.T) {
	o, random := newOrigin(t), rand.New(rand.NewPCG(1, 2))
	tree := o.tree(someFiles)
	commits := []plumbing.Hash{o.writeCommit(tree, 1)}
	pick := func() plumbing.Hash { return commits[max(0, len(commits)-1-random.IntN(8))] }
	for range testsize.Choose(30, 150) {
		a, b := pick(), pick()
		commits = append(commits, o.writeCommit(tree, random.IntN(100), slices.Compact([]plumbing.Hash{a, b})...))

		bases, err := findMergeBases(o.repo.Storer, a, b)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, c := range bases {
			got = append(got, c.Hash.String())
		}
		slices.Sort(got)
		if want := slices.Sorted(strings.FieldsSeq(o.git("merge-base", "--all", a.String(), b.String()))); !slices.Equal(got, want) {
			t.Fatalf("findMergeBases() = %v, want %v", got, want)
		}
	}
}

func TestMergeBasesAreFoundWithoutReadingOldHistory(t *testing.T) {
	o := newOrigin(t)
	tree := o.tree(someFiles)
	fork := o.writeCommit(tree, 0)
	for date := range 50 {
		fork = o.writeCommit(tree, date, fork)
	}

	store := &countingStore{EncodedObjectStorer: o.repo.Storer}
	if _, err := findMergeBases(store, o.writeCommit(tree, 51, fork), o.writeCommit(tree, 52, fork)); err != nil {
		t.Fatal(err)
	}
	if store.reads > 10 {
		t.Errorf("%d commits were read, want at most 10", store.reads)
	}
}

func TestMergeCombinesBothSidesAndListsConflicts(t *testing.T) {
	large := strings.Repeat(strings.Repeat("x", 1000)+"\n", 1100)
	o := newOrigin(t)
	tree := func(side files) plumbing.Hash {
		side["quorate-template.yaml"] = templateConfig(".") // so that every file is read
		return o.tree(side)
	}
	r, result, err := mergeTrees(t, o, "",
		tree(files{"a/both": "1\n2\n3\n", "a/same-line": "1\n", "gone/old": "1", "edited-and-deleted": "1", "binary": "1\n\x00\n3\n", "large": "1\n" + large + "3\n"}),
		tree(files{"a/both": "one\n2\n3\n", "a/same-line": "2\n", "a/base": "b", "edited-and-deleted": "2", "added": "b", "kind/file": "b", "binary": "one\n\x00\n3\n", "large": "one\n" + large + "3\n"}),
		tree(files{"a/both": "1\n2\nthree\n", "a/same-line": "3\n", "gone/old": "1", "gone/new": "h", "added": "h", "kind": "h", "binary": "1\n\x00\nthree\n", "large": "1\n" + large + "three\n"}))
	if want := []string{"a/same-line", "added", "binary", "edited-and-deleted", "kind", "large"}; err != nil || !slices.Equal(result.Conflicts, want) {
		t.Fatalf("conflicts: %q, %v; want %q", result.Conflicts, err, want)
	}
	for path, want := range (files{"a/both": "one\n2\nthree\n", "a/base": "b", "gone/new": "h", "gone/old": "", "a/same-line": "3\n"}) {
		if got, _ := r.File(result.Commit, path); string(got) != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
}

func TestMergeRefusesATreeBombOnlyInsideThePath(t *testing.T) {
	testsize.Large(t)
	o := newOrigin(t)
	bomb := func(text string) plumbing.Hash {
		tree := o.tree(map[string]string{text: text})
		for range 40 {
			tree = o.treeOf(object.TreeEntry{Name: "a", Mode: filemode.Dir, Hash: tree}, object.TreeEntry{Name: "b", Mode: filemode.Dir, Hash: tree})
		}
		return tree
	}
	for dir, want := range map[string]error{".": ErrTooLarge, "clusters": nil} {
		m := newMerger(newMergeScope(o.repo.Storer, Limits{}.withDefaults(), scopeOf(dir)))
		m.deadline = time.Now().Add(time.Hour)
		if _, err := m.mergeRoots(bomb("1"), bomb("2"), bomb("3")); !errors.Is(err, want) {
			t.Errorf("mergeRoots() with the path %q = %v, want %v", dir, err, want)
		}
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

func TestAPullRequestWithAMalformedTreeIsNotMerged(t *testing.T) {
	for names, want := range map[string]error{
		"clusters/a.yaml": ErrMalformed,
		"..":              ErrMalformed,
		"b a":             ErrMalformed,
		`a b\c`:           nil,
	} {
		t.Run(names, func(t *testing.T) {
			o := newOrigin(t)
			base := o.commit(someFiles)

			var listing string
			blob := o.blob("text")
			for name := range strings.FieldsSeq(names) {
				listing += "100644 " + name + "\x00" + string(blob[:])
			}
			written := runGit(t, listing, "-C", o.dir, "hash-object", "-w", "-t", "tree", "--literally", "--stdin")
			folder := object.TreeEntry{Name: "docs", Mode: filemode.Dir, Hash: plumbing.NewHash(strings.TrimSpace(written))}
			proposed := o.propose(o.treeOf(folder))

			server := o.serve("")
			m := openPulls(t, open(t, server.url()))
			fetchPull(t, m, base, proposed)
			if _, err := m.Merge(base, proposed, scopeOf("clusters")); !errors.Is(err, want) {
				t.Errorf("Merge() = %v, want %v", err, want)
			}
		})
	}
}
