package layout

import (
	"path"
	"strings"

	"github.com/quorate/quorate/internal/filetree"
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
	mode filetree.Mode
	hash filetree.Hash // zero on disk
	file string        // its name for the operating system; empty in a commit
}

// child returns an entry of the folder e. The caller sets its hash or its file.
func (e entry) child(name string, mode filetree.Mode) entry {
	shown := name
	if !filetree.IsSafeName(name) {
		shown = filetree.QuoteName(name)
	}
	return entry{name: name, path: path.Join(e.path, shown), mode: mode}
}

// A version identifies the content and mode of an entry. The zero value means that there is no entry.
type version struct {
	hash filetree.Hash
	mode filetree.Mode
}

func (e entry) version() version { return version{hash: e.hash, mode: e.mode} }

func (e entry) isRegular() bool { return e.mode == filetree.Regular }

func (e entry) isHidden() bool { return strings.HasPrefix(e.name, ".") }

// IsYAML reports whether name ends in .yaml or .yml, ignoring case.
func IsYAML(name string) bool {
	ext := path.Ext(name)
	return strings.EqualFold(ext, ".yaml") || strings.EqualFold(ext, ".yml")
}
