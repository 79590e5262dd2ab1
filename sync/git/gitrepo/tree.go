package gitrepo

import (
	"fmt"
	"path"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// commitTree reads the files and folders of one commit from Git objects. It implements [source].
type commitTree struct {
	store storer.EncodedObjectStorer
	root  plumbing.Hash
	// folders caches the trees that find has opened. The template paths of all clusters lead through the same ones.
	folders map[plumbing.Hash]map[string]version
	// shared has the results of readShared. Many clusters can use the same template.
	shared map[plumbing.Hash][]byte
}

func newCommitTree(store storer.EncodedObjectStorer, root plumbing.Hash) commitTree {
	return commitTree{
		store:   store,
		root:    root,
		folders: map[plumbing.Hash]map[string]version{},
		shared:  map[plumbing.Hash][]byte{},
	}
}

// find returns the entry at a path from the repository root, without following links. It fails with ErrPathMissing if there is
// none.
func (t commitTree) find(entryPath string) (entry, error) {
	e := entry{path: entryPath, mode: filemode.Dir, hash: t.root}
	if entryPath == "." {
		return e, nil
	}

	for name := range strings.SplitSeq(entryPath, "/") {
		folder := e.version().asFolder()
		if t.folders[folder] == nil {
			entries, err := newTreeDiffer(t.store).readEntries(folder)
			if err != nil {
				return entry{}, fmt.Errorf("%w: %s", err, entryPath)
			}
			t.folders[folder] = entries
		}

		child, found := t.folders[folder][name]
		if !found {
			return entry{}, fmt.Errorf("%w: %s", ErrPathMissing, entryPath)
		}
		e.name = name
		e.mode = child.mode
		e.hash = child.hash
	}
	return e, nil
}

// lookup is find for an untrusted path: one that starts with ".." is reported as missing.
func (t commitTree) lookup(entryPath string) (entry, error) {
	if entryPath == ".." || strings.HasPrefix(entryPath, "../") { // a hostile tree may have an entry of that name
		return entry{}, ErrPathMissing
	}
	return t.find(entryPath)
}

func (t commitTree) list(dir entry) ([]entry, error) {
	entries, err := readTree(t.store, dir.hash)
	if err != nil {
		return nil, err
	}

	children := make([]entry, len(entries))
	for i, e := range entries {
		children[i] = dir.child(e.Name, e.Mode)
		children[i].hash = e.Hash
	}
	return children, nil
}

func (t commitTree) read(file entry, limit int64) ([]byte, error) {
	return readBlob(t.store, file.hash, limit)
}

func (t commitTree) readShared(file entry, limit int64) ([]byte, error) {
	if data, known := t.shared[file.hash]; known && int64(len(data)) <= limit {
		return data, nil
	}

	data, err := t.read(file, limit)
	if err != nil {
		return nil, err
	}
	t.shared[file.hash] = data
	return data, nil
}

// linksToFolder reports whether a link's target exists in the commit and is not a regular file.
func (t commitTree) linksToFolder(link entry) bool {
	const longestPath = 4096
	target, err := t.read(link, longestPath)
	if err != nil {
		return false
	}
	if len(target) == 0 {
		return false
	}

	to, err := findTreeEntry(t.store, t.root, path.Join(path.Dir(link.path), string(target)))
	if err != nil {
		return false
	}
	return !isRegularMode(to.Mode)
}
