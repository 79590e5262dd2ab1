package gitrepo

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/internal/printable"
)

// IsDescendant reports whether older is commit itself or one of its ancestors. It is false if older is not in the mirror.
func (r *Repo) IsDescendant(commit, older string) (bool, error) {
	return withMirror(r, fmt.Sprintf("read the history of %.12s", commit), func() (bool, error) {
		c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		return descendsFrom(c, plumbing.NewHash(older))
	})
}

// HasCommit reports whether the mirror holds a commit.
func (r *Repo) HasCommit(commit string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	_, err := object.GetCommit(r.store, plumbing.NewHash(commit))
	return err == nil
}

// Signature returns the armored signature of a commit, or "" if it has none, and the bytes that a signature covers. It verifies
// nothing, and fails if the commit is not in the mirror.
func (r *Repo) Signature(commit string) (payload []byte, signature string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
	if err != nil {
		return nil, "", fmt.Errorf("read commit %.12s: %w", commit, err)
	}

	unsigned := &plumbing.MemoryObject{}
	if err := c.EncodeWithoutSignature(unsigned); err != nil {
		return nil, "", fmt.Errorf("encode commit %.12s: %w", commit, err)
	}
	reader, err := unsigned.Reader()
	if err != nil {
		return nil, "", fmt.Errorf("read the encoded commit %.12s: %w", commit, err)
	}
	defer reader.Close()

	payload, err = io.ReadAll(reader)
	if err != nil {
		return nil, "", fmt.Errorf("read the encoded commit %.12s: %w", commit, err)
	}
	return payload, c.PGPSignature, nil
}

// Parent returns the first parent of a commit, or "" if it has none.
func (r *Repo) Parent(commit string) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c, err := r.resolveCommit(plumbing.NewHash(commit))
	if err != nil {
		return "", err
	}
	if len(c.ParentHashes) == 0 {
		return "", nil
	}
	return c.ParentHashes[0].String(), nil
}

type commitSummary struct{ hash, author, subject string }

// AuthorAndSubject returns the author name and the subject line of a commit.
func (r *Repo) AuthorAndSubject(commit string) (author, subject string, err error) {
	if last := r.lastSummary.Load(); last != nil && last.hash == commit {
		return last.author, last.subject, nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	c, err := r.resolveCommit(plumbing.NewHash(commit))
	if err != nil {
		return "", "", err
	}

	author = sanitizeCommitText(c.Author.Name)
	subject = subjectOf(c)
	r.lastSummary.Store(&commitSummary{hash: commit, author: author, subject: subject})
	return author, subject, nil
}

func subjectOf(commit *object.Commit) string {
	subject, _, _ := strings.Cut(strings.TrimSpace(commit.Message), "\n")
	return sanitizeCommitText(subject)
}

// File reads one regular file of a commit, up to [Limits.FileBytes]. It returns fs.ErrNotExist if there is no such file.
func (r *Repo) File(commit, path string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
	if err != nil {
		if !errors.Is(err, plumbing.ErrObjectNotFound) {
			r.corrupt = true
		}
		return nil, fmt.Errorf("read %s of commit %.12s: %w: %w", path, commit, ErrCorrupt, err)
	}

	file, err := findTreeEntry(r.store, c.TreeHash, path)
	if errors.Is(err, ErrPathMissing) {
		return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, fmt.Errorf("find %s in commit %.12s: %w", path, commit, err)
	}
	if !isRegularMode(file.Mode) {
		return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	}
	return readBlob(r.store, file.Hash, r.cfg.Limits.FileBytes)
}

// maxCommitText bounds author names and subjects, in characters.
const maxCommitText = 200

// sanitizeCommitText makes an author name or subject safe for terminals, logs and statuses.
func sanitizeCommitText(s string) string { return printable.Shorten(s, maxCommitText) }
