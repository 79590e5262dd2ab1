package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
)

// A refusedFetch records that the commit of a ref exceeded the [Limits].
type refusedFetch struct {
	commit plumbing.Hash
	err    error
}

// fetchRef fetches a ref of the remote into a ref of the mirror. If it exceeds the limits, it is not downloaded again until
// it has moved.
func (r *Repo) fetchRef(ctx context.Context, timeout time.Duration, from *plumbing.Reference, into plumbing.ReferenceName) error {
	if refused, found := r.tooLarge[from.Name()]; found && refused.commit == from.Hash() {
		return refused.err
	}
	delete(r.tooLarge, from.Name())

	err := r.fetch(ctx, timeout, gitconfig.RefSpec("+"+from.Name()+":"+into)) // "+" accepts force-pushes
	if errors.Is(err, ErrTooLarge) {
		r.tooLarge[from.Name()] = refusedFetch{commit: from.Hash(), err: err}
	}
	return err
}

// fetch fetches the refspecs into the mirror. It is not an error if the mirror is up to date.
func (r *Repo) fetch(ctx context.Context, timeout time.Duration, specs ...gitconfig.RefSpec) error {
	if err := r.store.repackFrom(ctx, maxPacks); err != nil {
		return err
	}

	// go-git's errors do not say which side has failed. A failure of the host must not cost a new clone.
	err := r.download(ctx, timeout, specs)
	if errors.Is(err, ErrUnreachable) && !r.isMirrorReadable() {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

func (r *Repo) download(ctx context.Context, timeout time.Duration, specs []gitconfig.RefSpec) error {
	remote := r.newRemote(ctx) // without the timeout, so that a pack that has arrived is kept
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	auth, err := r.cfg.Auth.authMethod(ctx, r.endpoint)
	if err != nil {
		return err
	}

	err = remote.FetchContext(ctx, &git.FetchOptions{Auth: auth, RefSpecs: specs, Tags: git.NoTags})
	switch {
	case err == nil, errors.Is(err, git.NoErrAlreadyUpToDate):
		return nil
	case errors.Is(err, git.ErrExactSHA1NotSupported), errors.Is(err, ErrTooLarge):
		return err
	}
	return classifyError(ctx, err)
}
