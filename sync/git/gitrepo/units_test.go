package gitrepo

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"
)

func listUnits(t *testing.T, r *Repo, dir string) Listing {
	t.Helper()
	listing, err := r.Units(head(t, r).Hash, dir)
	if err != nil {
		t.Fatal(err)
	}
	return listing
}

func TestFilesAreGroupedAsDocumented(t *testing.T) {
	for name, dir := range map[string]string{"grouping": "clusters", "root": ""} {
		t.Run(name, func(t *testing.T) {
			archive, err := txtar.ParseFile(filepath.Join("testdata", "units", name+".txtar"))
			if err != nil {
				t.Fatal(err)
			}
			files, want := map[string]string{}, ""
			for _, f := range archive.Files {
				if f.Name == "want" {
					want = string(f.Data)
					continue
				}
				files[f.Name] = string(f.Data)
			}
			o := newOrigin(t)
			o.commit(files)
			var got strings.Builder
			for _, u := range listUnits(t, open(t, o.dir), dir).Units {
				fmt.Fprintln(&got, u.Path)
				for _, f := range u.Files {
					fmt.Fprintf(&got, "\t%s\n", f.Path)
					if string(f.Data) != files[f.Path] {
						t.Errorf("%s contains %q, want the committed content", f.Path, f.Data)
					}
				}
			}
			if diff := cmp.Diff(want, got.String()); diff != "" {
				t.Errorf("units (-want +got):\n%s", diff)
			}
		})
	}
}

func TestTheTreeHashChangesWithTheUnitAndWithNothingElse(t *testing.T) {
	const unitPath = "clusters/ha"
	base := map[string]string{unitPath + "/cluster.yaml": clusterDoc, unitPath + "/nodes.yaml": "a: 1\n", unitPath + "/notes.md": "x", "clusters/b.yaml": clusterDoc}
	with := func(change func(map[string]string)) map[string]string {
		files := maps.Clone(base)
		change(files)
		return files
	}
	for name, c := range map[string]struct {
		files      map[string]string
		wantChange bool
	}{
		"a file is edited":  {with(func(f map[string]string) { f[unitPath+"/nodes.yaml"] = "a: 2\n" }), true},
		"a file is added":   {with(func(f map[string]string) { f[unitPath+"/more.yaml"] = "a: 1\n" }), true},
		"a file is removed": {with(func(f map[string]string) { delete(f, unitPath+"/nodes.yaml") }), true},
		"two files swap names": {with(func(f map[string]string) {
			f[unitPath+"/cluster.yaml"], f[unitPath+"/nodes.yaml"] = "a: 1\n", clusterDoc
		}), true},
		"another unit is edited": {with(func(f map[string]string) { f["clusters/b.yaml"] = clusterDoc + "# edited\n" }), false},
		"a text is edited":       {with(func(f map[string]string) { f[unitPath+"/notes.md"] = "y" }), false},
		"nothing":                {base, false},
	} {
		t.Run(name, func(t *testing.T) {
			hash := func(l Listing) string {
				i := slices.IndexFunc(l.Units, func(u Unit) bool { return u.Path == unitPath })
				return l.Units[i].TreeHash
			}
			o := newOrigin(t)
			r := open(t, o.dir)
			o.commit(base)
			before := hash(listUnits(t, r, "clusters"))
			o.commit(c.files)
			if after := hash(listUnits(t, r, "clusters")); (before != after) != c.wantChange {
				t.Errorf("hash went from %s to %s, want a change exactly if a manifest of the unit changed", before, after)
			}
		})
	}
}

func TestAPathMayBeOneFileAndMustExist(t *testing.T) {
	o := newOrigin(t)
	o.commit(map[string]string{"clusters/ha.yaml": clusterDoc, "clusters/b.yaml": clusterDoc})
	r := open(t, o.dir)
	got := listUnits(t, r, "./clusters/ha.yaml").Units
	if len(got) != 1 || got[0].Files[0].Path != "clusters/ha.yaml" {
		t.Errorf("units = %+v, want one unit with clusters/ha.yaml", got)
	}
	for _, dir := range []string{"cluster", "clusters/ha.yaml/x", "../clusters/none"} {
		if _, err := r.Units(head(t, r).Hash, dir); !errors.Is(err, ErrPathMissing) {
			t.Errorf("%s: error = %v, want %v", dir, err, ErrPathMissing)
		}
	}
}

func TestAnEmptyFolderHasNoUnits(t *testing.T) {
	o := newOrigin(t)
	o.commit(map[string]string{"README.md": "x"})
	if got := listUnits(t, open(t, o.dir), ""); len(got.Units)+len(got.Refused) != 0 {
		t.Errorf("listing = %+v, want it empty", got)
	}
}

func TestUnreadableEntriesAreRefusedWithAReason(t *testing.T) {
	o := newOrigin(t)
	blob := o.blob(clusterDoc)
	entry := func(name string, mode filemode.FileMode, hash plumbing.Hash) object.TreeEntry {
		return object.TreeEntry{Name: name, Mode: mode, Hash: hash}
	}
	ha := o.treeOf(
		entry("cluster.yaml", filemode.Regular, blob),
		entry("Makefile", filemode.Symlink, o.blob("../run.yaml")),
		entry("groups.d", filemode.Symlink, o.blob("../vendor")),
		entry("huge.yaml", filemode.Regular, o.blob(strings.Repeat("# x\n", 300))),
		entry("link.yaml", filemode.Symlink, o.blob("../../../../etc/passwd")),
		entry("more", filemode.Submodule, plumbing.NewHash(strings.Repeat("2", 40))),
		entry("notes.md", filemode.Symlink, o.blob("../README.md")),
	)
	o.commitTree(o.treeOf(
		entry("ha", filemode.Dir, ha),
		entry("folder", filemode.Symlink, o.blob("ha")),
		entry("far.yaml", filemode.Symlink, o.blob("/etc/passwd")),
		entry("vendor", filemode.Submodule, plumbing.NewHash(strings.Repeat("1", 40))),
		entry("two\nlines.yaml", filemode.Regular, blob),
		entry("..", filemode.Dir, ha),
		entry("\x1b[31mred.yaml", filemode.Regular, blob),
		entry("a\u200b.md", filemode.Regular, blob), // must not be mistaken for a.md, and blocks no cluster
		entry(".git", filemode.Dir, ha),
		entry("run.yaml", filemode.Executable, blob), // the executable bit is ignored
	), plumbing.ZeroHash)

	r := openWith(t, Config{URL: o.dir, Dir: t.TempDir(), Limits: Limits{FileBytes: 1000}})
	got := listUnits(t, r, "")
	var lines []string
	for _, u := range got.Units {
		lines = append(lines, u.Path)
		for _, x := range u.Refused {
			lines = append(lines, "  "+x.String())
		}
	}
	for _, x := range got.Refused {
		lines = append(lines, x.String())
	}
	want := []string{
		".",
		`  "..": its name is not one a file can have here`,
		`  ".git": its name is not one a file can have here`,
		`  "\x1b[31mred.yaml": its name is not one a file can have here`,
		`  "two\nlines.yaml": its name is not one a file can have here`,
		"  far.yaml: symbolic links are not followed",
		"ha",
		"  ha/groups.d: symbolic links are not followed",
		"  ha/huge.yaml: the file is larger than 1000 bytes",
		"  ha/link.yaml: symbolic links are not followed",
		"  ha/more: submodules are not read",
		`"a\u200b.md": its name is not one a file can have here`,
		"ha/Makefile: symbolic links are not followed",
		"ha/notes.md: symbolic links are not followed",
		"folder: symbolic links are not followed",
		"vendor: submodules are not read",
	}
	if diff := cmp.Diff(want, lines); diff != "" {
		t.Errorf("listing (-want +got):\n%s", diff)
	}
}

func TestSymlinkInThePathIsNotFollowed(t *testing.T) {
	o := newOrigin(t)
	o.commitTree(o.treeOf(
		object.TreeEntry{Name: "real", Mode: filemode.Dir, Hash: o.tree(someFiles)},
		object.TreeEntry{Name: "clusters", Mode: filemode.Symlink, Hash: o.blob("real")},
	), plumbing.ZeroHash)
	r := open(t, o.dir)
	if _, err := r.Units(head(t, r).Hash, "clusters/clusters"); !errors.Is(err, ErrPathMissing) {
		t.Errorf("error = %v, want %v", err, ErrPathMissing)
	}
}

func TestTreeBombsAreStoppedAtALimit(t *testing.T) {
	nest := func(o *origin, width, depth int) plumbing.Hash {
		hash := o.tree(someFiles)
		for range depth {
			var entries []object.TreeEntry
			for n := range width {
				entries = append(entries, object.TreeEntry{Name: fmt.Sprintf("d%02d", n), Mode: filemode.Dir, Hash: hash})
			}
			hash = o.treeOf(entries...)
		}
		return hash
	}
	for name, c := range map[string]struct {
		tree   func(*origin) plumbing.Hash
		limits Limits
	}{
		"folders without end": {tree: func(o *origin) plumbing.Hash { return nest(o, 1, 40) }},
		"ten to the power of ten": {
			tree:   func(o *origin) plumbing.Hash { return nest(o, 10, 10) },
			limits: Limits{Entries: 2000},
		},
		"many manifests, one by one": {
			tree:   func(o *origin) plumbing.Hash { return nest(o, 50, 1) },
			limits: Limits{TotalBytes: 1000},
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin(t)
			o.commitTree(c.tree(o), plumbing.ZeroHash)
			r := openWith(t, Config{URL: o.dir, Dir: t.TempDir(), Limits: c.limits})
			if _, err := r.Units(head(t, r).Hash, ""); !errors.Is(err, ErrTooLarge) {
				t.Errorf("error = %v, want %v", err, ErrTooLarge)
			}
		})
	}
}

func TestFilesOfOtherToolsCountAgainstNoLimit(t *testing.T) {
	o := newOrigin(t)
	chart := "kind: Deployment\n" + strings.Repeat("# filler\n", 1000)
	file := object.TreeEntry{Name: "a.yaml", Mode: filemode.Regular, Hash: o.blob(chart)}
	folder := func(name string, tree plumbing.Hash) object.TreeEntry {
		return object.TreeEntry{Name: name, Mode: filemode.Dir, Hash: tree}
	}
	bomb := o.treeOf(file)
	for range 50 {
		bomb = o.treeOf(folder("a", bomb), folder("b", bomb))
	}

	for name, apps := range map[string]plumbing.Hash{
		"large YAML":                  o.treeOf(file),
		"YAML that mentions kops":     o.tree(files{"a.yaml": chart + "nodeSelector: {kops.k8s.io/instancegroup: a}\n"}),
		"YAML beside a kustomization": o.tree(files{"a.yaml": chart, "kustomization.yaml": "resources: [a.yaml]\n"}),
		"countless deep folders":      bomb,
		"duplicate names":             o.treeOf(file, file),
		"links and odd names": o.treeOf(
			object.TreeEntry{Name: "a\nb.yaml", Mode: filemode.Regular, Hash: file.Hash},
			object.TreeEntry{Name: "link.yaml", Mode: filemode.Symlink, Hash: o.blob("/etc/passwd")},
			object.TreeEntry{Name: "module", Mode: filemode.Submodule, Hash: plumbing.Hash{1}},
		),
	} {
		root := o.treeOf(folder("apps", apps), folder("clusters", o.tree(files{"a/cluster.yaml": someCluster})))
		// With a quorate.yaml, the service lists the whole repository as well as its own folder.
		for _, dir := range []string{"", "clusters"} {
			listing, err := listTree(newCommitTree(o.repo.Storer, root), dir, Limits{TotalBytes: 1000, Entries: 20}.withDefaults(), newListingCache())
			if err != nil || len(listing.Units) != 1 || len(listing.Units[0].Refused) > 0 {
				t.Errorf("%s: listTree(%q) = %+v, %v; want one readable unit", name, dir, listing.Units, err)
			}
		}
	}
}
