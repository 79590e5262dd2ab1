package gitrepo

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/printable"
)

// A source is a tree of files: a commit, or folders on disk. Both are read by the same [walk], so that the service and the CLI
// see the same manifests.
type source interface {
	// find returns the entry for a trusted path, such as the configured folder or one of its parents.
	find(path string) (entry, error)
	// lookup returns the entry for an untrusted path, without following links. It fails with ErrPathMissing if there is none.
	lookup(path string) (entry, error)
	list(dir entry) ([]entry, error)
	// read fails with ErrTooLarge for a file of more than limit bytes.
	read(file entry, limit int64) ([]byte, error)
	// readShared is read for content that the caller keeps and does not modify. Equal files may share their memory.
	readShared(file entry, limit int64) ([]byte, error)
	linksToFolder(link entry) bool
}

// An entry is a file, folder, link or submodule of a [source].
type entry struct {
	name string
	path string // from the root, which is "."; safe to print
	mode filemode.FileMode
	hash plumbing.Hash // zero on disk
	file string        // its name for the operating system; empty in a commit
}

// child returns an entry of the folder e. The caller sets its hash or its file.
func (e entry) child(name string, mode filemode.FileMode) entry {
	shown := name
	if !isSafeName(name) {
		shown = quoteName(name)
	}
	return entry{name: name, path: path.Join(e.path, shown), mode: mode}
}

func (e entry) version() version { return version{hash: e.hash, mode: e.mode} }

func (e entry) isRegular() bool { return e.mode.IsFile() && e.mode != filemode.Symlink }

func (e entry) isHidden() bool { return strings.HasPrefix(e.name, ".") }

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

// quotePath escapes the unsafe elements of a path, and shortens the long ones.
func quotePath(file string) string {
	const maxNameBytes = 255
	names := strings.Split(file, "/")
	for i, name := range names {
		if !isSafeName(name) || len(name) > maxNameBytes {
			names[i] = quoteName(name)
		}
	}
	return strings.Join(names, "/")
}

// IsYAML reports whether name ends in .yaml or .yml, ignoring case.
func IsYAML(name string) bool {
	ext := path.Ext(name)
	return strings.EqualFold(ext, ".yaml") || strings.EqualFold(ext, ".yml")
}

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

// disk reads the files below the folder base from the file system. It implements [source].
type disk struct {
	base         string
	inRepository bool // if set, a nested working copy counts as a submodule
}

// relativePath converts an absolute file name to a slash-separated path from the base.
func (d disk) relativePath(file string) string {
	return path.Clean("./" + filepath.ToSlash(strings.TrimPrefix(file, d.base)))
}

// find returns the entry for a path below the base. It assumes that the path is a folder, and does not check the disk.
func (d disk) find(dir string) (entry, error) {
	return entry{
		name: path.Base(dir),
		path: dir,
		mode: filemode.Dir,
		file: filepath.Join(d.base, filepath.FromSlash(dir)),
	}, nil
}

// lookup returns the entry for an untrusted path, without following links. It allows ".." only outside a working copy, where
// there is no repository root to stay below.
func (d disk) lookup(entryPath string) (entry, error) {
	e := entry{path: ".", mode: filemode.Dir, file: d.base}
	for name := range strings.SplitSeq(entryPath, "/") {
		if e.mode != filemode.Dir || (name == ".." && d.inRepository) {
			return entry{}, ErrPathMissing
		}
		if name == "." || name == ".." {
			e.path = path.Join(e.path, name)
			e.file = filepath.Join(e.file, name)
			e.name = filepath.Base(e.file)
			continue
		}

		children, err := d.list(e)
		if err != nil {
			return entry{}, fmt.Errorf("look up %s: %w", entryPath, err)
		}
		i := slices.IndexFunc(children, func(child entry) bool { return child.name == name })
		if i < 0 {
			return entry{}, ErrPathMissing
		}
		e = children[i]
	}
	return e, nil
}

func (d disk) list(dir entry) ([]entry, error) {
	entries, err := os.ReadDir(dir.file)
	if err != nil {
		return nil, err
	}

	var children []entry
	for _, e := range entries {
		child := dir.child(e.Name(), filemode.Regular)
		child.file = filepath.Join(dir.file, e.Name())
		switch {
		case e.Name() == ".git":
			continue
		case e.Type()&fs.ModeSymlink != 0:
			child.mode = filemode.Symlink
		case e.IsDir() && d.inRepository && hasGitDir(child.file):
			child.mode = filemode.Submodule
		case e.IsDir():
			child.mode = filemode.Dir
		case !e.Type().IsRegular():
			continue // Git has no sockets, pipes or devices
		}
		children = append(children, child)
	}
	return children, nil
}

func (disk) read(e entry, limit int64) ([]byte, error) {
	file, err := os.Open(e.file)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	tooLarge := fmt.Errorf("%w: %s has more than %d bytes", ErrTooLarge, e.path, limit)
	if info, err := file.Stat(); err == nil && info.Size() > limit {
		return nil, tooLarge
	}

	data, err := io.ReadAll(io.LimitReader(file, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit { // a pipe has no size
		return nil, tooLarge
	}
	return data, nil
}

// readShared shares nothing, because files on disk have no hashes.
func (d disk) readShared(e entry, limit int64) ([]byte, error) { return d.read(e, limit) }

func (disk) linksToFolder(link entry) bool {
	info, err := os.Stat(link.file)
	return err == nil && info.IsDir()
}
