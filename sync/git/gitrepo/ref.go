package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// maxTagChain limits how many nested annotated tags are resolved. More than one is rare.
const maxTagChain = 5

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

// resolveCommit returns the commit for a hash, which may be that of an annotated tag.
func (r *Repo) resolveCommit(hash plumbing.Hash) (*object.Commit, error) {
	for range maxTagChain {
		tag, err := object.GetTag(r.store, hash)
		if err != nil {
			break
		}
		hash = tag.Target
	}

	commit, err := object.GetCommit(r.store, hash)
	if err != nil {
		// A tag can also name a tree or a blob.
		if r.store.HasEncodedObject(hash) == nil && r.cfg.Tag != "" {
			return nil, ErrNoCommit
		}
		return nil, fmt.Errorf("%w: commit %s: %w", ErrCorrupt, hash, err)
	}
	return commit, nil
}
