package gitrepo

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/storage"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// ErrNoNotes means that a clone does not have the notes ref. git does not fetch notes by default.
var ErrNoNotes = errors.New("the clone has no such notes; fetch them: git fetch origin 'refs/notes/*:refs/notes/*'")

// ErrShallow means that a clone has only the newest part of a history.
var ErrShallow = errors.New("the clone is shallow")

// An Archive gives read-only access to a local clone. It never contacts a remote.
type Archive struct {
	dir   string
	store storage.Storer
}

// OpenArchive opens the bare repository at dir, or the repository of the working copy that contains dir.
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

	// By default go-git opens a pack anew for each object, which costs more than to read it. The garbage collector closes these.
	files := repo.Storer.(*filesystem.Storage).Filesystem() // always this type for a repository opened by path
	options := filesystem.Options{MaxOpenDescriptors: 16}
	return &Archive{dir: dir, store: filesystem.NewStorageWithOptions(files, cache.NewObjectLRUDefault(), options)}, nil
}

// WorkingCopyHead returns the HEAD commit of the working copy that contains dir, or "" if there is none.
func WorkingCopyHead(dir string) string {
	archive, err := OpenArchive(dir)
	if err != nil {
		return ""
	}
	head, err := storer.ResolveReference(archive.store, plumbing.HEAD)
	if err != nil {
		return ""
	}
	return head.Hash().String()
}

// HasCommit reports whether the clone holds the commit.
func (a *Archive) HasCommit(commit string) bool {
	_, err := object.GetCommit(a.store, plumbing.NewHash(commit))
	return err == nil
}

// Notes returns the current content of a notes ref. It returns ErrNoNotes if the ref does not exist.
func (a *Archive) Notes(ref string) (*Notes, error) {
	tip, err := a.resolveNotesRef(ref)
	if err != nil {
		return nil, err
	}
	return notesAt(a.store, tip)
}

func (a *Archive) resolveNotesRef(ref string) (plumbing.Hash, error) {
	tip, err := a.store.Reference(plumbing.ReferenceName(ref))
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		return plumbing.ZeroHash, fmt.Errorf("%s in %s: %w", ref, a.dir, ErrNoNotes)
	}
	if err != nil {
		return plumbing.ZeroHash, fmt.Errorf("read %s in %s: %w", ref, a.dir, err)
	}
	return tip.Hash(), nil
}

// LostFile is a file in a notes ref that a later commit of that ref deleted or overwrote.
type LostFile struct {
	Path    string
	Changed bool   // overwritten rather than deleted
	Commit  string // of the notes ref
	By      string
	When    time.Time
}

// FindLosses searches the whole history of a notes ref for files below dir that were overwritten or deleted. dir is expected to
// be append-only. If the clone has only part of that history, it returns what it found there together with ErrShallow.
func (a *Archive) FindLosses(ref, dir string) ([]LostFile, error) {
	tip, err := a.resolveNotesRef(ref)
	if err != nil {
		return nil, err
	}
	head, err := object.GetCommit(a.store, tip)
	if err != nil {
		return nil, fmt.Errorf("%w: notes %s: %w", ErrCorrupt, tip, err)
	}

	cutOff, err := a.listCutOffParents()
	if err != nil {
		return nil, fmt.Errorf("find where the clone's history ends: %w", err)
	}
	isCutOff := func(parent plumbing.Hash) bool { return slices.Contains(cutOff, parent) }

	var all []LostFile
	var incomplete error
	err = object.NewCommitPreorderIter(head, nil, cutOff).ForEach(func(commit *object.Commit) error {
		if slices.ContainsFunc(commit.ParentHashes, isCutOff) {
			incomplete = ErrShallow
			return nil
		}

		return commit.Parents().ForEach(func(parent *object.Commit) error {
			found, err := a.lossesInCommit(parent, commit, dir)
			if err != nil {
				return fmt.Errorf("compare commit %.12s with its parent: %w", commit.Hash, err)
			}
			all = append(all, found...)
			return nil
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the history of %s: %w", ref, err)
	}
	return all, incomplete
}

// listCutOffParents returns the parents that a shallow clone has left out.
func (a *Archive) listCutOffParents() ([]plumbing.Hash, error) {
	oldest, err := a.store.Shallow()
	if err != nil {
		return nil, err
	}

	var parents []plumbing.Hash
	for _, hash := range oldest {
		commit, err := object.GetCommit(a.store, hash)
		if err != nil {
			return nil, err
		}
		parents = append(parents, commit.ParentHashes...)
	}
	return slices.DeleteFunc(parents, func(parent plumbing.Hash) bool { return a.HasCommit(parent.String()) }), nil
}

// lossesInCommit returns the files below dir that exist in parent and that commit overwrites or deletes.
func (a *Archive) lossesInCommit(parent, commit *object.Commit, dir string) ([]LostFile, error) {
	before, err := findFolder(a.store, parent.TreeHash, dir)
	if err != nil {
		return nil, err
	}
	after, err := findFolder(a.store, commit.TreeHash, dir)
	if err != nil {
		return nil, err
	}

	changes, err := newTreeDiffer(a.store).diffTrees(before, after)
	if err != nil {
		return nil, err
	}

	var lost []LostFile
	for relative, change := range changes {
		if change.before.exists() {
			lost = append(lost, LostFile{
				Path:    path.Join(dir, relative),
				Changed: change.after.exists(),
				Commit:  commit.Hash.String(),
				By:      sanitizeCommitText(commit.Author.Name),
				When:    commit.Author.When,
			})
		}
	}
	return lost, nil
}

// IsInLocalHistory reports whether commit is head or one of its ancestors, in the clone that contains dir. It returns false if
// that cannot be shown, as outside a clone or beyond the end of a shallow one.
func IsInLocalHistory(dir, head, commit string) bool {
	archive, err := OpenArchive(dir)
	if err != nil {
		return false
	}

	// go-git's iterators fail at the first parent that a shallow clone lacks.
	seen := map[plumbing.Hash]bool{}
	for queue := []plumbing.Hash{plumbing.NewHash(head)}; len(queue) > 0; queue = queue[1:] {
		hash := queue[0]
		if hash.String() == commit {
			return true
		}
		if seen[hash] {
			continue
		}

		seen[hash] = true
		if found, err := object.GetCommit(archive.store, hash); err == nil {
			queue = append(queue, found.ParentHashes...)
		}
	}
	return false
}

// IsCommitted reports whether a commit has this text in a file, in the clone that contains dir. The text of a missing file is empty.
// Line ends do not count, because git may convert them in a working copy.
func IsCommitted(dir, commit, path, text string) bool {
	archive, err := OpenArchive(dir)
	if err != nil {
		return false
	}
	found, err := object.GetCommit(archive.store, plumbing.NewHash(commit))
	if err != nil {
		return false
	}

	file, err := found.File(path)
	if err != nil {
		return text == "" && errors.Is(err, object.ErrFileNotFound)
	}
	committed, err := file.Contents()
	return err == nil && strings.ReplaceAll(committed, "\r", "") == strings.ReplaceAll(text, "\r", "")
}
