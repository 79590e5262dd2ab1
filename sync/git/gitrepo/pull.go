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
	// maxPull is how many bytes one such fetch may bring.
	maxPull = 256 << 20
)

// ErrUnrelated says that two commits share no history.
var ErrUnrelated = errors.New("the two have no commit in common")

// Fetch brings any ref of the remote, such as refs/pull/7/head, into the mirror and returns the commit
// that it names. It leaves the branch that is followed as it was seen. More than 256 MiB are ErrTooLarge.
func (r *Repo) Fetch(ctx context.Context, ref string) (string, error) {
	if err := plumbing.ReferenceName(ref).Validate(); err != nil || !strings.HasPrefix(ref, "refs/") {
		return "", fmt.Errorf("fetch %q of %s: not a name Git allows", ref, r)
	}
	kept := plumbing.ReferenceName("refs/quorate/" + strings.TrimPrefix(ref, "refs/"))
	return reading(r, fmt.Sprintf("fetch %s of %s", ref, r), func() (string, error) {
		if err := r.repair(); err != nil {
			return "", err
		}
		limits := r.cfg.Limits
		limits.PackBytes = min(limits.PackBytes, maxPull)
		err := r.fetchWithin(ctx, pullTimeout, limits, gitconfig.RefSpec("+"+ref+":"+kept.String()))
		return r.local(kept).String(), err
	})
}

// peeked is where the mirror keeps what was only peeked at.
const peeked = plumbing.ReferenceName("refs/quorate/peeked")

// Peek is the commit that is followed now. Unlike [Repo.Head] it does not count as a poll: the next Head still tells
// that the branch has moved.
func (r *Repo) Peek(ctx context.Context) (string, error) {
	return reading(r, fmt.Sprintf("read %s of %s", r.cfg.Follows(), r), func() (string, error) {
		c, err := r.tip(ctx, peeked)
		if err != nil {
			return "", err
		}
		return c.Hash.String(), nil
	})
}

// Overtaken reports that commit is followed no more, and that by was made on top of it. A commit that the repository
// does not know overtakes nothing.
func (r *Repo) Overtaken(ctx context.Context, commit, by string) (bool, error) {
	return reading(r, fmt.Sprintf("read %s of %s", r.cfg.Follows(), r), func() (bool, error) {
		now, err := r.tip(ctx, peeked)
		if err != nil || now.Hash.String() == commit {
			return false, err
		}
		newer, err := object.GetCommit(r.store, plumbing.NewHash(by))
		if errors.Is(err, plumbing.ErrObjectNotFound) {
			return false, nil // it is no commit of this repository
		}
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		return descendsFrom(newer, plumbing.NewHash(commit))
	})
}

// MergeBase is the newest commit that both were made on top of; ErrUnrelated if there is none.
func (r *Repo) MergeBase(a, b string) (string, error) {
	return reading(r, fmt.Sprintf("where %.12s and %.12s part", a, b), func() (string, error) {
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
