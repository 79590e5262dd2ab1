package gitrepo

import (
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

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
