package manifests

import (
	"context"
	"sync"

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A Repository has the commits of one followed ref. [Branch] implements it, and documents the methods.
type Repository interface {
	Head(ctx context.Context) (gitrepo.Commit, error)
	Peek(ctx context.Context) (string, error)

	Units(commit, dir string) (layout.Listing, error)
	File(commit, path string) ([]byte, error)
	Signature(commit string) (payload []byte, signature string, err error)

	Parent(commit string) (string, error)
	FindRoot(commit string) (string, error)
	IsDescendant(commit, older string) (bool, error)
}

// A Branch is a followed branch, tag or commit whose manifests can be listed. Keep one for each repository: a new one scans the
// whole of its first commit.
type Branch struct {
	*gitrepo.Repo
	lister layout.Lister
}

// OpenBranch prepares the mirror of a repository, as [gitrepo.Open] does.
func OpenBranch(cfg gitrepo.Config) (*Branch, error) {
	repo, err := gitrepo.Open(cfg)
	if err != nil {
		return nil, err
	}
	return &Branch{Repo: repo}, nil
}

// Units returns the manifest files of a commit below dir, grouped by cluster. See [layout.Lister.List].
func (b *Branch) Units(commit, dir string) (listing layout.Listing, err error) {
	err = b.ReadTree(commit, func(tree filetree.Tree) error {
		listing, err = b.lister.List(tree, dir)
		return err
	})
	return listing, err
}

// Pulls holds the pull requests for a [Branch]. It lists and merges their manifests.
type Pulls struct {
	*gitrepo.PullMirror
	dir string
	// lister is not that of the branch, which a slow pull request would delay. It is forked at its first use, when the branch has
	// usually been listed: that saves the first pull request a scan of the whole commit.
	lister func() *layout.Lister
}

// OpenPulls prepares a mirror for pull requests, as [gitrepo.Repo.OpenPullMirror] does. dir is the folder of the repository that
// holds the clusters; "" is the root.
func (b *Branch) OpenPulls(cacheDir, dir string) (*Pulls, error) {
	mirror, err := b.OpenPullMirror(cacheDir)
	if err != nil {
		return nil, err
	}

	lister := sync.OnceValue(func() *layout.Lister { return b.lister.Fork(dir) })
	return &Pulls{PullMirror: mirror, dir: dir, lister: lister}, nil
}

// Units is [Branch.Units] for a commit of the branch, of a pull request or of a merge.
func (p *Pulls) Units(commit, dir string) (listing layout.Listing, err error) {
	lister := p.lister()
	err = p.ReadTree(commit, func(tree filetree.Tree) error {
		listing, err = lister.List(tree, dir)
		return err
	})
	return listing, err
}

// Merge merges head into base, exactly for every file that can affect a cluster. See [gitrepo.PullMirror.Merge].
func (p *Pulls) Merge(base, head string) (gitrepo.MergeResult, error) {
	return p.PullMirror.Merge(base, head, p.lister().Scope(p.dir))
}
