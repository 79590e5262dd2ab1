package gitrepo

import (
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

// ErrNoNotes says that a clone holds no such notes: git does not fetch them unless it is told to.
var ErrNoNotes = errors.New("the clone has no such notes; fetch them: git fetch origin 'refs/notes/*:refs/notes/*'")

// An Archive is a clone on this disk that is only read, without any remote.
type Archive struct {
	dir   string
	store storer.Storer
}

// OpenArchive opens a bare repository, or the one that a working copy at or above the folder has.
func OpenArchive(dir string) (*Archive, error) {
	repo, err := git.PlainOpenWithOptions(dir, &git.PlainOpenOptions{EnableDotGitCommonDir: true})
	if errors.Is(err, git.ErrRepositoryNotExists) {
		repo, err = git.PlainOpenWithOptions(dir, &git.PlainOpenOptions{EnableDotGitCommonDir: true, DetectDotGit: true})
	}
	if errors.Is(err, git.ErrRepositoryNotExists) {
		return nil, fmt.Errorf("%s: there is no clone of a Git repository here", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("open clone %s: %w", dir, err)
	}
	return &Archive{dir, repo.Storer}, nil
}

// CheckedOut is the commit of the working copy at or above the folder; empty if there is none.
func CheckedOut(dir string) string {
	if a, err := OpenArchive(dir); err == nil {
		if head, err := storer.ResolveReference(a.store, plumbing.HEAD); err == nil {
			return head.Hash().String()
		}
	}
	return ""
}

// Has reports whether the clone holds the commit.
func (a *Archive) Has(commit string) bool {
	_, err := object.GetCommit(a.store, plumbing.NewHash(commit))
	return err == nil
}

// Notes are the notes of a ref as they are now; ErrNoNotes if there is no such ref.
func (a *Archive) Notes(ref string) (*Notes, error) {
	tip, err := a.tip(ref)
	if err != nil {
		return nil, err
	}
	return notesAt(a.store, tip)
}

func (a *Archive) tip(ref string) (plumbing.Hash, error) {
	tip, err := a.store.Reference(plumbing.ReferenceName(ref))
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		return plumbing.ZeroHash, fmt.Errorf("%s in %s: %w", ref, a.dir, ErrNoNotes)
	}
	if err != nil {
		return plumbing.ZeroHash, fmt.Errorf("read %s in %s: %w", ref, a.dir, err)
	}
	return tip.Hash(), nil
}

// Loss is a file beside the notes that a later commit of the notes took away or wrote anew.
type Loss struct {
	Path    string
	Changed bool   // there is still a file of that name
	Commit  string // of the notes ref
	By      string
	When    time.Time
}

// Losses finds, in the whole history of a notes ref, what was changed or taken away below a folder
// that only ever grows.
func (a *Archive) Losses(ref, dir string) ([]Loss, error) {
	tip, err := a.tip(ref)
	if err != nil {
		return nil, err
	}
	head, err := object.GetCommit(a.store, tip)
	if err != nil {
		return nil, fmt.Errorf("%w: notes %s: %w", ErrCorrupt, tip, err)
	}
	var all []Loss
	err = object.NewCommitPreorderIter(head, nil, nil).ForEach(func(c *object.Commit) error {
		return c.Parents().ForEach(func(parent *object.Commit) error {
			found, err := a.lost(parent, c, dir)
			all = append(all, found...)
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("history of %s: %w", ref, err)
	}
	return all, nil
}

func (a *Archive) lost(parent, c *object.Commit, dir string) ([]Loss, error) {
	was, err := folderAt(a.store, parent.TreeHash, dir)
	if err != nil {
		return nil, err
	}
	is, err := folderAt(a.store, c.TreeHash, dir)
	if err != nil {
		return nil, err
	}
	compare := comparison{a.store, maxCompared}
	changes, err := compare.changes(was, is)
	var all []Loss
	for below, change := range changes {
		if change.was != (version{}) {
			all = append(all, Loss{path.Join(dir, below), change.is != (version{}), c.Hash.String(), words(c.Author.Name), c.Author.When})
		}
	}
	return all, err
}
