package gitrepo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/printable"
)

// Limits bound what one fetch, or one scan of a commit for manifests, may read. Any user who can push can push a Git bomb: a
// few kilobytes of trees that refer to each other can expand to billions of paths.
type Limits struct {
	FileBytes  int64 // of one manifest file; 1 MiB if zero
	TotalBytes int64 // of all manifest files together; 64 MiB if zero
	Entries    int   // in the folders that lead to manifests; 250,000 if zero
	Depth      int   // folders below the path; 32 if zero

	PackBytes     int64 // of one fetch, as it is sent; unlimited if zero
	UnpackedBytes int64 // of all objects of one fetch; unlimited if zero
	// ObjectBytes bounds an object that must be loaded into memory: a commit, a tree, a delta or its base. If zero it is 512 MiB,
	// Git's core.bigFileThreshold, above which a file is not stored as a delta.
	ObjectBytes int64
	Objects     int64 // of one fetch, each of which takes memory; 5,000,000 if zero
}

func (l Limits) withDefaults() Limits {
	return Limits{
		FileBytes:  cmp.Or(l.FileBytes, 1<<20),
		TotalBytes: cmp.Or(l.TotalBytes, 64<<20),
		Entries:    cmp.Or(l.Entries, 250_000),
		Depth:      cmp.Or(l.Depth, 32),

		PackBytes:     cmp.Or(l.PackBytes, math.MaxInt64),
		UnpackedBytes: cmp.Or(l.UnpackedBytes, math.MaxInt64),
		ObjectBytes:   cmp.Or(l.ObjectBytes, 512<<20),
		Objects:       cmp.Or(l.Objects, 5_000_000),
	}
}

// usage counts entries and bytes, for comparison with the [Limits].
type usage struct {
	entries int
	bytes   int64
}

func (u usage) plus(other usage) usage {
	return usage{entries: u.entries + other.entries, bytes: u.bytes + other.bytes}
}

func (u usage) minus(other usage) usage {
	return usage{entries: u.entries - other.entries, bytes: u.bytes - other.bytes}
}

// isWithin reports whether the usage is at most factor times the limits.
func (u usage) isWithin(limits Limits, factor int) bool {
	return u.entries <= factor*limits.Entries && u.bytes <= int64(factor)*limits.TotalBytes
}

// maxTreeBytes bounds one tree object, which go-git decodes in memory.
const maxTreeBytes = 16 << 20

// UnreadablePath is a file or folder that could not be read, with the reason.
type UnreadablePath struct {
	Path   string // from the root of the repository, safe to print
	Reason string
}

func (r UnreadablePath) String() string { return r.Path + ": " + r.Reason }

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

// isSafeName is false for names that Git would not check out, that could forge a log line, or that could be mistaken for
// another name.
func isSafeName(name string) bool {
	isReserved := name == "." || name == ".." || strings.EqualFold(name, ".git")
	if name == "" || isReserved || !utf8.ValidString(name) {
		return false
	}
	return !strings.ContainsFunc(name, func(c rune) bool { return c == '/' || c == '\\' || !printable.IsPrintable(c) })
}

// quoteName escapes and shortens an unsafe name for display. Slashes are escaped too, so the result is one path element.
func quoteName(name string) string {
	const maxLength = 200
	if len(name) > maxLength {
		name = name[:maxLength] + "…"
	}
	return strings.ReplaceAll(strconv.QuoteToASCII(name), "/", `\x2f`)
}

// IsYAML reports whether name ends in .yaml or .yml, ignoring case.
func IsYAML(name string) bool {
	ext := path.Ext(name)
	return strings.EqualFold(ext, ".yaml") || strings.EqualFold(ext, ".yml")
}
