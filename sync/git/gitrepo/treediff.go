package gitrepo

import (
	"fmt"
	"maps"
	"path"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// version identifies the content and mode of a tree entry. The zero value means that there is no entry.
type version struct {
	hash plumbing.Hash
	mode filemode.FileMode
}

func (v version) exists() bool { return v != version{} }

// A change is a file that differs between two trees.
type change struct{ before, after version }

// treeDiffer finds the files that differ between two trees. It opens only folders that differ, and fails once its budget is
// spent: a hostile author can push trees that expand to billions of paths. go-git's own diff is not used because it rejects
// trees with names that cannot be checked out, and such trees can be pushed.
type treeDiffer struct {
	store  storer.EncodedObjectStorer
	budget int // entries that may still be checked
	// include, if set, selects the files and folders that are compared.
	include func(path string) bool
}

// maxCompared bounds one comparison of trees; a year of a busy fleet is far below it.
const maxCompared = 1_000_000

// newTreeDiffer returns a treeDiffer that compares everything, with the budget for one comparison.
func newTreeDiffer(store storer.EncodedObjectStorer) *treeDiffer {
	return &treeDiffer{store: store, budget: maxCompared}
}

// diffTrees returns the files that differ between two trees, by path. A zero hash is an empty tree.
func (d *treeDiffer) diffTrees(oldTree, newTree plumbing.Hash) (map[string]change, error) {
	all := map[string]change{}
	if err := d.collectChanges(all, oldTree, newTree, ""); err != nil {
		return nil, err
	}
	return all, nil
}

// collectChanges adds the files that differ between two trees to all, with paths below dir. If a folder became a file or the
// reverse, each affected file is listed.
func (d *treeDiffer) collectChanges(all map[string]change, oldTree, newTree plumbing.Hash, dir string) error {
	if oldTree == newTree {
		return nil
	}

	before, err := d.readEntries(oldTree)
	if err != nil {
		return err
	}
	after, err := d.readEntries(newTree)
	if err != nil {
		return err
	}

	names := maps.Clone(before)
	maps.Copy(names, after)
	for name := range names {
		oldEntry := before[name]
		newEntry := after[name]
		entryPath := path.Join(dir, name)
		isExcluded := d.include != nil && !d.include(entryPath)
		if oldEntry == newEntry || isExcluded {
			continue
		}

		if err := d.collectChanges(all, oldEntry.asFolder(), newEntry.asFolder(), entryPath); err != nil {
			return err
		}
		if oldEntry.asFile() != newEntry.asFile() {
			all[entryPath] = change{before: oldEntry.asFile(), after: newEntry.asFile()}
		}
	}
	return nil
}

// asFolder returns the entry's tree hash, or zero if the entry is not a folder.
func (v version) asFolder() plumbing.Hash {
	if v.mode == filemode.Dir {
		return v.hash
	}
	return plumbing.ZeroHash
}

// asFile returns v, or the zero version if the entry is a folder.
func (v version) asFile() version {
	if v.mode == filemode.Dir {
		return version{}
	}
	return v
}

// readEntries returns the entries of a tree by name, and charges them to the budget.
func (d *treeDiffer) readEntries(tree plumbing.Hash) (map[string]version, error) {
	entries, err := readTree(d.store, tree)
	if err != nil {
		return nil, err
	}

	d.budget -= len(entries)
	if d.budget < 0 {
		return nil, fmt.Errorf("%w: too many files to compare", ErrTooLarge)
	}

	found := make(map[string]version, len(entries))
	for _, e := range entries {
		found[e.Name] = version{hash: e.Hash, mode: e.Mode}
	}
	return found, nil
}
