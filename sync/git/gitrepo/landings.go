package gitrepo

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// A Landing is one commit of the branch's own line, which is that of first parents: a merge stands for all that
// it brought, as do pull requests that were squashed.
type Landing struct {
	Hash   string
	Parent string // the commit that the branch was at before; empty for its first
	Author string
	When   time.Time // committer's
	Paths  []string  // files that differ from the parent's, sorted
	// Files are the versions of those files, by path.
	Files map[string]FileChange
}

// A FileChange identifies the content and mode of a file before and after a commit. The values are only good for comparing.
type FileChange struct{ Before, After string }

// historyCache has what was read of commits, which never change. The rules ask about the same ones for every cluster.
type historyCache struct {
	parents  map[plumbing.Hash][]plumbing.Hash
	landings map[plumbing.Hash]Landing
	// paths counts those of all landings, and one more for each.
	paths int
	// ancestors is the last answer of [Repo.knownBy], which was for the commit ancestorsOf.
	ancestors   map[plumbing.Hash]bool
	ancestorsOf plumbing.Hash
}

// Bounds of a [historyCache], each of some 40 MB.
const maxCachedCommits, maxCachedPaths = 400_000, 150_000

// Landings lists how files came to be as they are in the newer commit, newest first: the landings since the older
// commit that touch a path which touches accepts. Without any, or if the older commit is empty or unknown, it is only
// the last landing that did so, if there was one. It reads the mirror; more than 2000 landings are ErrTooLarge.
// Their paths and files are shared, and must not be modified.
func (r *Repo) Landings(older, newer string, touches func(path string) bool) ([]Landing, error) {
	return reading(r, fmt.Sprintf("how commit %.12s came about", newer), func() ([]Landing, error) {
		return r.landings(plumbing.NewHash(older), plumbing.NewHash(newer), touches)
	})
}

func (r *Repo) landings(older, newer plumbing.Hash, touches func(string) bool) ([]Landing, error) {
	known, err := r.knownBy(older)
	if err != nil {
		return nil, err
	}
	var found []Landing
	for next, seen := newer, 0; !next.IsZero(); seen++ {
		if (known[next] || known == nil) && len(found) > 0 {
			break
		}
		if seen == maxSince {
			return nil, fmt.Errorf("%w: more than %d commits to check", ErrTooLarge, maxSince)
		}
		l, err := r.readLanding(next)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(l.Paths, touches) {
			found = append(found, l)
		}
		next = plumbing.NewHash(l.Parent)
	}
	return found, nil
}

// knownBy are a commit and its ancestors, nil if there is no such commit. The caller must not modify them.
func (r *Repo) knownBy(hash plumbing.Hash) (map[plumbing.Hash]bool, error) {
	if hash.IsZero() {
		return nil, nil
	}
	h := &r.history
	if h.ancestorsOf == hash {
		return h.ancestors, nil
	}
	if _, err := object.GetCommit(r.store, hash); errors.Is(err, plumbing.ErrObjectNotFound) {
		return nil, nil // it was rewritten away, or the mirror is new
	}
	if h.parents == nil || len(h.parents) > maxCachedCommits {
		h.parents = map[plumbing.Hash][]plumbing.Hash{}
	}
	all := map[plumbing.Hash]bool{}
	for todo := []plumbing.Hash{hash}; len(todo) > 0; {
		next := todo[len(todo)-1]
		if todo = todo[:len(todo)-1]; all[next] {
			continue
		}
		if _, known := h.parents[next]; !known {
			c, err := object.GetCommit(r.store, next)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
			}
			h.parents[next] = c.ParentHashes
		}
		all[next] = true
		todo = append(todo, h.parents[next]...)
	}
	h.ancestors = all
	h.ancestorsOf = hash
	return all, nil
}

// readLanding compares a commit with its parent only once.
func (r *Repo) readLanding(hash plumbing.Hash) (Landing, error) {
	h := &r.history
	if l, known := h.landings[hash]; known {
		return l, nil
	}
	c, err := object.GetCommit(r.store, hash)
	if err != nil {
		return Landing{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	l, err := r.compareWithParent(c)
	if err != nil || len(l.Paths) > maxCachedPaths {
		return l, err
	}
	if h.landings == nil || h.paths+len(l.Paths) > maxCachedPaths {
		h.landings = map[plumbing.Hash]Landing{}
		h.paths = 0
	}
	h.landings[hash] = l
	h.paths = h.paths + len(l.Paths) + 1
	return l, nil
}

func (r *Repo) compareWithParent(c *object.Commit) (Landing, error) {
	l := Landing{Hash: c.Hash.String(), Author: words(c.Author.Name), When: c.Committer.When}
	var was plumbing.Hash
	if len(c.ParentHashes) > 0 {
		before, err := object.GetCommit(r.store, c.ParentHashes[0])
		if err != nil {
			return l, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		was, l.Parent = before.TreeHash, before.Hash.String()
	}
	compare := comparison{r.store, maxCompared}
	changes, err := compare.changes(was, c.TreeHash)
	if err != nil {
		return l, fmt.Errorf("what commit %.12s changes: %w", l.Hash, err)
	}
	l.Paths = slices.Sorted(maps.Keys(changes))
	l.Files = make(map[string]FileChange, len(changes))
	for path, file := range changes {
		l.Files[path] = FileChange{file.was.hash.String() + file.was.mode.String(), file.is.hash.String() + file.is.mode.String()}
	}
	return l, nil
}
