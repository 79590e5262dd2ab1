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

// A MainlineCommit is a commit in the first-parent history of a branch. A merge commit represents everything that it merged, like a
// squashed pull request.
type MainlineCommit struct {
	Hash   string
	Parent string // the first parent; empty for a root commit
	Author string
	When   time.Time // the committer date
	Paths  []string  // files that differ from the parent's, sorted
	// Files are the versions of those files, by path.
	Files map[string]FileChange
}

// A FileChange identifies the content and mode of a file before and after a commit. The values are only good for comparing.
type FileChange struct{ Before, After string }

// historyCache caches data about commits, which never change. When it checks approvals, the service asks about the same
// commits for every cluster.
type historyCache struct {
	parents  map[plumbing.Hash][]plumbing.Hash
	mainline map[plumbing.Hash]MainlineCommit
	// paths is the total number of paths in mainline, plus one per commit.
	paths int
	// ancestors is the last result of [Repo.ancestorSet], computed for the commit ancestorsOf.
	ancestors   map[plumbing.Hash]bool
	ancestorsOf plumbing.Hash
}

// Size limits of a [historyCache]. Each corresponds to about 40 MB.
const maxCachedCommits, maxCachedPaths = 400_000, 150_000

// MainlineCommits returns the first-parent commits after older, up to newer, that change a path accepted by touches, newest first.
// If there are none, or if older is empty or unknown, it returns only the most recent commit that changed such a path, if
// any. It reads only the mirror, and fails with ErrTooLarge after 2000 commits. The Paths and Files of the results are shared
// and must not be modified.
func (r *Repo) MainlineCommits(older, newer string, touches func(path string) bool) ([]MainlineCommit, error) {
	return withMirror(r, fmt.Sprintf("how commit %.12s came about", newer), func() ([]MainlineCommit, error) {
		return r.findMainlineCommits(plumbing.NewHash(older), plumbing.NewHash(newer), touches)
	})
}

// findMainlineCommits follows first parents from newer, and collects the commits that change a path accepted by touches. It
// stops once it has found one and has reached older or an ancestor of older. If older is unknown, it stops at the first match.
func (r *Repo) findMainlineCommits(older, newer plumbing.Hash, touches func(string) bool) ([]MainlineCommit, error) {
	ancestors, err := r.ancestorSet(older)
	if err != nil {
		return nil, err
	}
	var found []MainlineCommit
	next := newer
	for seen := 0; !next.IsZero(); seen++ {
		outsideRange := ancestors[next] || ancestors == nil
		if outsideRange && len(found) > 0 {
			break
		}
		if seen == maxHistoryCommits {
			return nil, fmt.Errorf("%w: more than %d commits to check", ErrTooLarge, maxHistoryCommits)
		}
		l, err := r.readMainlineCommit(next)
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

// ancestorSet returns a commit and all its ancestors, or nil if the mirror does not have the commit. The caller must not
// modify the result.
func (r *Repo) ancestorSet(hash plumbing.Hash) (map[plumbing.Hash]bool, error) {
	if hash.IsZero() {
		return nil, nil
	}
	h := &r.history
	if h.ancestorsOf == hash {
		return h.ancestors, nil
	}
	if _, err := object.GetCommit(r.store, hash); errors.Is(err, plumbing.ErrObjectNotFound) {
		return nil, nil // removed by a force-push, or the mirror is new
	}
	if h.parents == nil || len(h.parents) > maxCachedCommits {
		h.parents = map[plumbing.Hash][]plumbing.Hash{}
	}
	all := map[plumbing.Hash]bool{}
	for todo := []plumbing.Hash{hash}; len(todo) > 0; {
		next := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if all[next] {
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

// readMainlineCommit returns the MainlineCommit for a commit, from the cache if possible.
func (r *Repo) readMainlineCommit(hash plumbing.Hash) (MainlineCommit, error) {
	h := &r.history
	if l, known := h.mainline[hash]; known {
		return l, nil
	}
	c, err := object.GetCommit(r.store, hash)
	if err != nil {
		return MainlineCommit{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	l, err := r.compareWithParent(c)
	if err != nil || len(l.Paths) > maxCachedPaths {
		return l, err
	}
	if h.mainline == nil || h.paths+len(l.Paths) > maxCachedPaths {
		h.mainline = map[plumbing.Hash]MainlineCommit{}
		h.paths = 0
	}
	h.mainline[hash] = l
	h.paths += len(l.Paths) + 1
	return l, nil
}

// compareWithParent describes a commit, with the files in which it differs from its first parent.
func (r *Repo) compareWithParent(c *object.Commit) (MainlineCommit, error) {
	l := MainlineCommit{Hash: c.Hash.String(), Author: sanitizeCommitText(c.Author.Name), When: c.Committer.When}
	var parentTree plumbing.Hash
	if len(c.ParentHashes) > 0 {
		parent, err := object.GetCommit(r.store, c.ParentHashes[0])
		if err != nil {
			return l, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		parentTree = parent.TreeHash
		l.Parent = parent.Hash.String()
	}
	compare := treeDiffer{r.store, maxCompared}
	changes, err := compare.diffTrees(parentTree, c.TreeHash)
	if err != nil {
		return l, fmt.Errorf("what commit %.12s changes: %w", l.Hash, err)
	}
	l.Paths = slices.Sorted(maps.Keys(changes))
	l.Files = make(map[string]FileChange, len(changes))
	for path, file := range changes {
		l.Files[path] = FileChange{file.before.hash.String() + file.before.mode.String(), file.after.hash.String() + file.after.mode.String()}
	}
	return l, nil
}
