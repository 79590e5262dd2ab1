package branch

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/branch/signature"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

// Fetched is the newest commit of the branch, and what the checks of its history and its signature have found. They check only a
// commit that is not being applied yet.
type Fetched struct {
	Commit gitrepo.Commit
	// Dropped is the earlier head that a force push has removed from the branch, if that is news.
	Dropped string
	// Signer is the fingerprint of the trusted key that has signed the commit. It is empty if signatures are not required.
	Signer string
	// Refusal is why nothing of the commit may be used. IsRefusalNew is false if the last poll has found the same.
	Refusal      condition.Condition
	IsRefusalNew bool

	// areApprovalsDue is set if the approvals must be checked again, even without a new commit.
	areApprovalsDue bool
}

// A refusal is a commit that is not applied because of its signature, and the cause.
type refusal struct{ commit, cause string }

// Fetch polls the remote. An error comes from Git.
//
// The commit is saved as accepted only by [Branch.Accept]. Report the result first, so that a crash in between loses no report.
func (b *Branch) Fetch(ctx context.Context) (Fetched, error) {
	began := time.Now()
	commit, err := b.cfg.Repository.Head(ctx)
	if err != nil {
		return Fetched{}, err
	}
	if commit.Hash == b.head.Commit.Hash {
		b.idlePollTook.Store(int64(time.Since(began)))
	}

	fetched := Fetched{Commit: commit, areApprovalsDue: b.approvals != nil && b.approvals.IsDue(ctx)}
	if commit.Hash == b.head.Commit.Hash {
		return fetched, nil
	}

	// A refused commit is checked at every poll, because its key may be added. Its force push is news only the first time.
	if !b.IsRefused(commit.Hash) {
		fetched.Dropped = b.findDroppedHead(commit)
	}

	fetched.Signer, err = VerifySignature(b.cfg.Repository, b.cfg.TrustedKeysFile, commit.Hash)
	if err != nil {
		fetched.Refusal = apply.ReasonOf(err)
		refused := refusal{commit: commit.Hash, cause: fetched.Refusal.Cause()}
		fetched.IsRefusalNew = b.swapRefusal(refused) != refused
	}
	return fetched, nil
}

// findDroppedHead returns the earlier head that a force push removed from the branch, or "" if there is none. It also checks the
// last accepted head, because a previous process may have stopped after it fetched the force push but before it reported it.
func (b *Branch) findDroppedHead(commit gitrepo.Commit) string {
	if commit.Rewritten {
		return commit.Previous
	}
	last := b.lastAccepted()
	if last == "" {
		return ""
	}

	containsLast, err := b.cfg.Repository.IsDescendant(commit.Hash, last)
	if err != nil {
		return "" // the mirror is damaged, and the next poll recreates it
	}
	if containsLast {
		return ""
	}
	return last
}

// lastAccepted returns the hash of the last accepted head, or "".
func (b *Branch) lastAccepted() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.saved.Commit
}

func (b *Branch) swapRefusal(next refusal) (previous refusal) {
	b.mu.Lock()
	defer b.mu.Unlock()
	previous, b.refused = b.refused, next
	return previous
}

// IsRefused reports whether the commit is a head that is not applied because of its signature.
func (b *Branch) IsRefused(commit string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refused.commit == commit
}

// isTrusted reports whether a commit has a trusted signature, or needs none.
func (b *Branch) isTrusted(commit string) bool {
	_, err := VerifySignature(b.cfg.Repository, b.cfg.TrustedKeysFile, commit)
	return err == nil
}

// VerifySignature returns the fingerprint of the key in keysFile that has signed a commit. It returns "" if keysFile is empty, because
// signatures are then not required. An error is a [condition.FailureError], and means that nothing in the commit may be used.
func VerifySignature(repo manifests.Repository, keysFile, commit string) (fingerprint string, err error) {
	if keysFile == "" {
		return "", nil
	}

	short := printable.ShortHash(commit)
	keys, err := signature.ReadKeys(keysFile)
	if err != nil {
		return "", condition.Fail(condition.Of(condition.SignaturesUnchecked, "commit", short, "why", err))
	}
	payload, sig, err := repo.Signature(commit)
	if err != nil {
		return "", condition.Fail(condition.Of(condition.CommitUnreadable, "why", err))
	}

	fingerprint, err = keys.Verify(payload, sig)
	if errors.Is(err, signature.ErrUnsigned) {
		return "", condition.Fail(condition.Of(condition.CommitUnsigned, "commit", short))
	}
	if err != nil {
		return "", condition.Fail(condition.Of(condition.SignatureRefused, "commit", short, "why", err))
	}
	return fingerprint, nil
}
