package layout

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/internal/filetree"
)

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
			o := newObjects()
			var got strings.Builder
			for _, u := range listUnits(t, o.commit(o.tree(files)), dir).Units {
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
	base := map[string]string{unitPath + "/cluster.yaml": someCluster, unitPath + "/nodes.yaml": "a: 1\n", unitPath + "/notes.md": "x", "clusters/b.yaml": someCluster}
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
			f[unitPath+"/cluster.yaml"], f[unitPath+"/nodes.yaml"] = "a: 1\n", someCluster
		}), true},
		"another unit is edited": {with(func(f map[string]string) { f["clusters/b.yaml"] = someCluster + "# edited\n" }), false},
		"a text is edited":       {with(func(f map[string]string) { f[unitPath+"/notes.md"] = "y" }), false},
		"nothing":                {base, false},
	} {
		t.Run(name, func(t *testing.T) {
			hash := func(l Listing) string {
				i := slices.IndexFunc(l.Units, func(u Unit) bool { return u.Path == unitPath })
				return l.Units[i].TreeHash
			}
			o := newObjects()
			before := hash(listUnits(t, o.commit(o.tree(base)), "clusters"))
			if after := hash(listUnits(t, o.commit(o.tree(c.files)), "clusters")); (before != after) != c.wantChange {
				t.Errorf("hash went from %s to %s, want a change exactly if a manifest of the unit changed", before, after)
			}
		})
	}
}

func TestAPathMayBeOneFileAndMustExist(t *testing.T) {
	o := newObjects()
	commit := o.commit(o.tree(files{"clusters/ha.yaml": someCluster, "clusters/b.yaml": someCluster}))
	got := listUnits(t, commit, "./clusters/ha.yaml").Units
	if len(got) != 1 || got[0].Files[0].Path != "clusters/ha.yaml" {
		t.Errorf("units = %+v, want one unit with clusters/ha.yaml", got)
	}
	for _, dir := range []string{"cluster", "clusters/ha.yaml/x", "../clusters/none"} {
		if _, err := new(Lister).List(commit, dir); !errors.Is(err, filetree.ErrPathMissing) {
			t.Errorf("%s: error = %v, want %v", dir, err, filetree.ErrPathMissing)
		}
	}
}

func TestAnEmptyFileThatMayHaveBeenAClusterIsAnError(t *testing.T) {
	for file, wantUnit := range map[string]bool{
		"clusters/dev/all.yaml":               true,
		"other/cluster.yaml":                  true,
		"other/dev.example.com.yaml":          true,
		"other/dev.example.com/manifest.yaml": true,
		"apps/web/values.yaml":                false,
		"apps/values.prod.yaml":               false,
	} {
		o := newObjects()
		listing := listUnits(t, o.commit(o.tree(files{"clusters/ha/cluster.yaml": someCluster, file: ""})), "")

		hasError := slices.ContainsFunc(listing.Units, func(u Unit) bool { return len(u.Refused) == 1 && u.Refused[0].Path == file })
		if hasError != wantUnit {
			t.Errorf("%s is the error of a unit: %t, want %t", file, hasError, wantUnit)
		}
		// A pull request knows whether the file had a cluster, and finds it here.
		if !wantUnit && (len(listing.Refused) != 1 || listing.Refused[0].MayBeManifest) {
			t.Errorf("%s: refused = %+v, want it listed as no manifest", file, listing.Refused)
		}
	}
}

func TestAnEmptyFolderHasNoUnits(t *testing.T) {
	o := newObjects()
	commit := o.commit(o.tree(files{"README.md": "x"}))
	if got := listUnits(t, commit, ""); len(got.Units)+len(got.Refused) != 0 {
		t.Errorf("listing = %+v, want it empty", got)
	}
}

func TestUnreadableEntriesAreRefusedWithAReason(t *testing.T) {
	o := newObjects()
	blob := o.blob(someCluster)
	entry := func(name string, mode filetree.Mode, hash filetree.Hash) filetree.Entry {
		return filetree.Entry{Name: name, Mode: mode, Hash: hash}
	}
	ha := o.treeOf(
		entry("cluster.yaml", filetree.Regular, blob),
		entry("Makefile", filetree.Symlink, o.blob("../run.yaml")),
		entry("groups.d", filetree.Symlink, o.blob("../vendor")),
		entry("huge.yaml", filetree.Regular, o.blob(strings.Repeat("# x\n", 300))),
		entry("link.yaml", filetree.Symlink, o.blob("../../../../etc/passwd")),
		entry("more", filetree.Submodule, filetree.Hash{2}),
		entry("notes.md", filetree.Symlink, o.blob("../README.md")),
	)
	commit := o.commit(o.treeOf(
		entry("ha", filetree.Dir, ha),
		entry("folder", filetree.Symlink, o.blob("ha")),
		entry("far.yaml", filetree.Symlink, o.blob("/etc/passwd")),
		entry("vendor", filetree.Submodule, filetree.Hash{1}),
		entry("two\nlines.yaml", filetree.Regular, blob),
		entry("..", filetree.Dir, ha),
		entry("\x1b[31mred.yaml", filetree.Regular, blob),
		entry("a\u200b.md", filetree.Regular, blob), // must not be mistaken for a.md, and blocks no cluster
		entry(".git", filetree.Dir, ha),
		entry("run.yaml", filetree.Regular, blob),
	))

	got, err := listWithin(limits{fileBytes: 1000}, commit, "")
	if err != nil {
		t.Fatal(err)
	}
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
	o := newObjects()
	commit := o.commit(o.treeOf(
		filetree.Entry{Name: "real", Mode: filetree.Dir, Hash: o.tree(someFiles)},
		filetree.Entry{Name: "clusters", Mode: filetree.Symlink, Hash: o.blob("real")},
	))
	if _, err := new(Lister).List(commit, "clusters/clusters"); !errors.Is(err, filetree.ErrPathMissing) {
		t.Errorf("error = %v, want %v", err, filetree.ErrPathMissing)
	}
}

func TestTreeBombsAreStoppedAtALimit(t *testing.T) {
	nest := func(o *objects, width, depth int) filetree.Hash {
		hash := o.tree(someFiles)
		for range depth {
			var entries []filetree.Entry
			for n := range width {
				entries = append(entries, filetree.Entry{Name: fmt.Sprintf("d%02d", n), Mode: filetree.Dir, Hash: hash})
			}
			hash = o.treeOf(entries...)
		}
		return hash
	}
	for name, c := range map[string]struct {
		tree   func(*objects) filetree.Hash
		limits limits
	}{
		"folders without end": {tree: func(o *objects) filetree.Hash { return nest(o, 1, 40) }},
		"ten to the power of ten": {
			tree:   func(o *objects) filetree.Hash { return nest(o, 10, 10) },
			limits: limits{entries: 2000},
		},
		"many manifests, one by one": {
			tree:   func(o *objects) filetree.Hash { return nest(o, 50, 1) },
			limits: limits{totalBytes: 1000},
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newObjects()
			commit := o.commit(c.tree(o))
			if _, err := listWithin(c.limits, commit, ""); !errors.Is(err, filetree.ErrTooLarge) {
				t.Errorf("error = %v, want %v", err, filetree.ErrTooLarge)
			}
		})
	}
}

func TestFilesOfOtherToolsCountAgainstNoLimit(t *testing.T) {
	o := newObjects()
	chart := "kind: Deployment\n" + strings.Repeat("# filler\n", 1000)
	file := filetree.Entry{Name: "a.yaml", Mode: filetree.Regular, Hash: o.blob(chart)}
	folder := func(name string, tree filetree.Hash) filetree.Entry {
		return filetree.Entry{Name: name, Mode: filetree.Dir, Hash: tree}
	}
	bomb := o.treeOf(file)
	for range 50 {
		bomb = o.treeOf(folder("a", bomb), folder("b", bomb))
	}

	for name, apps := range map[string]filetree.Hash{
		"large YAML":                  o.treeOf(file),
		"YAML that mentions kops":     o.tree(files{"a.yaml": chart + "nodeSelector: {kops.k8s.io/instancegroup: a}\n"}),
		"YAML beside a kustomization": o.tree(files{"a.yaml": chart, "kustomization.yaml": "resources: [a.yaml]\n"}),
		"countless deep folders":      bomb,
		"duplicate names":             o.treeOf(file, file),
		"links and odd names": o.treeOf(
			filetree.Entry{Name: "a\nb.yaml", Mode: filetree.Regular, Hash: file.Hash},
			filetree.Entry{Name: "link.yaml", Mode: filetree.Symlink, Hash: o.blob("/etc/passwd")},
			filetree.Entry{Name: "module", Mode: filetree.Submodule, Hash: filetree.Hash{1}},
		),
	} {
		root := o.treeOf(folder("apps", apps), folder("clusters", o.tree(files{"a/cluster.yaml": someCluster})))
		// With a quorate.yaml, the service lists the whole repository as well as its own folder.
		for _, dir := range []string{"", "clusters"} {
			listing, err := listWithin(limits{totalBytes: 1000, entries: 20}, o.commit(root), dir)
			if err != nil || len(listing.Units) != 1 || len(listing.Units[0].Refused) > 0 {
				t.Errorf("%s: listTree(%q) = %+v, %v; want one readable unit", name, dir, listing.Units, err)
			}
		}
	}
}
