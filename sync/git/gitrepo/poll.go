package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// Commit is the head of the branch, or the commit that a tag names.
type Commit struct {
	Hash   string // 40 hex digits
	Author string

	// Previous is the head at the last poll, by this process or an earlier one with the same cache folder. It is empty if the
	// branch has not moved since.
	Previous string
	// Rewritten is true if Previous is not an ancestor of Hash, which means that the branch was force-pushed.
	Rewritten bool
}

// Head polls the remote with one request, fetches if the branch or tag has moved, and returns the current commit. A pinned
// commit needs no request once it is in the mirror. Errors wrap one of this package's Err… values and name the repository.
func (r *Repo) Head(ctx context.Context) (Commit, error) {
	if err := r.mu.LockContext(ctx); err != nil {
		return Commit{}, fmt.Errorf("read %s of %s: %w", r.cfg.DescribeRef(), r, classifyError(ctx, err))
	}
	defer r.mu.Unlock()

	commit, err := r.readHead(ctx)
	if errors.Is(err, ErrCorrupt) {
		// Only the local mirror is damaged, so clone again.
		if err = r.recreateMirror(); err == nil {
			commit, err = r.readHead(ctx)
		}
	}
	if errors.Is(err, ErrAuth) && r.cfg.Auth.DropCredentials != nil {
		r.cfg.Auth.DropCredentials()
	}
	if errors.Is(err, ErrNotFound) && r.endpoint.Protocol != "file" {
		err = fmt.Errorf("%w; if it has moved, set --repo to its new URL", err)
	}
	if err != nil {
		return Commit{}, fmt.Errorf("read %s of %s: %w", r.cfg.DescribeRef(), r, err)
	}
	return commit, nil
}

// readHead updates the tracking ref and compares the new head with the previous one.
func (r *Repo) readHead(ctx context.Context) (Commit, error) {
	previous := r.lastKnownHead()
	commit, err := r.updateRef(ctx, r.trackingRef())
	if err != nil {
		return Commit{}, err
	}
	r.lastHead = commit.Hash // the mirror may be deleted before the next poll
	return r.describeCommit(commit, previous)
}

// updateRef points the mirror's ref into at the followed branch or tag, fetching if necessary, and returns the commit. For a
// pinned commit, into is not used.
func (r *Repo) updateRef(ctx context.Context, into plumbing.ReferenceName) (*object.Commit, error) {
	if err := r.repairMirror(); err != nil {
		return nil, err
	}

	if r.cfg.Commit != "" {
		hash, err := r.fetchPinnedCommit(ctx)
		if err != nil {
			return nil, err
		}
		return r.resolveCommit(hash)
	}

	hash, err := r.pollRemote(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.moveRef(ctx, into, hash); err != nil {
		return nil, err
	}
	return r.resolveCommit(r.localRef(into)) // the remote ref may have moved again since the poll
}

// moveRef points a ref of the mirror at the hash that a poll has found. It fetches only if the mirror lacks that object.
func (r *Repo) moveRef(ctx context.Context, ref plumbing.ReferenceName, polled plumbing.Hash) error {
	if polled == r.localRef(ref) {
		return nil
	}
	if r.store.HasEncodedObject(polled) == nil { // it was fetched for another ref
		return r.store.SetReference(plumbing.NewHashReference(ref, polled))
	}
	return r.fetchRef(ctx, fetchTimeout, plumbing.NewHashReference(r.cfg.remoteRef(), polled), ref)
}

// pollRemote returns the hash that the followed branch or tag has on the remote.
func (r *Repo) pollRemote(ctx context.Context) (plumbing.Hash, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	auth, err := r.cfg.Auth.authMethod(ctx, r.endpoint)
	if err != nil {
		return plumbing.ZeroHash, err
	}
	refs, err := r.newRemote(ctx).ListContext(ctx, &git.ListOptions{Auth: auth})
	if err != nil {
		return plumbing.ZeroHash, classifyError(ctx, err)
	}

	want := r.cfg.remoteRef()
	for _, ref := range refs {
		if ref.Name() == want {
			return ref.Hash(), nil
		}
	}
	return plumbing.ZeroHash, missingRefError(want, refs)
}

// describeCommit converts head to a [Commit] and records how it relates to the previous head, which is zero if there was none.
func (r *Repo) describeCommit(head *object.Commit, previous plumbing.Hash) (Commit, error) {
	if _, err := head.Tree(); err != nil {
		return Commit{}, fmt.Errorf("%w: tree of commit %s: %w", ErrCorrupt, head.Hash, err)
	}
	described := Commit{
		Hash:   head.Hash.String(),
		Author: sanitizeCommitText(head.Author.Name),
	}

	if previousCommit, err := r.resolveCommit(previous); err == nil {
		previous = previousCommit.Hash // resolves an annotated tag; a commit that is gone from the mirror is no ancestor anyway
	}
	if previous.IsZero() || previous == head.Hash {
		return described, nil
	}

	descends, err := descendsFrom(head, previous)
	if err != nil {
		return Commit{}, err
	}
	described.Previous = previous.String()
	described.Rewritten = !descends
	return described, nil
}

// trackingRef returns the ref in which the mirror records the last head.
func (r *Repo) trackingRef() plumbing.ReferenceName {
	switch {
	case r.cfg.Commit != "":
		return plumbing.ReferenceName("refs/pinned/" + strings.ToLower(r.cfg.Commit))
	case r.cfg.Tag != "":
		return plumbing.NewTagReferenceName(r.cfg.Tag)
	}
	return plumbing.NewRemoteReferenceName(git.DefaultRemoteName, r.cfg.Branch)
}

// allRefSpecs is fetched if the host does not serve a commit by its hash.
var allRefSpecs = []gitconfig.RefSpec{"+refs/heads/*:refs/remotes/origin/*", "+refs/tags/*:refs/tags/*"}

// fetchPinnedCommit fetches the configured commit, unless the mirror already has it, and returns its hash.
func (r *Repo) fetchPinnedCommit(ctx context.Context) (plumbing.Hash, error) {
	want := plumbing.NewHash(r.cfg.Commit) // Open has checked it
	if r.localRef(r.trackingRef()) == want {
		return want, nil
	}

	err := r.fetch(ctx, fetchTimeout, gitconfig.RefSpec(want.String()+":"+r.trackingRef().String()))
	isRefused := errors.Is(err, ErrUnreachable) && !isNetworkError(err) // hosts refuse commits that no ref contains
	if isRefused || errors.Is(err, git.ErrExactSHA1NotSupported) || errors.Is(err, ErrCorrupt) {
		err = r.fetch(ctx, fetchTimeout, allRefSpecs...)
	}
	if err != nil {
		return plumbing.ZeroHash, err
	}

	_, err = object.GetCommit(r.store, want)
	if errors.Is(err, plumbing.ErrObjectNotFound) {
		return plumbing.ZeroHash, ErrCommitMissing
	}
	if err != nil {
		return plumbing.ZeroHash, fmt.Errorf("read the fetched commit: %w", err)
	}
	if err := r.store.SetReference(plumbing.NewHashReference(r.trackingRef(), want)); err != nil {
		return plumbing.ZeroHash, fmt.Errorf("record the commit in the mirror: %w", err)
	}
	return want, nil
}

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
