package layout

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/filetree"
)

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
		mode: filetree.Dir,
		file: filepath.Join(d.base, filepath.FromSlash(dir)),
	}, nil
}

// lookup returns the entry for an untrusted path, without following links. It allows ".." only outside a working copy, where
// there is no repository root to stay below.
func (d disk) lookup(entryPath string) (entry, error) {
	e := entry{path: ".", mode: filetree.Dir, file: d.base}
	for name := range strings.SplitSeq(entryPath, "/") {
		if e.mode != filetree.Dir || (name == ".." && d.inRepository) {
			return entry{}, filetree.ErrPathMissing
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
			return entry{}, filetree.ErrPathMissing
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
		child := dir.child(e.Name(), filetree.Regular)
		child.file = filepath.Join(dir.file, e.Name())
		switch {
		case e.Name() == ".git":
			continue
		case e.Type()&fs.ModeSymlink != 0:
			child.mode = filetree.Symlink
		case e.IsDir() && d.inRepository && hasGitDir(child.file):
			child.mode = filetree.Submodule
		case e.IsDir():
			child.mode = filetree.Dir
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

	tooLarge := fmt.Errorf("%w: %s has more than %d bytes", filetree.ErrTooLarge, e.path, limit)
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
