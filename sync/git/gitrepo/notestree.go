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
)

const (
	maxNote      = 1 << 20 // bytes of one note we are willing to read
	maxNotesFile = 4 << 20 // bytes of one file beside the notes
)

// Notes is a notes ref at one moment: the notes of commits, and files beside them, which git keeps
// when it writes notes and does not show. It may be changed only while WriteNotes says so.
type Notes struct {
	store storer.EncodedObjectStorer
	root  plumbing.Hash
}

// notesAt are the notes at a commit of a notes ref; none if it is zero.
func notesAt(store storer.EncodedObjectStorer, base plumbing.Hash) (*Notes, error) {
	if base.IsZero() {
		return &Notes{store: store}, nil
	}
	c, err := object.GetCommit(store, base)
	if err != nil {
		return nil, fmt.Errorf("%w: notes %s: %w", ErrCorrupt, base, err)
	}
	return &Notes{store, c.TreeHash}, nil
}

// Note is the note of a commit, "" if there is none.
func (n *Notes) Note(commit string) (string, error) {
	_, text, err := n.note(commit)
	return text, err
}

// note also tells where it is, or belongs: git spreads many notes over folders of two hex digits.
func (n *Notes) note(commit string) (at []string, text string, err error) {
	tree := n.root
	for {
		entries, err := entriesOf(n.store, tree)
		if err != nil {
			return nil, "", err
		}
		i := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return holdsNote(e, commit) })
		if i < 0 {
			return append(at, commit), "", nil
		}
		if entries[i].Mode != filemode.Dir {
			data, err := readObject(n.store, plumbing.BlobObject, entries[i].Hash, maxNote)
			return append(at, commit), string(data), err
		}
		at = append(at, commit[:2])
		tree = entries[i].Hash
		commit = commit[2:]
	}
}

// holdsNote says that the entry is the note itself or the folder it belongs into.
func holdsNote(e object.TreeEntry, key string) bool {
	if e.Mode == filemode.Dir {
		return len(key) > 2 && e.Name == key[:2]
	}
	return e.Name == key
}

// Annotated lists the commits that have a note, sorted.
func (n *Notes) Annotated() ([]string, error) {
	commits, err := n.annotated(n.root, "")
	slices.Sort(commits)
	return commits, err
}

func (n *Notes) annotated(tree plumbing.Hash, prefix string) ([]string, error) {
	entries, err := entriesOf(n.store, tree)
	if err != nil {
		return nil, err
	}
	var commits []string
	for _, e := range entries {
		switch name := prefix + e.Name; {
		case e.Mode == filemode.Dir && len(e.Name) == 2:
			below, err := n.annotated(e.Hash, name)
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
		return fmt.Errorf("%q is no commit hash", commit)
	}
	at, old, err := n.note(commit)
	if err != nil {
		return err
	}
	if next := edit(old); next != old {
		n.root, err = n.put(n.root, at, []byte(next))
	}
	return err
}

// Names lists what is in a folder beside the notes, sorted; nothing if there is no such folder.
func (n *Notes) Names(dir string) ([]string, error) {
	tree, err := folderAt(n.store, n.root, dir)
	if err != nil {
		return nil, err
	}
	entries, err := entriesOf(n.store, tree)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	slices.Sort(names)
	return names, err
}

// Read is a file beside the notes; fs.ErrNotExist if there is none, ErrTooLarge beyond 4 MiB.
func (n *Notes) Read(path string) ([]byte, error) {
	e, err := find(n.store, n.root, path)
	if errors.Is(err, ErrPathMissing) || err == nil && !e.Mode.IsFile() {
		return nil, fmt.Errorf("%s beside the notes: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	return readObject(n.store, plumbing.BlobObject, e.Hash, maxNotesFile)
}

// Put writes a file beside the notes. The first folder of its path must not look like the folders
// in which git spreads notes, which have names of two letters.
func (n *Notes) Put(path string, data []byte) (err error) {
	names := strings.Split(path, "/")
	if len(names) < 2 || len(names[0]) <= 2 || slices.ContainsFunc(names, func(s string) bool { return !plainName(s) }) {
		return fmt.Errorf("%q cannot be a file beside notes", path)
	}
	if n.root, err = n.put(n.root, names, data); err != nil {
		return fmt.Errorf("write %s beside the notes: %w", path, err)
	}
	return nil
}

// put is the tree with a file in it.
func (n *Notes) put(tree plumbing.Hash, names []string, data []byte) (plumbing.Hash, error) {
	entries, err := entriesOf(n.store, tree)
	if err != nil {
		return tree, err
	}
	at := slices.IndexFunc(entries, func(e object.TreeEntry) bool { return e.Name == names[0] })
	if at < 0 {
		at = len(entries)
		entries = append(entries, object.TreeEntry{Name: names[0]})
	}
	entry := &entries[at]
	if len(names) == 1 {
		blob := &plumbing.MemoryObject{}
		blob.SetType(plumbing.BlobObject)
		_, _ = blob.Write(data) // into memory
		if entry.Mode != filemode.Executable {
			entry.Mode = filemode.Regular
		}
		entry.Hash, err = n.store.SetEncodedObject(blob)
	} else {
		if entry.Mode != filemode.Dir {
			entry.Hash = plumbing.ZeroHash
		}
		entry.Mode = filemode.Dir
		entry.Hash, err = n.put(entry.Hash, names[1:], data)
	}
	if err != nil {
		return tree, err
	}
	sort.Sort(object.TreeEntrySorter(entries))
	return n.add(&object.Tree{Entries: entries})
}

func (n *Notes) add(o object.Object) (plumbing.Hash, error) {
	encoded := &plumbing.MemoryObject{}
	if err := o.Encode(encoded); err != nil {
		return plumbing.ZeroHash, err
	}
	return n.store.SetEncodedObject(encoded)
}
