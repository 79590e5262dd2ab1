package layout

import (
	"errors"
	"path"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/filetree"
)

// A Scope says which files of a repository can affect the clusters in one folder. A trial merge must be exact for them: any other
// result would let a pull request apply what its plan did not show.
type Scope struct {
	lister *Lister
	dir    string
}

// Scope returns the scope of the clusters below dir; "" is the repository root.
func (l *Lister) Scope(dir string) Scope { return Scope{lister: l, dir: cleanPath(dir)} }

// Folder returns the folder that holds the clusters; "." for the whole repository.
func (s Scope) Folder() string { return s.dir }

// ListPaths returns the files and folders that are read in a commit, or would be if they existed: the rules, the ignore files, the
// manifests, and their templates, values and snippets.
func (s Scope) ListPaths(commit filetree.Tree) ([]string, error) {
	paths := append(ignoreFilesAbove(s.dir), rulesFile)

	listing, err := s.lister.List(commit, s.dir)
	if errors.Is(err, filetree.ErrPathMissing) {
		return paths, nil // a pull request may add or remove the folder
	}
	if err != nil {
		return nil, err
	}

	for _, unit := range listing.Units {
		for _, file := range unit.Files {
			paths = append(paths, file.Path)
		}
		for _, file := range unit.Refused {
			paths = append(paths, file.Path)
		}
		paths = append(paths, unit.Inputs...)
	}
	return paths, nil
}

// AlwaysReads reports whether a file below the folder is read whatever it contains.
func (Scope) AlwaysReads(file string) bool {
	name := path.Base(file)
	return name == IgnoreFile || name == templates.ConfigFile
}

// MayReadName reports whether a file below the folder is read with some content.
func (Scope) MayReadName(file string) bool { return IsYAML(file) }

// MayReadContent reports whether a file with this content is read under some name.
func (Scope) MayReadContent(data []byte) bool { return kopsspec.MentionsKops(data) }
