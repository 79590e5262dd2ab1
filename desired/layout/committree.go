package layout

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/filetree"
)

// commitTree reads the files and folders of one commit. It implements [source].
type commitTree struct {
	objects filetree.Tree
	// folders caches the trees that find has opened. The template paths of all clusters lead through the same ones.
	folders map[filetree.Hash]map[string]version
	// shared has the results of readShared. Many clusters can use the same template.
	shared map[filetree.Hash][]byte
}

func newCommitTree(objects filetree.Tree) commitTree {
	return commitTree{
		objects: objects,
		folders: map[filetree.Hash]map[string]version{},
		shared:  map[filetree.Hash][]byte{},
	}
}

// find returns the entry at a path from the repository root, without following links. It fails with ErrPathMissing if there is
// none.
func (t commitTree) find(entryPath string) (entry, error) {
	e := entry{path: entryPath, mode: filetree.Dir, hash: t.objects.Root()}
	if entryPath == "." {
		return e, nil
	}

	for name := range strings.SplitSeq(entryPath, "/") {
		children, err := t.indexFolder(e)
		if err != nil {
			return entry{}, fmt.Errorf("%w: %s", err, entryPath)
		}

		child, found := children[name]
		if !found {
			return entry{}, fmt.Errorf("%w: %s", filetree.ErrPathMissing, entryPath)
		}
		e.name = name
		e.mode = child.mode
		e.hash = child.hash
	}
	return e, nil
}

// indexFolder returns the entries of a folder by name, and none for any other entry.
func (t commitTree) indexFolder(dir entry) (map[string]version, error) {
	if dir.mode != filetree.Dir {
		return nil, nil
	}
	if index, known := t.folders[dir.hash]; known {
		return index, nil
	}

	entries, err := t.objects.ReadFolder(dir.hash)
	if err != nil {
		return nil, err
	}
	return t.remember(dir, entries), nil
}

// remember indexes the entries of a folder for find.
func (t commitTree) remember(dir entry, entries []filetree.Entry) map[string]version {
	index := make(map[string]version, len(entries))
	for _, e := range entries {
		index[e.Name] = version{hash: e.Hash, mode: e.Mode}
	}
	t.folders[dir.hash] = index
	return index
}

// lookup is find for an untrusted path: one that starts with ".." is reported as missing.
func (t commitTree) lookup(entryPath string) (entry, error) {
	if entryPath == ".." || strings.HasPrefix(entryPath, "../") { // a hostile tree may have an entry of that name
		return entry{}, filetree.ErrPathMissing
	}
	return t.find(entryPath)
}

func (t commitTree) list(dir entry) ([]entry, error) {
	entries, err := t.objects.ReadFolder(dir.hash)
	if err != nil {
		return nil, err
	}

	if dir.path == "." {
		t.remember(dir, entries) // the rules are looked up there
	}

	children := make([]entry, len(entries))
	for i, e := range entries {
		children[i] = dir.child(e.Name, e.Mode)
		children[i].hash = e.Hash
	}
	return children, nil
}

func (t commitTree) read(file entry, limit int64) ([]byte, error) {
	return t.objects.ReadFile(file.hash, limit)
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

	// find would keep every folder that hostile links lead through in memory.
	to := filetree.Entry{Mode: filetree.Dir, Hash: t.objects.Root()}
	for name := range strings.SplitSeq(path.Join(path.Dir(link.path), string(target)), "/") {
		if to.Mode != filetree.Dir {
			return false
		}
		entries, err := t.objects.ReadFolder(to.Hash)
		if err != nil {
			return false
		}

		i := slices.IndexFunc(entries, func(e filetree.Entry) bool { return e.Name == name })
		if i < 0 {
			return false
		}
		to = entries[i]
	}
	return to.Mode != filetree.Regular
}
