package gitrepo

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/filetree"
)

const (
	maxNoteBytes      = 1 << 20 // size limit for reading one note
	maxNotesFileBytes = 4 << 20 // size limit for reading any other file of a notes ref
)

// Notes is a snapshot of a notes ref. Besides the notes of commits, the ref can contain ordinary files, which git preserves
// but does not show. A Notes may be modified only inside a [Repo.WriteNotes] callback.
type Notes struct {
	store   storer.EncodedObjectStorer
	root    plumbing.Hash
	folders folderCache
}

// notesAt returns the notes at the commit base of a notes ref. They are empty if base is zero.
func notesAt(store storer.EncodedObjectStorer, base plumbing.Hash) (*Notes, error) {
	if base.IsZero() {
		return &Notes{store: store, folders: newFolderCache(store)}, nil
	}
	c, err := object.GetCommit(store, base)
	if err != nil {
		return nil, fmt.Errorf("%w: notes %s: %w", ErrCorrupt, base, err)
	}
	return &Notes{store: store, root: c.TreeHash, folders: newFolderCache(store)}, nil
}

// Note returns the note of a commit, or "" if there is none.
func (n *Notes) Note(commit string) (string, error) {
	_, text, err := n.findNote(commit)
	return text, err
}

// findNote returns the path and text of a commit's note. If there is no note, the path is where it belongs. When there are
// many notes, git spreads them over fan-out folders named after two hex digits of the hash.
func (n *Notes) findNote(commit string) (notePath []string, text string, err error) {
	tree := n.root
	for {
		entries, err := n.folders.read(tree)
		if err != nil {
			return nil, "", err
		}

		i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return leadsToNote(e, commit) })
		if i < 0 {
			return append(notePath, commit), "", nil
		}
		if entries[i].Mode != filemode.Dir {
			data, err := readBlob(n.store, entries[i].Hash, maxNoteBytes)
			if err != nil {
				return nil, "", err
			}
			return append(notePath, commit), string(data), nil
		}

		notePath = append(notePath, commit[:2])
		tree = entries[i].Hash
		commit = commit[2:]
	}
}

// leadsToNote reports whether e is the note for key, or the fan-out folder for key.
func leadsToNote(e object.TreeEntry, key string) bool {
	if e.Mode == filemode.Dir {
		return len(key) > 2 && e.Name == key[:2]
	}
	return e.Name == key
}

// Annotated lists the commits that have a note, sorted.
func (n *Notes) Annotated() ([]string, error) {
	commits, err := n.listAnnotated(n.root, "")
	if err != nil {
		return nil, fmt.Errorf("list the notes: %w", err)
	}
	slices.Sort(commits)
	return commits, nil
}

// listAnnotated returns the commits that have a note in tree. prefix is the joined names of the fan-out folders above it.
func (n *Notes) listAnnotated(tree plumbing.Hash, prefix string) ([]string, error) {
	entries, err := readTree(n.store, tree)
	if err != nil {
		return nil, err
	}

	var commits []string
	for _, e := range entries {
		switch name := prefix + e.Name; {
		case e.Mode == filemode.Dir && len(e.Name) == 2:
			below, err := n.listAnnotated(e.Hash, name)
			if err != nil {
				return nil, err
			}
			commits = append(commits, below...)
		case e.Mode != filemode.Dir && plumbing.IsHash(name):
			commits = append(commits, name)
		}
	}
	return commits, nil
}

// EditNote changes the note of a commit.
func (n *Notes) EditNote(commit string, edit NoteEdit) error {
	if !plumbing.IsHash(commit) {
		return fmt.Errorf("%q is not a commit hash", commit)
	}

	at, old, err := n.findNote(commit)
	if err != nil {
		return fmt.Errorf("read the note of %.12s: %w", commit, err)
	}
	next := edit(old)
	if next == old {
		return nil
	}

	root, err := n.writeFile(n.root, at, []byte(next))
	if err != nil {
		return fmt.Errorf("write the note of %.12s: %w", commit, err)
	}
	n.root = root
	return nil
}

// Names returns the sorted names in a folder of the notes ref, or nothing if the folder does not exist.
func (n *Notes) Names(dir string) ([]string, error) {
	tree, err := findFolder(n.store, n.root, dir)
	if err != nil {
		return nil, fmt.Errorf("find %s beside the notes: %w", dir, err)
	}
	entries, err := readTree(n.store, tree)
	if err != nil {
		return nil, fmt.Errorf("list %s beside the notes: %w", dir, err)
	}

	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	slices.Sort(names)
	return names, nil
}

// Read returns a file of the notes ref. It returns fs.ErrNotExist if there is none, and fs.ErrInvalid above 4 MiB.
func (n *Notes) Read(path string) ([]byte, error) {
	file, err := n.folders.findEntry(n.root, path)
	if errors.Is(err, filetree.ErrPathMissing) {
		return nil, fmt.Errorf("%s beside the notes: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, fmt.Errorf("find %s beside the notes: %w", path, err)
	}
	if !file.Mode.IsFile() {
		return nil, fmt.Errorf("%s beside the notes: %w", path, fs.ErrNotExist)
	}

	data, err := readBlob(n.store, file.Hash, maxNotesFileBytes)
	if errors.Is(err, ErrTooLarge) {
		return nil, fmt.Errorf("%s beside the notes: %w: %w", path, fs.ErrInvalid, err)
	}
	return data, err
}

// Put writes a file to the notes ref. The path must start with a folder whose name is longer than two characters, so that git
// does not mistake it for a fan-out folder of notes.
func (n *Notes) Put(path string, data []byte) error {
	names := strings.Split(path, "/")
	inOwnFolder := len(names) >= 2 && len(names[0]) > 2
	hasUnsafeName := slices.ContainsFunc(names, func(name string) bool { return !filetree.IsSafeName(name) })
	if !inOwnFolder || hasUnsafeName {
		return fmt.Errorf("%q cannot be a file beside notes", path)
	}

	root, err := n.writeFile(n.root, names, data)
	if err != nil {
		return fmt.Errorf("write %s beside the notes: %w", path, err)
	}
	n.root = root
	return nil
}

// writeFile stores a copy of tree in which the path names has the content data, and returns the copy's hash.
func (n *Notes) writeFile(tree plumbing.Hash, names []string, data []byte) (plumbing.Hash, error) {
	entries, err := readTree(n.store, tree)
	if err != nil {
		return plumbing.ZeroHash, err
	}

	at := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == names[0] })
	if at < 0 {
		at = len(entries)
		entries = append(entries, object.TreeEntry{Name: names[0]})
	}

	entry := &entries[at]
	if len(names) == 1 {
		entry.Mode = filemode.Regular
		entry.Hash, err = n.store.SetEncodedObject(newBlob(data))
	} else {
		if entry.Mode != filemode.Dir {
			entry.Hash = plumbing.ZeroHash
		}
		entry.Mode = filemode.Dir
		entry.Hash, err = n.writeFile(entry.Hash, names[1:], data)
	}
	if err != nil {
		return plumbing.ZeroHash, err
	}

	sort.Sort(object.TreeEntrySorter(entries))
	return n.writeObject(&object.Tree{Entries: entries})
}

func (n *Notes) writeObject(o object.Object) (plumbing.Hash, error) {
	encoded, err := encodeObject(o)
	if err != nil {
		return plumbing.ZeroHash, err
	}
	return n.store.SetEncodedObject(encoded)
}
