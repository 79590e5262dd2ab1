package gitrepo

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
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
			return nil, fmt.Errorf("%w: one folder has two entries called %s", ErrTooLarge, quoteName(e.Name))
		}
		seen[e.Name] = true
	}
	return decoded.Entries, nil
}

// findTreeEntry returns the entry at a path below root, without following links. It returns ErrPathMissing if there is none.
func findTreeEntry(store storer.EncodedObjectStorer, root plumbing.Hash, entryPath string) (object.TreeEntry, error) {
	e := object.TreeEntry{Mode: filemode.Dir, Hash: root}
	for name := range strings.SplitSeq(entryPath, "/") {
		if e.Mode != filemode.Dir {
			return object.TreeEntry{}, ErrPathMissing
		}
		entries, err := readTree(store, e.Hash)
		if err != nil {
			return object.TreeEntry{}, err
		}

		i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == name })
		if i < 0 {
			return object.TreeEntry{}, ErrPathMissing
		}
		e = entries[i]
	}
	return e, nil
}

// findFolder returns the tree hash of the folder dir below root, or zero if there is no such folder.
func findFolder(store storer.EncodedObjectStorer, root plumbing.Hash, dir string) (plumbing.Hash, error) {
	e, err := findTreeEntry(store, root, dir)
	if errors.Is(err, ErrPathMissing) {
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
