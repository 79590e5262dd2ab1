package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/memory"
	"github.com/go-git/go-git/v5/storage/transactional"
)

// noteAttempts is how many pushes are tried before a busy ref is given up.
const noteAttempts = 8

// NoteEdit maps the present text of a note ("" if there is none) to its new text. It may be
// called several times, and returning the text unchanged means that nothing needs to be written.
type NoteEdit = func(old string) string

// EditNote changes the note of a commit at the remote, on a notes ref such as refs/notes/quorate. See WriteNotes.
func (r *Repo) EditNote(ctx context.Context, ref, commit string, edit NoteEdit) error {
	return r.WriteNotes(ctx, ref, func(n *Notes) error { return n.EditNote(commit, edit) })
}

// WriteNotes changes a notes ref of the remote in one commit. Writers do not lose each other's
// work: a push is accepted only on top of the notes it was made from, and is made again from the
// newer ones otherwise, so the change may be asked for several times. Its errors wrap one of the
// Err… sentinels where the remote is at fault.
func (r *Repo) WriteNotes(ctx context.Context, ref string, change func(*Notes) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	name := plumbing.ReferenceName(ref)
	if !name.IsNote() {
		return fmt.Errorf("write notes: %s is not below refs/notes/", ref)
	}
	for attempt := 1; ; attempt++ {
		err := r.writeNotesOnce(ctx, name, change)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, errRaced) || attempt == noteAttempts:
			r.corrupt = r.corrupt || errors.Is(err, ErrCorrupt)
			return fmt.Errorf("write %s of %s: %w", ref, r, err)
		}
		select {
		case <-time.After(rand.N(time.Duration(attempt) * 50 * time.Millisecond)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *Repo) writeNotesOnce(ctx context.Context, name plumbing.ReferenceName, change func(*Notes) error) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	if r.deleted() { // a merely damaged mirror is left to the next poll
		if err := r.renewMirror(); err != nil {
			return err
		}
	}
	push, err := r.openPush(ctx)
	if err != nil {
		return err
	}
	defer push.session.Close()                 // the report has been read by then: a failing goodbye changes nothing
	base := push.adv.References[name.String()] // zero if the remote has no such ref
	if err := r.fetchNotes(ctx, name, base); err != nil {
		return err
	}
	fresh := memory.NewStorage()
	staged := transactional.NewObjectStorage(r.store, fresh) // what is new is worth keeping only if the push succeeds
	notes, err := notesAt(staged, base)
	if err != nil {
		return err
	}
	before := notes.root
	if err := change(notes); err != nil || notes.root == before {
		return err
	}
	next, err := notes.commit(base)
	if err != nil {
		return err
	}
	objects, err := listNewObjects(fresh, notes.root)
	if err != nil {
		return err
	}
	objects = append(objects, next)
	if err := push.swap(ctx, name, base, next, staged, objects); err != nil {
		return err
	}
	// The remote has the notes: a failure here costs the next edit a fetch, and nothing else.
	for _, hash := range objects {
		if _, err := r.store.SetEncodedObject(fresh.Objects[hash]); err != nil {
			return nil
		}
	}
	_ = r.store.SetReference(plumbing.NewHashReference(name, next))
	return nil
}

// listNewObjects lists those of fresh that an object leads to, itself last. Each edit of a batch leaves trees and notes behind
// that the next one replaces.
func listNewObjects(fresh *memory.Storage, hash plumbing.Hash) (objects []plumbing.Hash, err error) {
	if fresh.Objects[hash] == nil {
		return nil, nil
	}
	var entries []object.TreeEntry
	if fresh.Trees[hash] != nil {
		if entries, err = entriesOf(fresh, hash); err != nil {
			return nil, err
		}
	}
	for _, e := range entries {
		below, err := listNewObjects(fresh, e.Hash)
		if err != nil {
			return nil, err
		}
		objects = append(objects, below...)
	}
	return append(objects, hash), nil
}

func (n *Notes) commit(parent plumbing.Hash) (plumbing.Hash, error) {
	by := object.Signature{Name: committerName, Email: committerEmail, When: time.Now()}
	c := &object.Commit{Author: by, Committer: by, TreeHash: n.root, Message: "Notes added by Quorate\n"}
	if !parent.IsZero() {
		c.ParentHashes = []plumbing.Hash{parent}
	}
	return n.add(c)
}

// fetchNotes makes sure that the mirror holds the notes the edit starts from.
func (r *Repo) fetchNotes(ctx context.Context, name plumbing.ReferenceName, base plumbing.Hash) error {
	if base.IsZero() || (r.local(name) == base && r.store.HasEncodedObject(base) == nil) {
		return nil
	}
	if err := r.fetch(ctx, gitconfig.RefSpec("+"+name.String()+":"+name.String())); err != nil {
		return err
	}
	if r.local(name) != base {
		return errRaced
	}
	return nil
}
