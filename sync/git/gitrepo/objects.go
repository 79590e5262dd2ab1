package gitrepo

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"k8s.io/utils/lru"

	"github.com/quorate/quorate/internal/filetree"
)

// maxTreeBytes bounds one tree object, which go-git decodes in memory.
const maxTreeBytes = 16 << 20

// isRegularMode reports whether mode is that of an ordinary or executable file.
func isRegularMode(mode filemode.FileMode) bool {
	return mode == filemode.Regular || mode == filemode.Executable
}

// readTree returns the entries of a tree, or nothing for the zero hash. It checks the size before decoding. It rejects
// duplicate names, which Git never writes but does accept: different readers would see different files.
func readTree(store storer.EncodedObjectStorer, tree plumbing.Hash) ([]object.TreeEntry, error) {
	if tree.IsZero() {
		return nil, nil
	}
	if size, err := store.EncodedObjectSize(tree); err == nil && size > maxTreeBytes {
		return nil, fmt.Errorf("%w: a folder listing of %d bytes", ErrTooLarge, size)
	}

	decoded, err := object.GetTree(store, tree)
	if errors.Is(err, object.ErrMalformedTree) { // it was pushed like this, so a new clone would not help
		return nil, fmt.Errorf("%w: the folder listing %s is malformed", ErrTooLarge, tree)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: tree %s: %w", ErrCorrupt, tree, err)
	}

	seen := make(map[string]bool, len(decoded.Entries))
	for _, e := range decoded.Entries {
		if seen[e.Name] {
			return nil, fmt.Errorf("%w: one folder has two entries called %s", ErrTooLarge, filetree.QuoteName(e.Name))
		}
		seen[e.Name] = true
	}
	return decoded.Entries, nil
}

// findTreeEntry returns the entry at a path below root, without following links. It returns ErrPathMissing if there is none.
func findTreeEntry(store storer.EncodedObjectStorer, root plumbing.Hash, entryPath string) (object.TreeEntry, error) {
	return newFolderCache(store).findEntry(root, entryPath)
}

// A folderCache decodes a folder only once while its files are read one by one. Otherwise that would take quadratic time.
type folderCache struct {
	store  storer.EncodedObjectStorer
	byHash *lru.Cache
}

// maxCachedFolders bounds the memory of a [folderCache]. It is several times the depth of a path in the notes.
const maxCachedFolders = 16

func newFolderCache(store storer.EncodedObjectStorer) folderCache {
	return folderCache{store: store, byHash: lru.New(maxCachedFolders)}
}

// read is like [readTree], but the caller must not modify the result.
func (c folderCache) read(tree plumbing.Hash) ([]object.TreeEntry, error) {
	if cached, found := c.byHash.Get(tree); found {
		return cached.([]object.TreeEntry), nil
	}

	entries, err := readTree(c.store, tree)
	if err != nil {
		return nil, err
	}
	c.byHash.Add(tree, entries)
	return entries, nil
}

// findEntry is [findTreeEntry] on the cached folders.
func (c folderCache) findEntry(root plumbing.Hash, entryPath string) (object.TreeEntry, error) {
	e := object.TreeEntry{Mode: filemode.Dir, Hash: root}
	for name := range strings.SplitSeq(entryPath, "/") {
		if e.Mode != filemode.Dir {
			return object.TreeEntry{}, filetree.ErrPathMissing
		}
		entries, err := c.read(e.Hash)
		if err != nil {
			return object.TreeEntry{}, err
		}

		i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == name })
		if i < 0 {
			return object.TreeEntry{}, filetree.ErrPathMissing
		}
		e = entries[i]
	}
	return e, nil
}

// findFolder returns the tree hash of the folder dir below root, or zero if there is no such folder.
func findFolder(store storer.EncodedObjectStorer, root plumbing.Hash, dir string) (plumbing.Hash, error) {
	e, err := findTreeEntry(store, root, dir)
	if errors.Is(err, filetree.ErrPathMissing) {
		return plumbing.ZeroHash, nil
	}
	if err != nil {
		return plumbing.ZeroHash, err
	}
	return version{hash: e.Hash, mode: e.Mode}.asFolder(), nil
}

// readBlob reads at most limit bytes; a larger blob is ErrTooLarge and is not loaded.
func readBlob(store storer.EncodedObjectStorer, hash plumbing.Hash, limit int64) ([]byte, error) {
	if size, err := store.EncodedObjectSize(hash); err == nil && size > limit {
		return nil, fmt.Errorf("%w: blob %s has %d bytes", ErrTooLarge, hash, size)
	}

	blob, err := store.EncodedObject(plumbing.BlobObject, hash)
	if err != nil {
		return nil, fmt.Errorf("%w: blob %s: %w", ErrCorrupt, hash, err)
	}
	if blob.Size() > limit {
		return nil, fmt.Errorf("%w: blob %s has %d bytes", ErrTooLarge, hash, blob.Size())
	}

	reader, err := blob.Reader()
	if err != nil {
		return nil, fmt.Errorf("%w: blob %s: %w", ErrCorrupt, hash, err)
	}
	data := make([]byte, blob.Size()) // it may stay in a cache, so it has no spare capacity
	_, err = io.ReadFull(reader, data)
	if err := errors.Join(err, reader.Close()); err != nil {
		return nil, fmt.Errorf("%w: blob %s: %w", ErrCorrupt, hash, err)
	}
	return data, nil
}

// newBlob returns a blob in memory.
func newBlob(data []byte) plumbing.EncodedObject {
	blob := &plumbing.MemoryObject{}
	blob.SetType(plumbing.BlobObject)
	_, _ = blob.Write(data) // writing to memory cannot fail
	return blob
}

// encodeObject returns a tree or a commit in the form in which it is stored.
func encodeObject(o object.Object) (plumbing.EncodedObject, error) {
	encoded := &plumbing.MemoryObject{}
	if err := o.Encode(encoded); err != nil {
		return nil, fmt.Errorf("encode a %s: %w", o.Type(), err)
	}
	return encoded, nil
}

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

	for _, name := range listChangedNames(before, after) {
		oldEntry := before[name]
		newEntry := after[name]
		entryPath := path.Join(dir, name)
		if d.include != nil && !d.include(entryPath) {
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

// listChangedNames returns the names whose entries differ between two folders.
func listChangedNames(before, after map[string]version) (names []string) {
	for name, entry := range before {
		if entry != after[name] {
			names = append(names, name)
		}
	}
	for name, entry := range after {
		if _, existed := before[name]; !existed && entry != (version{}) {
			names = append(names, name)
		}
	}
	return names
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
