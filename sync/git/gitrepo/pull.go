package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

const (
	// pullTimeout bounds the fetch of a pull request; one of ordinary size takes less.
	pullTimeout = 2 * time.Minute
	// maxPullBytes bounds the size of that fetch.
	maxPullBytes = 256 << 20
)

// ErrUnrelated means that two commits share no history.
var ErrUnrelated = errors.New("the two have no commit in common")

// Fetch fetches any ref of the remote, such as refs/pull/7/head, into the mirror and returns its commit. It does not move the
// tracking ref of the followed branch. A fetch of more than 256 MiB fails with ErrTooLarge.
func (r *Repo) Fetch(ctx context.Context, ref string) (string, error) {
	if err := plumbing.ReferenceName(ref).Validate(); err != nil || !strings.HasPrefix(ref, "refs/") {
		return "", fmt.Errorf("fetch %q of %s: not a name Git allows", ref, r)
	}
	localName := plumbing.ReferenceName("refs/quorate/" + strings.TrimPrefix(ref, "refs/"))
	return withRemote(ctx, r, fmt.Sprintf("fetch %s of %s", ref, r), func() (string, error) {
		if err := r.repairMirror(); err != nil {
			return "", err
		}
		limits := r.cfg.Limits
		limits.PackBytes = min(limits.PackBytes, maxPullBytes)
		err := r.fetchWithLimits(ctx, pullTimeout, limits, gitconfig.RefSpec("+"+ref+":"+localName.String()))
		return r.localRef(localName).String(), err
	})
}

// peekRef is the local ref into which [Repo.Peek] and [Repo.IsSupersededBy] fetch. They must not move the ref that records the
// last polled head, or the next poll would miss the change.
const peekRef = plumbing.ReferenceName("refs/quorate/peeked")

// Peek returns the current commit of the followed ref. Unlike [Repo.Head] it does not count as a poll: the next Head still
// reports that the branch has moved.
func (r *Repo) Peek(ctx context.Context) (string, error) {
	return withRemote(ctx, r, fmt.Sprintf("read %s of %s", r.cfg.DescribeRef(), r), func() (string, error) {
		c, err := r.updateRef(ctx, peekRef)
		if err != nil {
			return "", err
		}
		return c.Hash.String(), nil
	})
}

// IsSupersededBy reports whether commit is no longer the head and the commit by descends from it. It is false if by is not in the
// repository.
func (r *Repo) IsSupersededBy(ctx context.Context, commit, by string) (bool, error) {
	return withRemote(ctx, r, fmt.Sprintf("read %s of %s", r.cfg.DescribeRef(), r), func() (bool, error) {
		head, err := r.updateRef(ctx, peekRef)
		if err != nil || head.Hash.String() == commit {
			return false, err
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

// MergeBase returns the newest common ancestor of two commits, or ErrUnrelated if there is none.
func (r *Repo) MergeBase(a, b string) (string, error) {
	return withMirror(r, fmt.Sprintf("where %.12s and %.12s part", a, b), func() (string, error) {
		one, err := object.GetCommit(r.store, plumbing.NewHash(a))
		other, otherErr := object.GetCommit(r.store, plumbing.NewHash(b))
		if err = cmp.Or(err, otherErr); err != nil {
			return "", fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		bases, err := one.MergeBase(other)
		switch {
		case err != nil:
			return "", fmt.Errorf("%w: %w", ErrCorrupt, err)
		case len(bases) == 0:
			return "", ErrUnrelated
		}
		return bases[0].Hash.String(), nil
	})
}
