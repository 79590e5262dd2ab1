package gitrepo

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/quorate/quorate/internal/filetree"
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
	if errors.Is(err, filetree.ErrPathMissing) {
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

// maxTagChain limits how many nested annotated tags are resolved. More than one is rare.
const maxTagChain = 5

// resolveCommit returns the commit for a hash, which may be that of an annotated tag.
func (r *Repo) resolveCommit(hash plumbing.Hash) (*object.Commit, error) {
	for range maxTagChain {
		tag, err := object.GetTag(r.store, hash)
		if err != nil {
			break
		}
		hash = tag.Target
	}

	commit, err := object.GetCommit(r.store, hash)
	if err != nil {
		// A tag can also name a tree or a blob.
		if r.store.HasEncodedObject(hash) == nil && r.cfg.Tag != "" {
			return nil, ErrNoCommit
		}
		return nil, fmt.Errorf("%w: commit %s: %w", ErrCorrupt, hash, err)
	}
	return commit, nil
}

// descendsFrom reports whether ancestor is commit or one of its ancestors. It walks newest first, because the old head is nearly
// always one of the last few commits.
func descendsFrom(commit *object.Commit, ancestor plumbing.Hash) (bool, error) {
	found := false
	err := object.NewCommitIterCTime(commit, nil, nil).ForEach(func(earlier *object.Commit) error {
		if earlier.Hash == ancestor {
			found = true
			return storer.ErrStop
		}
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return found, nil
}

// A ChangeDescription describes one commit of a [Line]. No name in it is verified.
type ChangeDescription struct {
	// Parent is the next older commit of the line, and empty for a root commit.
	Parent  string
	Subject string
	// Time is the committer's, in UTC.
	Time time.Time
	// Commits has the commit itself and, for a merge, all that it brings to the line and that the base lacks, by hash.
	Commits map[string]Authorship
}

// An Authorship says who has made a commit, and from which others.
type Authorship struct {
	// Authors has the author, and then the co-authors.
	Authors []string
	Parents []string
}

// DescribeChange describes a commit of a line. It reads only the mirror.
func (r *Repo) DescribeChange(line Line, hash string) (ChangeDescription, error) {
	return withMirror(r, fmt.Sprintf("read the authors of %.12s", hash), func() (ChangeDescription, error) {
		commit, err := r.resolveCommit(plumbing.NewHash(hash))
		if err != nil {
			return ChangeDescription{}, err
		}

		described := ChangeDescription{
			Subject: subjectOf(commit),
			Time:    commit.Committer.When.UTC(),
			Commits: map[string]Authorship{hash: authorshipOf(commit)},
		}
		if commit.NumParents() > 0 {
			described.Parent = line.parentOf(commit).String()
		}
		if commit.NumParents() <= 1 {
			return described, nil
		}

		merged, err := r.listAddedCommits(line.parentOf(commit), commit.Hash)
		if err != nil {
			return ChangeDescription{}, err
		}
		for _, added := range merged {
			// After a force push, a merge can bring commits again that the base had.
			if line.IsZero() || line.added[added.Hash] != nil {
				described.Commits[added.Hash.String()] = authorshipOf(added)
			}
		}
		return described, nil
	})
}

// coAuthorPattern captures the name in the trailer with which a squashed commit keeps the authors of its parts.
var coAuthorPattern = regexp.MustCompile(`(?im)^co-authored-by: *([^<\n]*[^<\s])`)

// maxCoAuthors keeps a commit message from filling a record.
const maxCoAuthors = 10

func authorshipOf(commit *object.Commit) Authorship {
	authorship := Authorship{Authors: []string{sanitizeCommitText(commit.Author.Name)}}
	for _, match := range coAuthorPattern.FindAllStringSubmatch(commit.Message, maxCoAuthors) {
		if name := sanitizeCommitText(match[1]); !slices.Contains(authorship.Authors, name) {
			authorship.Authors = append(authorship.Authors, name)
		}
	}

	for _, parent := range commit.ParentHashes {
		authorship.Parents = append(authorship.Parents, parent.String())
	}
	return authorship
}
