package gitrepo

import (
	"fmt"
	"maps"
	"path"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// version is one file as a tree has it; the zero value is no file. Whether it is a link or can be
// run is part of it.
type version struct {
	hash plumbing.Hash
	mode filemode.FileMode
}

type change struct{ was, is version }

// comparison finds files that differ between trees. It opens only folders that differ, and
// gives up beyond its budget: a hostile author can push trees that spell billions of paths. go-git's
// own refuses trees with names that cannot be checked out, which an author may have pushed all the same.
type comparison struct {
	store storer.EncodedObjectStorer
	left  int // entries that may still be checked
}

// maxCompared bounds one comparison of trees; a year of a busy fleet is far below it.
const maxCompared = 1_000_000

// changes are all files that are not the same in both trees, by their path.
func (c *comparison) changes(was, is plumbing.Hash) (map[string]change, error) {
	all := map[string]change{}
	return all, c.collect(all, was, is, "")
}

// collect tells a folder that became a file, or a file a folder, file by file.
func (c *comparison) collect(all map[string]change, was, is plumbing.Hash, dir string) error {
	if was == is {
		return nil
	}
	before, err := c.entries(was)
	if err != nil {
		return err
	}
	after, err := c.entries(is)
	if err != nil {
		return err
	}
	names := maps.Clone(before)
	maps.Copy(names, after)
	for name := range names {
		was := before[name]
		is := after[name]
		at := path.Join(dir, name)
		if was == is {
			continue
		}
		if err := c.collect(all, was.folder(), is.folder(), at); err != nil {
			return err
		}
		if was, is = was.file(), is.file(); was != is {
			all[at] = change{was, is}
		}
	}
	return nil
}

// folder is the tree of an entry, none if the entry is no folder; file is the other half.
func (v version) folder() plumbing.Hash {
	if v.mode == filemode.Dir {
		return v.hash
	}
	return plumbing.ZeroHash
}

func (v version) file() version {
	if v.mode == filemode.Dir {
		return version{}
	}
	return v
}

func (c *comparison) entries(tree plumbing.Hash) (map[string]version, error) {
	entries, err := entriesOf(c.store, tree)
	if err != nil {
		return nil, err
	}
	if c.left -= len(entries); c.left < 0 {
		return nil, fmt.Errorf("%w: too many files to compare", ErrTooLarge)
	}
	found := make(map[string]version, len(entries))
	for _, e := range entries {
		found[e.Name] = version{e.Hash, e.Mode}
	}
	return found, nil
}
