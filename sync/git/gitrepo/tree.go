package gitrepo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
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

// Limits bound what one listing reads, because any user who can push can also push a bomb: a few
// kilobytes of Git trees that name each other can spell billions of paths.
type Limits struct {
	FileBytes  int64 // of one manifest file; 1 MiB if zero
	TotalBytes int64 // of all manifest files together; 64 MiB if zero
	Entries    int   // files and folders checked; 250,000 if zero
	Depth      int   // folders below the path; 32 if zero

	PackBytes   int64 // of one fetch, as it is sent; 2 GiB if zero
	ObjectBytes int64 // of one object of a fetch, unpacked; 256 MiB if zero
	Objects     int64 // of one fetch; 2,000,000 if zero
}

func (l Limits) withDefaults() Limits {
	return Limits{
		FileBytes:  cmp.Or(l.FileBytes, 1<<20),
		TotalBytes: cmp.Or(l.TotalBytes, 64<<20),
		Entries:    cmp.Or(l.Entries, 250_000),
		Depth:      cmp.Or(l.Depth, 32),

		PackBytes:   cmp.Or(l.PackBytes, 2<<30),
		ObjectBytes: cmp.Or(l.ObjectBytes, 256<<20),
		Objects:     cmp.Or(l.Objects, 2_000_000),
	}
}

// maxTree bounds one tree object, which go-git decodes in memory.
const maxTree = 16 << 20

// Refused is something of the tree that is not read, and why.
type Refused struct {
	Path   string // from the root of the repository, safe to print
	Reason string
}

func (r Refused) String() string { return r.Path + ": " + r.Reason }

// commitTree is the [source] of one commit.
type commitTree struct {
	store storer.EncodedObjectStorer
	root  plumbing.Hash
	// folders are those that were opened to find a path: the templates of all clusters lead through the same ones.
	folders map[plumbing.Hash]map[string]version
}

func newCommitTree(store storer.EncodedObjectStorer, root plumbing.Hash) commitTree {
	return commitTree{store, root, map[plumbing.Hash]map[string]version{}}
}

func (t commitTree) find(at string) (entry, error) {
	if at == "." {
		return entry{path: at, mode: filemode.Dir, hash: t.root}, nil
	}
	e := entry{path: at, mode: filemode.Dir, hash: t.root}
	for name := range strings.SplitSeq(at, "/") {
		folder := version{e.hash, e.mode}.folder()
		if t.folders[folder] == nil {
			entries, err := (&comparison{t.store, maxCompared}).entries(folder)
			if err != nil {
				return entry{}, fmt.Errorf("%w: %s", err, at)
			}
			t.folders[folder] = entries
		}
		child, found := t.folders[folder][name]
		if !found {
			return entry{}, fmt.Errorf("%w: %s", ErrPathMissing, at)
		}
		e.name = name
		e.mode = child.mode
		e.hash = child.hash
	}
	return e, nil
}

func (t commitTree) lookup(at string) (entry, error) {
	if at == ".." || strings.HasPrefix(at, "../") { // a hostile tree may have an entry of that name
		return entry{}, ErrPathMissing
	}
	return t.find(at)
}

func (t commitTree) list(dir entry) ([]entry, error) {
	entries, err := entriesOf(t.store, dir.hash)
	children := make([]entry, len(entries))
	for i, e := range entries {
		children[i] = dir.child(e.Name, e.Mode)
		children[i].hash = e.Hash
	}
	return children, err
}

func (t commitTree) read(file entry, limit int64) ([]byte, error) {
	return readObject(t.store, plumbing.BlobObject, file.hash, limit)
}

func (t commitTree) linksToFolder(link entry) bool {
	const longestPath = 4096
	target, _ := t.read(link, longestPath) // what cannot be read is no folder
	to, err := find(t.store, t.root, path.Join(path.Dir(link.path), string(target)))
	return err == nil && len(target) > 0 && to.Mode != filemode.Regular && to.Mode != filemode.Executable
}

// entriesOf are what a folder holds, nothing if there is none. It asks for the size before it decodes. Git never writes a
// name twice, but takes such a folder from others: one reader would see the first file, and another one the second.
func entriesOf(store storer.EncodedObjectStorer, tree plumbing.Hash) ([]object.TreeEntry, error) {
	if tree.IsZero() {
		return nil, nil
	}
	if size, err := store.EncodedObjectSize(tree); err == nil && size > maxTree {
		return nil, fmt.Errorf("%w: a folder listing of %d bytes", ErrTooLarge, size)
	}
	t, err := object.GetTree(store, tree)
	if err != nil {
		return nil, fmt.Errorf("%w: tree %s: %w", ErrCorrupt, tree, err)
	}
	seen := make(map[string]bool, len(t.Entries))
	for _, e := range t.Entries {
		if seen[e.Name] {
			return nil, fmt.Errorf("%w: one folder has two entries called %s", ErrTooLarge, quoted(e.Name))
		}
		seen[e.Name] = true
	}
	return t.Entries, nil
}

// find descends from a folder, and follows no link; ErrPathMissing if nothing has just this path.
func find(store storer.EncodedObjectStorer, root plumbing.Hash, at string) (object.TreeEntry, error) {
	e := object.TreeEntry{Mode: filemode.Dir, Hash: root}
	for name := range strings.SplitSeq(at, "/") {
		if e.Mode != filemode.Dir {
			return e, ErrPathMissing
		}
		entries, err := entriesOf(store, e.Hash)
		if err != nil {
			return e, err
		}
		i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == name })
		if i < 0 {
			return e, ErrPathMissing
		}
		e = entries[i]
	}
	return e, nil
}

// folderAt is the tree of the folder with a path, zero if there is none.
func folderAt(store storer.EncodedObjectStorer, root plumbing.Hash, dir string) (plumbing.Hash, error) {
	e, err := find(store, root, dir)
	if errors.Is(err, ErrPathMissing) || e.Mode != filemode.Dir {
		return plumbing.ZeroHash, nil
	}
	return e.Hash, err
}

// readObject reads at most limit bytes; a larger object is ErrTooLarge and is not loaded.
func readObject(store storer.EncodedObjectStorer, kind plumbing.ObjectType, hash plumbing.Hash, limit int64) ([]byte, error) {
	if size, err := store.EncodedObjectSize(hash); err == nil && size > limit {
		return nil, fmt.Errorf("%w: %s %s has %d bytes", ErrTooLarge, kind, hash, size)
	}
	o, err := store.EncodedObject(kind, hash)
	if err != nil {
		return nil, fmt.Errorf("%w: %s %s: %w", ErrCorrupt, kind, hash, err)
	}
	if o.Size() > limit {
		return nil, fmt.Errorf("%w: %s %s has %d bytes", ErrTooLarge, kind, hash, o.Size())
	}
	r, err := o.Reader()
	if err != nil {
		return nil, fmt.Errorf("%w: %s %s: %w", ErrCorrupt, kind, hash, err)
	}
	data := make([]byte, o.Size()) // listings keep it, so it has no spare capacity
	_, err = io.ReadFull(r, data)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("%w: %s %s: %w", ErrCorrupt, kind, hash, err)
	}
	return data, nil
}

// plainName refuses names that Git itself would not check out, that could forge a log line, or that look like another.
func plainName(name string) bool {
	if name == "" || name == "." || name == ".." || strings.EqualFold(name, ".git") || !utf8.ValidString(name) {
		return false
	}
	return !strings.ContainsFunc(name, func(c rune) bool { return c == '/' || c == '\\' || !printable.Rune(c) })
}

// quoted is a name that is no plain one, as it may be shown: one name still, whatever is in it.
func quoted(name string) string {
	const most = 200
	if len(name) > most {
		name = name[:most] + "…"
	}
	return strings.ReplaceAll(strconv.QuoteToASCII(name), "/", `\x2f`)
}

// IsYAML reports that a file of this name may be a manifest.
func IsYAML(name string) bool {
	ext := path.Ext(name)
	return strings.EqualFold(ext, ".yaml") || strings.EqualFold(ext, ".yml")
}
