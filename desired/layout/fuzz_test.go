package layout

import (
	"errors"
	"strings"
	"testing"
	"unicode"

	"github.com/quorate/quorate/internal/filetree"
)

// FuzzUnits lists trees with entry names that git would refuse to create. No reported path may contain a control character,
// no unit's path may contain "..", and symbolic links and submodules must not be read.
func FuzzUnits(f *testing.F) {
	f.Add("ha", "cluster.yaml", uint8(0), someCluster)
	f.Add("..", "cluster.yaml", uint8(0), someCluster)
	f.Add("a\nb", "c\x1b[2J.yaml", uint8(0), someCluster)
	f.Add("\u202egnp", "..\\x.yaml", uint8(1), "/etc/passwd")
	f.Add(".GIT", "config.yaml", uint8(2), "x")
	f.Add(strings.Repeat("long", 5000), "\xff\xfe.yaml", uint8(0), "a: &a [*a, *a]\n---\n"+someCluster)
	modes := []filetree.Mode{filetree.Regular, filetree.Symlink, filetree.Submodule, filetree.Dir, 0}
	f.Fuzz(func(t *testing.T, folder, name string, mode uint8, data string) {
		o := newObjects()
		kind := modes[int(mode)%len(modes)]
		inner := o.treeOf(filetree.Entry{Name: name, Mode: kind, Hash: o.blob(data)})
		root := o.treeOf(filetree.Entry{Name: folder, Mode: filetree.Dir, Hash: inner})
		listing, err := new(Lister).List(o.commit(root), "")
		if err != nil && !errors.Is(err, filetree.ErrCorrupt) && !errors.Is(err, filetree.ErrTooLarge) {
			t.Errorf("List() = %v, want nil, ErrCorrupt or ErrTooLarge", err)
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
				if kind == filetree.Symlink || kind == filetree.Submodule {
					t.Errorf("%q was read although its mode is %d", file.Path, kind)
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
