package gitrepo

import (
	"path"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/filetree"
)

// A Scope says which files the caller of [PullMirror.Merge] reads.
type Scope interface {
	// Folder returns the folder in which any file may come to be read; "." for the whole repository.
	Folder() string
	// ListPaths returns the files and folders that are read in a tree, also outside the folder. It must not call the mirror.
	ListPaths(filetree.Tree) ([]string, error)
	// AlwaysReads reports whether a file in the folder is read whatever it contains.
	AlwaysReads(file string) bool
	// Any other file in the folder may be read if both MayReadName and MayReadContent are true.
	MayReadName(file string) bool
	MayReadContent(data []byte) bool
}

// A mergeScope is the part of a repository that Quorate reads, and in which a trial merge must therefore be exact.
type mergeScope struct {
	store  storer.EncodedObjectStorer
	limits Limits
	reader Scope
	// paths are the files and folders that are known to be read, and parents the folders that lead to them.
	paths, parents map[string]bool
	// readable caches, by blob, the result of mayReadContent.
	readable map[plumbing.Hash]bool
}

func newMergeScope(store storer.EncodedObjectStorer, limits Limits, reader Scope) *mergeScope {
	return &mergeScope{
		store:    store,
		limits:   limits,
		reader:   reader,
		paths:    map[string]bool{},
		parents:  map[string]bool{},
		readable: map[plumbing.Hash]bool{},
	}
}

// extend adds the files that are read in a root tree.
func (s *mergeScope) extend(root plumbing.Hash) error {
	paths, err := s.reader.ListPaths(storedTree{store: s.store, root: root})
	if err != nil {
		return err
	}
	for _, name := range paths {
		s.addPath(name)
	}
	return nil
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
func (s *mergeScope) mayRead(name string) bool {
	return filetree.IsInFolder(name, s.reader.Folder()) || s.overlaps(name)
}

// reads reports whether a file is read, or might be if it were merged from the given versions.
func (s *mergeScope) reads(file string, versions ...version) bool {
	switch {
	case s.overlaps(file):
		return true
	case !filetree.IsInFolder(file, s.reader.Folder()):
		return false
	case s.reader.AlwaysReads(file):
		return true
	}
	return s.reader.MayReadName(file) && slices.ContainsFunc(versions, s.mayReadContent)
}

// mayReadContent is true for content that the reader may read, and for whatever cannot be read as a file.
func (s *mergeScope) mayReadContent(file version) bool {
	if !file.exists() {
		return false
	}
	if result, known := s.readable[file.hash]; known {
		return result
	}

	result := true
	if data, err := readBlob(s.store, file.hash, s.limits.TotalBytes); err == nil {
		result = s.reader.MayReadContent(data)
	}
	s.readable[file.hash] = result
	return result
}

// diffTrees returns the files that differ between two root trees and may be read.
func (s *mergeScope) diffTrees(oldRoot, newRoot plumbing.Hash) (map[string]change, error) {
	differ := treeDiffer{store: s.store, budget: maxCompared, include: s.mayRead}
	return differ.diffTrees(oldRoot, newRoot)
}
