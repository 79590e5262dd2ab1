// Package gitrepo answers one question: which commit does the branch have now, and which manifests are in it?
//
// It follows one branch, tag or commit of one repository. It keeps a bare mirror in a cache folder, and reads the
// manifests of a commit from Git objects. Nothing is checked out: no file name of the repository becomes a path on this
// host, and no hook or program of the repository runs.
//
// Start with [Open] and [Repo.Head]. [Repo.Units] (units.go) says which files make up a cluster, and [Repo.EditNote]
// (notes.go) writes Git notes.
package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

const (
	// pollTimeout bounds the one request of a poll; fetchTimeout bounds a first clone.
	pollTimeout  = 30 * time.Second
	fetchTimeout = 10 * time.Minute
)

// Config says what to follow and how: a branch, a tag or one commit, the branch main if none is named.
type Config struct {
	URL    string // a path, file://, http(s)://, ssh:// or user@host:path
	Branch string
	Tag    string
	Commit string // all 40 digits
	// Dir is the folder for mirrors. Each repository gets a folder of its own in it, which may be deleted at any time.
	Dir    string
	Auth   Auth
	Limits Limits // zero fields mean the defaults
}

// Commit is the head of the branch, or the commit that a tag names.
type Commit struct {
	Hash   string // 40 hex digits
	Author string
	// Trailers are the lines such as "Signed-off-by: Ann" at the end of the message.
	Trailers Trailers

	// Previous is the head that the last poll saw, by this process or an earlier one with the same cache folder; empty
	// if the branch has not moved since.
	Previous string
	// Rewritten says that Previous is no ancestor of Hash: the branch was force-pushed.
	Rewritten bool
}

// Repo follows one branch, tag or commit. Its methods may be called from several goroutines and run one at a time.
type Repo struct {
	cfg Config
	at  *transport.Endpoint
	dir string // of the mirror

	mu      sync.Mutex
	store   *filesystem.Storage
	before  plumbing.Hash // the last head, for when the mirror has lost it
	corrupt bool          // a read failed: renew the mirror at the next poll
	listed  listingCache
	history historyCache

	// about is the last answer of [Repo.About]. Every reconcile asks for the head, and must not wait for a fetch or a push.
	about atomic.Pointer[commitSummary]
}

// Open prepares the mirror without contacting the remote. A mirror that cannot be opened is
// replaced by an empty one; an unusable URL, credential or cache folder is an error.
func Open(cfg Config) (*Repo, error) {
	cfg, err := cfg.followed()
	if err != nil {
		return nil, err
	}
	cfg.Limits = cfg.Limits.withDefaults()
	endpoint, err := transport.NewEndpoint(cfg.URL)
	if err != nil || cfg.URL == "" {
		return nil, fmt.Errorf("repository %q: not a path or a Git URL", redact(cfg.URL))
	}
	if endpoint.Protocol == "file" {
		// The same relative path names another repository elsewhere, and needs another mirror.
		if cfg.URL, err = filepath.Abs(endpoint.Path); err != nil {
			return nil, fmt.Errorf("repository %s: %w", endpoint.Path, err)
		}
	}
	if err := cfg.Auth.fits(endpoint); err != nil {
		return nil, fmt.Errorf("repository %s: %w", redact(cfg.URL), err)
	}
	r := &Repo{cfg: cfg, at: endpoint, dir: mirrorDir(cfg)}
	if err := r.openMirror(); err != nil {
		return nil, fmt.Errorf("git cache %s: %w", r.dir, err)
	}
	return r, nil
}

// String is the URL without credentials, fit for logs and messages.
func (r *Repo) String() string { return redact(r.cfg.URL) }

// Head checks the remote, which costs one request, and fetches if the branch or tag moved; a pinned commit costs none
// once it is here. Its errors wrap one of the Err… sentinels of this package and name the repository.
func (r *Repo) Head(ctx context.Context) (Commit, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	commit, err := r.head(ctx)
	if errors.Is(err, ErrCorrupt) {
		// Only the cache can be wrong this way, and the remote still has everything.
		if err = r.renewMirror(); err == nil {
			commit, err = r.head(ctx)
		}
	}
	if err != nil {
		return Commit{}, fmt.Errorf("read %s of %s: %w", r.cfg.Follows(), r, err)
	}
	return commit, nil
}

func (r *Repo) head(ctx context.Context) (Commit, error) {
	known := r.known()
	c, err := r.tip(ctx, r.tracking())
	if err != nil {
		return Commit{}, err
	}
	r.before = c.Hash // the mirror may be deleted before the next poll
	return r.describe(c, known)
}

// tip is what is followed now, which a ref of the mirror names from then on.
func (r *Repo) tip(ctx context.Context, into plumbing.ReferenceName) (*object.Commit, error) {
	if err := r.repair(); err != nil {
		return nil, err
	}
	if r.cfg.Commit != "" {
		hash, err := r.pinned(ctx)
		if err != nil {
			return nil, err
		}
		return r.commitOf(hash)
	}
	hash, err := r.poll(ctx)
	switch {
	case err != nil:
		return nil, err
	case hash == r.local(into):
	case r.store.HasEncodedObject(hash) == nil: // it was brought for another ref
		err = r.store.SetReference(plumbing.NewHashReference(into, hash))
	default:
		err = r.fetch(ctx, gitconfig.RefSpec("+"+r.cfg.remoteRef().String()+":"+into.String())) // forced: a rewrite is followed, and said
	}
	if err != nil {
		return nil, err
	}
	return r.commitOf(r.local(into)) // which may have moved again since the poll
}

// poll asks the remote where the branch stands.
func (r *Repo) poll(ctx context.Context) (plumbing.Hash, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	auth, err := r.cfg.Auth.method(ctx, r.at)
	if err != nil {
		return plumbing.ZeroHash, err
	}
	remote := r.remote(r.cfg.Limits) // whatever await leaves behind must not see the mirror replaced
	refs, err := await(ctx, func() ([]*plumbing.Reference, error) {
		return remote.ListContext(ctx, &git.ListOptions{Auth: auth})
	})
	if err != nil {
		return plumbing.ZeroHash, classify(ctx, err)
	}
	want := r.cfg.remoteRef()
	for _, ref := range refs {
		if ref.Name() == want {
			return ref.Hash(), nil
		}
	}
	return plumbing.ZeroHash, missing(want, refs)
}

// fetch brings the objects of refs, right after a poll; "nothing new" is not an error.
func (r *Repo) fetch(ctx context.Context, specs ...gitconfig.RefSpec) error {
	err := r.fetchWithin(ctx, fetchTimeout, r.cfg.Limits, specs...)
	if errors.Is(err, ErrUnreachable) && (!isNetwork(err) || !r.readable()) {
		// The remote answered a moment ago, so it is the mirror that go-git stumbles over.
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

func (r *Repo) fetchWithin(ctx context.Context, limit time.Duration, limits Limits, specs ...gitconfig.RefSpec) error {
	if err := r.renewIfScattered(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	auth, err := r.cfg.Auth.method(ctx, r.at)
	if err != nil {
		return err
	}
	err = r.remote(limits).FetchContext(ctx, &git.FetchOptions{Auth: auth, RefSpecs: specs, Tags: git.NoTags})
	switch {
	case err == nil, errors.Is(err, git.NoErrAlreadyUpToDate):
		return nil
	case errors.Is(err, git.ErrExactSHA1NotSupported), errors.Is(err, ErrTooLarge):
		return err
	}
	return classify(ctx, err)
}

// describe tells a commit, and how it relates to the head known before.
func (r *Repo) describe(c *object.Commit, known plumbing.Hash) (Commit, error) {
	if _, err := c.Tree(); err != nil {
		return Commit{}, fmt.Errorf("%w: tree of commit %s: %w", ErrCorrupt, c.Hash, err)
	}
	out := Commit{
		Hash:     c.Hash.String(),
		Author:   words(c.Author.Name),
		Trailers: trailers(c.Message),
	}
	if was, err := r.commitOf(known); err == nil {
		known = was.Hash // what is not here any more was no ancestor either
	}
	if known.IsZero() || known == c.Hash {
		return out, nil
	}
	out.Previous = known.String()
	descends, err := descendsFrom(c, known)
	out.Rewritten = !descends
	return out, err
}

// descendsFrom walks newest first, because the old head is nearly always one of the last few commits.
func descendsFrom(c *object.Commit, ancestor plumbing.Hash) (found bool, err error) {
	err = object.NewCommitIterCTime(c, nil, nil).ForEach(func(c *object.Commit) error {
		if found = c.Hash == ancestor; found {
			return storer.ErrStop
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return found, err
}

// reading asks the mirror something, alone. One that turns out to be damaged is renewed when it is needed next.
func reading[T any](r *Repo, what string, ask func() (T, error)) (T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer, err := ask()
	if err != nil {
		var none T
		r.corrupt = r.corrupt || errors.Is(err, ErrCorrupt)
		return none, fmt.Errorf("%s: %w", what, err)
	}
	return answer, nil
}

// await returns when f does or when ctx ends. go-git dials SSH without a context, and a poll
// must not outlive its deadline because a host swallows packets.
func await[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
