package gitrepo

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"

	"github.com/quorate/quorate/internal/filetree"
)

// Limits on what one fetch of a pull request adds to the base branch. See [Limits].
const (
	pullTimeout          = 2 * time.Minute
	maxPullBytes         = 256 << 20
	maxPullUnpackedBytes = 2 << 30
	maxPullObjectBytes   = 100 << 20 // the largest file that GitHub accepts
	maxPullObjects       = 1_000_000
)

// maxPullMirrorBytes is the size of its packs at which a [PullMirror] is cleared.
const maxPullMirrorBytes = 512 << 20

// baseRef records the base branch in both mirrors. A fetch tells the host that it has this commit, and so gets only what a
// pull request adds.
const baseRef = plumbing.ReferenceName("refs/base")

// A PullMirror holds what pull requests add to the branch that a [Repo] follows. It borrows the objects of the branch, and
// keeps those of pull requests in a folder of its own. So a pull request cannot damage what is applied, and dropping pull
// requests costs no new clone. Its methods may be called from several goroutines.
type PullMirror struct {
	branch, pulls *Repo
}

// OpenPullMirror prepares a mirror for pull requests below cacheDir, which must differ from [Config.Dir]. It does not contact
// the remote.
func (r *Repo) OpenPullMirror(cacheDir string) (*PullMirror, error) {
	cfg := r.cfg
	cfg.Dir = cacheDir
	cfg.Limits.PackBytes = min(cfg.Limits.PackBytes, maxPullBytes)
	cfg.Limits.UnpackedBytes = min(cfg.Limits.UnpackedBytes, maxPullUnpackedBytes)
	cfg.Limits.ObjectBytes = min(cfg.Limits.ObjectBytes, maxPullObjectBytes)
	cfg.Limits.Objects = min(cfg.Limits.Objects, maxPullObjects)

	pulls, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	return &PullMirror{branch: r, pulls: pulls}, nil
}

// Fetch makes a ref of the remote readable, and returns its commit. want is the commit at which the Git host has listed the
// ref. No request is made if the ref was already fetched at that commit.
//
// Fetch the base first: the followed branch, or main if a tag or a commit is followed. That does not count as a poll; see
// [Repo.Peek]. Any other ref, such as refs/pull/7/head, fails with ErrTooLarge if it adds too much to the base, and is then not
// downloaded again until want changes.
func (m *PullMirror) Fetch(ctx context.Context, ref, want string) (string, error) {
	listed := plumbing.NewHashReference(plumbing.ReferenceName(ref), plumbing.NewHash(want))
	if listed.Name().Validate() != nil || !strings.HasPrefix(ref, "refs/") {
		return "", fmt.Errorf("fetch %q of %s: not a name Git allows", ref, m.branch)
	}

	operation := fmt.Sprintf("fetch %s of %s", ref, m.branch)
	base := Config{Branch: m.branch.cfg.Branch}
	if ref == base.Ref() {
		return m.fetchBranch(ctx, operation, listed)
	}

	return withRemote(ctx, m.pulls, operation, func() (string, error) {
		local := plumbing.ReferenceName("refs/quorate/" + strings.TrimPrefix(ref, "refs/"))
		if m.pulls.localRef(local).String() == want {
			return want, nil
		}
		if err := m.pulls.fetchRef(ctx, pullTimeout, listed, local); err != nil {
			return "", err
		}
		return m.pulls.localRef(local).String(), nil
	})
}

// fetchBranch updates the mirror of the branch if necessary, and borrows from it. It never holds the locks of both mirrors, so
// that a pull request cannot delay a poll.
func (m *PullMirror) fetchBranch(ctx context.Context, operation string, listed *plumbing.Reference) (string, error) {
	branch, err := withRemote(ctx, m.branch, operation, func() (branchSnapshot, error) { return m.snapshotBranch(ctx, listed) })
	if err != nil {
		return "", err
	}

	return withRemote(ctx, m.pulls, operation, func() (string, error) {
		// A new clone of the branch may lack objects that earlier pull requests were based on.
		if m.pulls.store.alternate != branch.store || m.needsCleanup() {
			if err := m.pulls.recreateMirror(); err != nil {
				return "", err
			}
			m.pulls.store.alternate = branch.store
		}

		if err := m.pulls.store.SetReference(plumbing.NewHashReference(baseRef, branch.head)); err != nil {
			return "", fmt.Errorf("record the base branch: %w", err)
		}
		return branch.head.String(), nil
	})
}

// A branchSnapshot is what a [PullMirror] borrows.
type branchSnapshot struct {
	head  plumbing.Hash
	store *mirrorStore
}

// snapshotBranch fetches the branch unless it was last seen as listed. The caller holds the lock of the branch's mirror.
func (m *PullMirror) snapshotBranch(ctx context.Context, listed *plumbing.Reference) (branchSnapshot, error) {
	branch := m.branch
	if err := branch.repairMirror(); err != nil {
		return branchSnapshot{}, err
	}

	snapshot := branchSnapshot{head: listed.Hash(), store: branch.store}
	isFetched := snapshot.head == branch.localRef(branch.trackingRef()) || snapshot.head == branch.localRef(baseRef)
	if snapshot.head.IsZero() || !isFetched {
		if err := branch.fetchRef(ctx, fetchTimeout, listed, baseRef); err != nil {
			return branchSnapshot{}, err
		}
		snapshot.head = branch.localRef(baseRef)
	}
	return snapshot, nil
}

// needsCleanup reports whether the objects of pull requests are damaged, or have piled up.
func (m *PullMirror) needsCleanup() bool {
	if m.pulls.corrupt || m.pulls.isMirrorDeleted() {
		return true
	}
	sizes, err := m.pulls.store.packSizes()
	if err != nil {
		return true
	}

	var total int64
	for _, size := range sizes {
		total += size
	}
	return len(sizes) >= maxPacks || total >= maxPullMirrorBytes
}

// ReadTree is [Repo.ReadTree] for a commit of the branch, of a pull request or of a merge.
func (m *PullMirror) ReadTree(commit string, read func(filetree.Tree) error) error {
	// A cleanup may have dropped the commit of a slow review. That is no damage, and must not cause the next cleanup.
	_, err := withMirror(m.pulls, fmt.Sprintf("find commit %.12s", commit), func() (any, error) {
		return nil, m.pulls.store.HasEncodedObject(plumbing.NewHash(commit))
	})
	if err != nil {
		return err
	}
	return m.pulls.ReadTree(commit, read)
}

// File is [Repo.File] for a commit of the branch, of a pull request or of a merge.
func (m *PullMirror) File(commit, path string) ([]byte, error) { return m.pulls.File(commit, path) }
