package gitrepo

import (
	"path"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/desired/templates"
)

// A mergeScope is the part of a repository that Quorate reads, and in which a trial merge must therefore be exact.
type mergeScope struct {
	store  storer.EncodedObjectStorer
	limits Limits
	// dir is the folder that holds the clusters.
	dir string
	// paths are the files and folders that are known to be read, and parents the folders that lead to them.
	paths, parents map[string]bool
	// mentionsKops caches, by blob, whether a file may have a kops document.
	mentionsKops map[plumbing.Hash]bool
}

func newMergeScope(store storer.EncodedObjectStorer, limits Limits, dir string) *mergeScope {
	s := &mergeScope{
		store:        store,
		limits:       limits,
		dir:          dir,
		paths:        map[string]bool{},
		parents:      map[string]bool{},
		mentionsKops: map[plumbing.Hash]bool{},
	}

	s.addPath(rulesFile)
	for ; dir != "."; dir = path.Dir(dir) {
		s.addPath(path.Join(dir, IgnoreFile))
	}
	s.addPath(IgnoreFile)
	return s
}

// addUnits adds the manifests of the units, and their templates, values and snippets.
func (s *mergeScope) addUnits(units []Unit) {
	for _, unit := range units {
		for _, file := range unit.Files {
			s.addPath(file.Path)
		}
		for _, file := range unit.Refused {
			s.addPath(file.Path)
		}
		for _, input := range unit.Inputs {
			s.addPath(input)
		}
	}
}

func (s *mergeScope) addPath(name string) {
	s.paths[name] = true
	for dir := path.Dir(name); !s.parents[dir]; dir = path.Dir(dir) {
		s.parents[dir] = true
	}
}

// overlaps reports whether name is, contains or is inside a path that is known to be read.
func (s *mergeScope) overlaps(name string) bool {
	if s.parents[name] {
		return true
	}
	for !s.paths[name] && name != path.Dir(name) {
		name = path.Dir(name)
	}
	return s.paths[name]
}

// mayRead reports whether there is any content with which a file or folder would be read.
func (s *mergeScope) mayRead(name string) bool { return isInFolder(name, s.dir) || s.overlaps(name) }

// reads reports whether a file is read, or might be if it were merged from the given versions.
func (s *mergeScope) reads(file string, versions ...version) bool {
	switch name := path.Base(file); {
	case s.overlaps(file):
		return true
	case !isInFolder(file, s.dir):
		return false
	case name == IgnoreFile || name == templates.ConfigFile:
		return true
	}
	return IsYAML(file) && slices.ContainsFunc(versions, s.mayHaveManifest)
}

// mayHaveManifest is true for a file that mentions kops, and for whatever cannot be read as a file.
func (s *mergeScope) mayHaveManifest(file version) bool {
	if !file.exists() {
		return false
	}
	if result, known := s.mentionsKops[file.hash]; known {
		return result
	}

	result := true
	if data, err := readBlob(s.store, file.hash, s.limits.TotalBytes); err == nil {
		result = mentionsKops(data)
	}
	s.mentionsKops[file.hash] = result
	return result
}

// diffTrees returns the files that differ between two root trees and may be read.
func (s *mergeScope) diffTrees(oldRoot, newRoot plumbing.Hash) (map[string]change, error) {
	differ := treeDiffer{store: s.store, budget: maxCompared, include: s.mayRead}
	return differ.diffTrees(oldRoot, newRoot)
}
