package gitrepo

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// peekRef is the local ref into which [Repo.Peek] and [Repo.IsSupersededBy] fetch. They must not move the ref that records the
// last polled head, or the next poll would miss the change.
const peekRef = plumbing.ReferenceName("refs/quorate/peeked")

// Peek returns the current commit of the followed ref. Unlike [Repo.Head] it does not count as a poll: the next Head still
// reports that the branch has moved.
func (r *Repo) Peek(ctx context.Context) (string, error) {
	return withRemote(ctx, r, fmt.Sprintf("read %s of %s", r.cfg.DescribeRef(), r), func() (string, error) {
		head, err := r.updateRef(ctx, peekRef)
		if err != nil {
			return "", err
		}
		return head.Hash.String(), nil
	})
}

// IsSupersededBy reports whether commit is no longer the head and the commit by descends from it. It is false if by is not in the
// repository.
func (r *Repo) IsSupersededBy(ctx context.Context, commit, by string) (bool, error) {
	return withRemote(ctx, r, fmt.Sprintf("read %s of %s", r.cfg.DescribeRef(), r), func() (bool, error) {
		head, err := r.updateRef(ctx, peekRef)
		if err != nil {
			return false, err
		}
		if head.Hash.String() == commit {
			return false, nil
		}

		newer, err := object.GetCommit(r.store, plumbing.NewHash(by))
		if errors.Is(err, plumbing.ErrObjectNotFound) {
			return false, nil
		}
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		return descendsFrom(newer, plumbing.NewHash(commit))
	})
}
