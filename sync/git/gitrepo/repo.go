// Package gitrepo follows one branch, tag or commit of a Git repository and reads the manifests in its commits.
//
// It keeps a bare mirror in a cache folder and reads manifests directly from Git objects. Nothing is checked out: no file
// name of the repository becomes a path on this host, and no hook or program of the repository runs.
//
// Start with [Open] and [Repo.Head]. [Repo.Units] (units.go) groups files into clusters, and [Repo.EditNote] (notes.go)
// writes Git notes. A [PullMirror] (pull.go) fetches and merges pull requests.
package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"

	"github.com/quorate/quorate/internal/netutil"
)

const (
	// pollTimeout bounds the one request of a poll; fetchTimeout bounds a first clone.
	pollTimeout  = 30 * time.Second
	fetchTimeout = 10 * time.Minute
)

// Config names a repository and the branch, tag or commit to follow. If none is set, the branch main is followed.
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

	// Previous is the head at the last poll, by this process or an earlier one with the same cache folder. It is empty if the
	// branch has not moved since.
	Previous string
	// Rewritten is true if Previous is not an ancestor of Hash, which means that the branch was force-pushed.
	Rewritten bool
}

// Repo follows one branch, tag or commit. Its methods may be called from several goroutines and run one at a time.
type Repo struct {
	cfg      Config
	endpoint *transport.Endpoint
	dir      string // of the mirror

	mu       netutil.Mutex
	store    *mirrorStore
	lastHead plumbing.Hash            // the last known head; kept here because the mirror may be deleted
	corrupt  bool                     // a read failed: recreate the mirror at the next poll
	listed   map[string]*listingCache // by the folder that was listed
	history  historyCache
	tooLarge map[plumbing.ReferenceName]refusedFetch // by remote ref

	// notes is nil in the Repo of a notesMirror, which alone sets onPackData. That is called whenever part of a pack arrives.
	notes      *notesMirror
	onPackData func()

	// lastSummary caches the last result of [Repo.AuthorAndSubject]. Every reconcile asks for the author and subject of the
	// head commit, and must not wait for mu while a fetch or a push is running.
	lastSummary atomic.Pointer[commitSummary]
}

// Open prepares the mirror without contacting the remote. A mirror that cannot be opened is
// replaced by an empty one; an unusable URL, credential or cache folder is an error.
func Open(cfg Config) (*Repo, error) {
	cfg, err := cfg.normalize()
	if err != nil {
		return nil, err
	}
	cfg.Limits = cfg.Limits.withDefaults()

	// go-git's error is dropped, because it can quote a password.
	errInvalidURL := fmt.Errorf("repository %q: not a path or a Git URL", redactURL(cfg.URL))
	if cfg.URL == "" {
		return nil, errInvalidURL
	}
	endpoint, err := transport.NewEndpoint(cfg.URL)
	if err != nil {
		return nil, errInvalidURL
	}
	if endpoint.Protocol == "file" {
		// The same relative path names another repository elsewhere, and needs another mirror.
		if cfg.URL, err = filepath.Abs(endpoint.Path); err != nil {
			return nil, fmt.Errorf("repository %s: %w", endpoint.Path, err)
		}
	}
	if err := cfg.Auth.validateFor(endpoint); err != nil {
		return nil, fmt.Errorf("repository %s: %w", redactURL(cfg.URL), err)
	}

	r := &Repo{
		cfg:      cfg,
		endpoint: endpoint,
		dir:      mirrorDir(cfg),
		listed:   map[string]*listingCache{},
		tooLarge: map[plumbing.ReferenceName]refusedFetch{},
	}
	r.notes = newNotesMirror(r)
	if err := r.openMirror(); err != nil {
		return nil, fmt.Errorf("git cache %s: %w", r.dir, err)
	}
	return r, nil
}

// String returns the URL without credentials, for logs and messages.
func (r *Repo) String() string { return redactURL(r.cfg.URL) }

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

// descendsFrom reports whether ancestor is commit or one of its ancestors. It walks newest first, because the old head is nearly
// always one of the last few commits.
func descendsFrom(commit *object.Commit, ancestor plumbing.Hash) (bool, error) {
	found := false
	err := object.NewCommitIterCTime(commit, nil, nil).ForEach(func(earlier *object.Commit) error {
		if earlier.Hash == ancestor {
			found = true
			return storer.ErrStop
		}
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return found, nil
}

// withMirror calls fn with the repository locked, and prefixes its error with operation. ErrCorrupt marks the mirror for
// recreation at the next poll.
func withMirror[T any](r *Repo, operation string, fn func() (T, error)) (T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return runLocked(r, operation, fn)
}

// withRemote is [withMirror] for an operation that uses the network. It waits for the lock only until ctx ends.
func withRemote[T any](ctx context.Context, r *Repo, operation string, fn func() (T, error)) (T, error) {
	if err := r.mu.LockContext(ctx); err != nil {
		var zero T
		return zero, fmt.Errorf("%s: %w", operation, classifyError(ctx, err))
	}
	defer r.mu.Unlock()
	return runLocked(r, operation, fn)
}

func runLocked[T any](r *Repo, operation string, fn func() (T, error)) (T, error) {
	result, err := fn()
	if err != nil {
		r.markIfCorrupt(err)
		var zero T
		return zero, fmt.Errorf("%s: %w", operation, err)
	}
	return result, nil
}

// markIfCorrupt has the next poll recreate the mirror if err says that it is damaged. The caller holds r.mu.
func (r *Repo) markIfCorrupt(err error) {
	if errors.Is(err, ErrCorrupt) {
		r.corrupt = true
	}
}
