// Package gitrepo follows one branch, tag or commit of a Git repository and reads the files of its commits.
//
// It keeps a bare mirror in a cache folder and reads files directly from Git objects. Nothing is checked out: no file
// name of the repository becomes a path on this host, and no hook or program of the repository runs.
//
// Start with [Open]. The package has four parts:
//
//   - [Repo.Head] polls the remote (poll.go), and fetches into the mirror (mirror.go), which keeps its objects in packs (store.go).
//   - [Repo.ReadTree] gives access to the files of a commit (tree.go).
//   - A [PullMirror] fetches pull requests (pull.go), and merges them (merge.go).
//   - [Repo.EditNote] writes Git notes (notes.go).
//
// Packs are indexed with go-git's scanner, because its parser loads every file of the history into memory and cannot be canceled.
// Objects that a force push has dropped stay in the mirror until the cache is deleted. In a trial merge, a file that is added to
// a folder which the other side has renamed stays where it was added, as in Git without merge.directoryRenames=true.
package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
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

// normalize validates the branch, tag and commit, of which at most one may be set. The default is the branch main.
func (cfg Config) normalize() (Config, error) {
	named := slices.DeleteFunc([]string{cfg.Branch, cfg.Tag, cfg.Commit}, func(name string) bool { return name == "" })
	if len(named) > 1 {
		return Config{}, errors.New("only one of a branch, a tag and a commit can be followed")
	}
	if len(named) == 0 {
		cfg.Branch = "main"
	}

	if cfg.Commit != "" && !plumbing.IsHash(cfg.Commit) {
		return Config{}, fmt.Errorf("commit %q: write all 40 digits, so that no other commit can ever be meant", cfg.Commit)
	}
	if cfg.Commit == "" && cfg.remoteRef().Validate() != nil {
		return Config{}, fmt.Errorf("%s: not a name Git allows", cfg.DescribeRef())
	}
	return cfg, nil
}

// DescribeRef describes the followed ref for messages, for example: branch "main".
func (cfg Config) DescribeRef() string {
	switch {
	case cfg.Commit != "":
		return "commit " + strings.ToLower(cfg.Commit)
	case cfg.Tag != "":
		return fmt.Sprintf("tag %q", cfg.Tag)
	}
	return fmt.Sprintf("branch %q", cmp.Or(cfg.Branch, "main"))
}

// Ref returns the full name of the followed ref, such as refs/heads/main. It is empty for a pinned commit.
func (cfg Config) Ref() string {
	if cfg.Commit != "" {
		return ""
	}
	return cfg.remoteRef().String()
}

func (cfg Config) remoteRef() plumbing.ReferenceName {
	if cfg.Tag != "" {
		return plumbing.NewTagReferenceName(cfg.Tag)
	}
	return plumbing.NewBranchReferenceName(cmp.Or(cfg.Branch, "main"))
}

// Repo follows one branch, tag or commit. Its methods may be called from several goroutines and run one at a time.
type Repo struct {
	cfg      Config
	endpoint *transport.Endpoint
	dir      string // of the mirror

	mu       netutil.Mutex
	store    *mirrorStore
	lastHead plumbing.Hash // the last known head; kept here because the mirror may be deleted
	corrupt  bool          // a read failed: recreate the mirror at the next poll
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
