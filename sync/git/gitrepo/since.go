package gitrepo

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

const (
	maxHistoryCommits = 2000    // commits that are checked one by one
	maxCommitBytes    = 1 << 20 // bytes of one commit object
)

// AddedCommit is a new commit, with its signature and the paths that it changes.
type AddedCommit struct {
	Hash string
	When time.Time // the committer date, which the committer chooses and the signature covers
	// Signed is the commit object without its signature, and Signature its armored text, empty if
	// there is none.
	Signed    []byte
	Signature string
	// Paths are the files that the commit changes, sorted. For a merge, they are the files where the result is not simply the
	// version of the only side that changed them: resolved conflicts, files merged from both sides, and changes that the
	// merge itself added or dropped.
	Paths []string
}

// History is what lies between two commits.
type History struct {
	// IsDescendant is true if the older commit is the newer one or one of its ancestors.
	IsDescendant bool
	Additions    []AddedCommit // reachable from the newer and not from the older one, oldest first
}

// Since returns the commits that newer adds to older. If newer does not descend from older, the History is empty. It reads
// only the mirror, and fails with ErrTooLarge for more than 2000 commits.
func (r *Repo) Since(older, newer string) (History, error) {
	return withMirror(r, fmt.Sprintf("history of %.12s", newer), func() (History, error) {
		return r.readHistory(plumbing.NewHash(older), plumbing.NewHash(newer))
	})
}

// IsDescendant reports whether older is commit itself or one of its ancestors. It is false if older is not in the mirror.
func (r *Repo) IsDescendant(commit, older string) (bool, error) {
	return withMirror(r, fmt.Sprintf("history of %.12s", commit), func() (bool, error) {
		c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		return descendsFrom(c, plumbing.NewHash(older))
	})
}

// readHistory returns the commits that are reachable from newer and not from older, oldest first. The result is empty if older
// is not in the mirror, or if newer does not descend from it.
func (r *Repo) readHistory(older, newer plumbing.Hash) (History, error) {
	head, err := object.GetCommit(r.store, newer)
	if err != nil {
		return History{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if newer == older {
		return History{IsDescendant: true}, nil
	}
	ancestors, err := r.ancestorSet(older)
	if err != nil || ancestors == nil {
		return History{}, err
	}
	if descends, err := descendsFrom(head, older); err != nil || !descends {
		return History{}, err
	}
	h := History{IsDescendant: true}
	err = object.NewCommitPostorderIter(head, slices.Collect(maps.Keys(ancestors))).ForEach(func(c *object.Commit) error {
		if len(h.Additions) == maxHistoryCommits {
			return fmt.Errorf("%w: more than %d commits at once", ErrTooLarge, maxHistoryCommits)
		}
		a, err := r.readAddition(c)
		h.Additions = append(h.Additions, a)
		return err
	})
	slices.Reverse(h.Additions)
	return h, err
}

// readAddition returns a commit's signature, the bytes that it signs, and the files that the commit changes.
func (r *Repo) readAddition(c *object.Commit) (AddedCommit, error) {
	a := AddedCommit{Hash: c.Hash.String(), When: c.Committer.When}
	raw, err := readObject(r.store, plumbing.CommitObject, c.Hash, maxCommitBytes)
	if err != nil {
		return a, err
	}
	a.Signed, a.Signature = splitSignature(raw)
	touched, err := r.changedPaths(c)
	if err != nil {
		return a, fmt.Errorf("what commit %.12s changes: %w", a.Hash, err)
	}
	slices.Sort(touched)
	a.Paths = slices.Compact(touched)
	return a, nil
}

// splitSignature splits a raw commit object into the signed bytes and the armored signature. Like git, it works on the raw
// bytes: re-encoding the commit with go-git might not reproduce what was signed.
func splitSignature(raw []byte) (signed []byte, signature string) {
	header, message, _ := bytes.Cut(raw, []byte("\n\n"))
	var kept []string
	var text strings.Builder
	inSignature := false
	isSHA1Signature := false
	for line := range strings.SplitSeq(string(header), "\n") {
		rest, continued := strings.CutPrefix(line, " ")
		name, value, _ := strings.Cut(line, " ")
		switch {
		case continued && inSignature:
			if isSHA1Signature {
				text.WriteString(rest + "\n")
			}
		case name == "gpgsig", name == "gpgsig-sha256":
			// Both headers are removed, but gpgsig-sha256 signs the SHA-256 form of the commit and is not returned.
			inSignature = true
			isSHA1Signature = name == "gpgsig"
			if isSHA1Signature {
				text.WriteString(value + "\n")
			}
		default:
			inSignature = false
			kept = append(kept, line)
		}
	}
	return []byte(strings.Join(kept, "\n") + "\n\n" + string(message)), text.String()
}

// changedPaths returns the files that a commit itself changes, unsorted and possibly with duplicates.
func (r *Repo) changedPaths(c *object.Commit) ([]string, error) {
	compare := treeDiffer{r.store, maxCompared}
	parents := []*object.Commit{}
	err := c.Parents().ForEach(func(p *object.Commit) error {
		parents = append(parents, p)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	parentTree := plumbing.ZeroHash
	if len(parents) > 0 {
		parentTree = parents[0].TreeHash
	}
	if len(parents) == 2 {
		return r.changedByMerge(&compare, c, parents[0], parents[1])
	}
	// An octopus merge counts as changing everything that differs from its first parent.
	changes, err := compare.diffTrees(parentTree, c.TreeHash)
	return slices.Collect(maps.Keys(changes)), err
}

// changedByMerge returns the files where the merge commit c differs from a trivial merge, which takes each file from the only
// side that changed it. A merge that keeps the older version of a file therefore counts as changing it.
func (r *Repo) changedByMerge(compare *treeDiffer, c, ours, theirs *object.Commit) ([]string, error) {
	bases, err := ours.MergeBase(theirs)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if len(bases) == 0 {
		bases = []*object.Commit{{}} // unrelated histories: use an empty tree as the base
	}
	oursToMerge, err := compare.diffTrees(ours.TreeHash, c.TreeHash)
	if err != nil {
		return nil, err
	}
	oursToTheirs, err := compare.diffTrees(ours.TreeHash, theirs.TreeHash)
	if err != nil {
		return nil, err
	}
	var touched []string
	for path, change := range oursToMerge {
		if incoming, differs := oursToTheirs[path]; !differs || incoming.after != change.after { // the merge has a version that neither parent has
			touched = append(touched, path)
		}
	}
	for _, base := range bases {
		dropped, err := compare.droppedChanges(base.TreeHash, ours.TreeHash, theirs.TreeHash, oursToMerge, oursToTheirs)
		if err != nil {
			return nil, err
		}
		touched = append(touched, dropped...)
	}
	return touched, nil
}

// droppedChanges returns the files where a merge discards a change that one side made since base. oursToMerge and
// oursToTheirs are the differences from our tree to the merge result and to their tree.
func (c *treeDiffer) droppedChanges(base, ours, theirs plumbing.Hash, oursToMerge, oursToTheirs map[string]change) ([]string, error) {
	ourChanges, err := c.diffTrees(base, ours)
	if err != nil {
		return nil, err
	}
	theirChanges, err := c.diffTrees(base, theirs)
	if err != nil {
		return nil, err
	}
	var dropped []string
	for path := range oursToTheirs {
		_, replacedOurs := oursToMerge[path]
		_, weChanged := ourChanges[path]
		_, theyChanged := theirChanges[path]
		droppedOurs := replacedOurs && weChanged
		droppedTheirs := !replacedOurs && theyChanged
		if droppedOurs || droppedTheirs {
			dropped = append(dropped, path)
		}
	}
	return dropped, nil
}

// Author returns the author name recorded in a commit. The name is not verified.
func (r *Repo) Author(commit string) (string, error) {
	author, _, err := r.AuthorAndSubject(commit)
	return author, err
}

// Parent returns the first parent of a commit, or "" if it has none.
func (r *Repo) Parent(commit string) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, err := r.resolveCommit(plumbing.NewHash(commit))
	if err != nil || len(c.ParentHashes) == 0 {
		return "", err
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
	subject, _, _ = strings.Cut(strings.TrimSpace(c.Message), "\n")
	author = sanitizeCommitText(c.Author.Name)
	subject = sanitizeCommitText(subject)
	r.lastSummary.Store(&commitSummary{commit, author, subject})
	return author, subject, nil
}

// File reads one regular file of a commit, up to [Limits.FileBytes]. It returns fs.ErrNotExist if there is no such file.
func (r *Repo) File(commit, path string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
	if err != nil {
		r.corrupt = r.corrupt || !errors.Is(err, plumbing.ErrObjectNotFound)
		return nil, fmt.Errorf("read %s of commit %.12s: %w: %w", path, commit, ErrCorrupt, err)
	}
	file, err := findTreeEntry(r.store, c.TreeHash, path)
	if errors.Is(err, ErrPathMissing) || err == nil && !isRegularMode(file.Mode) {
		return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	return readObject(r.store, plumbing.BlobObject, file.Hash, r.cfg.Limits.FileBytes)
}
