package gitrepo

import (
	"errors"
	"fmt"
	"sort"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// ErrMalformed means that a pull request has a tree that Git would never write.
var ErrMalformed = errors.New("a tree is malformed")

// A treePair is two versions of one folder. A zero hash means that the folder does not exist.
type treePair struct{ before, after plumbing.Hash }

// checkNewTrees returns ErrMalformed if a tree below after is malformed, unless before has the same at that path. Some hosts accept
// such trees, and repair them in a merge. An entry that is named "clusters/a.yaml" then replaces the file that was planned.
func checkNewTrees(store storer.EncodedObjectStorer, before, after plumbing.Hash) error {
	checked := map[plumbing.Hash]bool{} // hostile trees can expand to billions of paths

	stack := []treePair{{before: before, after: after}}
	for len(stack) > 0 {
		next := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if next.before == next.after || checked[next.after] {
			continue
		}
		checked[next.after] = true

		entries, err := readTree(store, next.after)
		if err != nil {
			return err
		}
		if !isWellFormed(entries) {
			return fmt.Errorf("%w: %s", ErrMalformed, next.after)
		}

		// The old tree only saves work. If it cannot be read, the pull request may be its repair.
		old, _ := newTreeDiffer(store).readEntries(next.before)
		for _, e := range entries {
			if e.Mode == filemode.Dir {
				stack = append(stack, treePair{before: old[e.Name].asFolder(), after: e.Hash})
			}
		}
	}
	return nil
}

// isWellFormed makes those checks of git fsck on which the path of a file depends. [readTree] rejects duplicates.
func isWellFormed(entries []object.TreeEntry) bool {
	for _, e := range entries {
		if e.Name == "." || e.Name == ".." || strings.Contains(e.Name, "/") {
			return false
		}
	}
	return sort.IsSorted(object.TreeEntrySorter(entries))
}
