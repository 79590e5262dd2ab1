package sync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/rules"
)

// CheckEnforcement asks the Git host whether the branch requires the approvals status of the shard, which may be empty. It returns
// the zero condition if so, and otherwise says that it does not, or why that is unknown. An error means that r is invalid.
func CheckEnforcement(ctx context.Context, r RepositoryConfig, shard string) (condition.Condition, error) {
	gitHost, err := openHost(r, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return condition.Condition{}, err
	}
	return review.CheckEnforcement(ctx, gitHost, r.branch(), shard), nil
}

// ReadProtection asks the Git host what the branch's protection allows.
func ReadProtection(ctx context.Context, r RepositoryConfig) (host.Protection, error) {
	gitHost, err := openHost(r, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return host.Protection{}, err
	}
	if !host.HasPullRequests(gitHost) {
		return host.Protection{}, nil
	}
	return host.API(gitHost).Protection(ctx, r.branch())
}

// CheckTeams returns what would keep the reviewers that the rules name from giving their approvals, one sentence for each problem.
func CheckTeams(ctx context.Context, r RepositoryConfig, current rules.Rules) ([]string, error) {
	gitHost, err := openHost(r, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return review.CheckTeams(ctx, gitHost, current), nil
}

// PushTestNote pushes a note as the audit log would, but to refs/notes/quorate-doctor.
func PushTestNote(ctx context.Context, r RepositoryConfig) error {
	const emptyTree = "4b825dc642cb6eb9a060e54bf8d69288fbee4904" // an object that every repository has
	return withScratchMirror(r, func(repo *manifests.Branch, _ string) error {
		timestamp := func(string) string { return time.Now().Format(time.RFC3339Nano) + "\n" }
		return repo.EditNote(ctx, audit.Ref+"-doctor", emptyTree, timestamp)
	})
}

// A Head has the manifests and the rules of the commit that a service would apply.
type Head struct {
	layout.Listing
	// Rules is the content of quorate.yaml, or nil.
	Rules []byte
}

// ReadHead fetches the repository into a scratch folder, and reads its head. It fails if the commit lacks a required signature.
func ReadHead(ctx context.Context, r RepositoryConfig) (head Head, err error) {
	err = withScratchMirror(r, func(repo *manifests.Branch, _ string) error {
		commit, err := repo.Peek(ctx)
		if err != nil {
			return err
		}
		if _, err := branch.VerifySignature(repo, r.TrustedKeysFile, commit); err != nil {
			return err
		}

		head.Rules, err = repo.File(commit, rules.File)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		head.Listing, err = repo.Units(commit, normalizePath(r.Path))
		return err
	})
	return head, err
}

// withScratchMirror calls use with an empty mirror of the repository and its folder, and deletes those afterwards.
func withScratchMirror(r RepositoryConfig, use func(repo *manifests.Branch, dir string) error) (err error) {
	if err := configureGitAuth(&r); err != nil {
		return fmt.Errorf("choose the credentials for Git: %w", err)
	}

	if r.Git.Dir, err = os.MkdirTemp("", "quorate-mirror-*"); err != nil {
		return fmt.Errorf("create a scratch directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.Git.Dir)) }()

	repo, err := manifests.OpenBranch(r.Git)
	if err != nil {
		return fmt.Errorf("open the repository: %w", err)
	}
	defer repo.Close()
	return use(repo, r.Git.Dir)
}
