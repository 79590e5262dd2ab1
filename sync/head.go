package sync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
)

// repositoryName takes the place of the cluster name in audit records and notifications about the whole repository. It
// cannot collide with a cluster name, which always contains a dot.
const repositoryName = "repository"

// signaturesContext is the context of the commit status about the signature of the head.
const signaturesContext = "quorate/signatures"

// verifyCommit returns the fingerprint of the trusted key that signed a commit, or "" if signatures are not required. An error
// is a [condition.FailureError], and means that nothing in the commit may be used.
func (r *repository) verifyCommit(commit string) (fingerprint string, err error) {
	if r.TrustedKeysFile == "" {
		return "", nil
	}
	short := fmt.Sprintf("%.10s", commit)
	keys, err := signature.ReadKeys(r.TrustedKeysFile)
	if err != nil {
		return "", condition.Fail(condition.Of(condition.SignaturesUnchecked, "commit", short, "why", err))
	}
	payload, sig, err := r.git.Signature(commit)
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

// isTrusted reports whether a commit has a trusted signature, or needs none.
func (r *repository) isTrusted(commit string) bool {
	_, err := r.verifyCommit(commit)
	return err == nil
}

// savedHead is the last head that the service accepted. It outlives a restart.
type savedHead struct {
	Commit string `json:"commit"`
}

// A refusal is a head that is not applied because of its signature, and the reported cause.
type refusal struct{ commit, cause string }

// admitHead verifies a head that differs from the controller's, and returns the commit to move to. That is normally the head. If
// the head is refused, it also returns why. The commit is then the last accepted head for a service that has just started, and
// otherwise zero.
func (s *controller) admitHead(ctx context.Context, head gitrepo.Commit) (gitrepo.Commit, condition.Condition) {
	s.mu.Lock()
	last := s.lastHead.Commit
	hasHead := s.head.Hash != ""
	s.mu.Unlock()
	if !s.isRefused(head.Hash) { // a refused head is verified at every poll, because its key may be added
		s.reportForcePush(ctx, head, last)
	}
	fingerprint, err := s.cfg.Verify(head.Hash)
	if err != nil {
		why := apply.ReasonOf(err)
		s.refuseHead(ctx, head, why)
		if hasHead || last == "" {
			return gitrepo.Commit{}, why
		}
		if _, err := s.cfg.Verify(last); err != nil { // the keys may have changed since
			return gitrepo.Commit{}, why
		}
		return gitrepo.Commit{Hash: last}, why
	}
	if fingerprint != "" {
		s.postStatus(ctx, commitstatus.Status{
			Commit:      head.Hash,
			Context:     signaturesContext,
			State:       commitstatus.Success,
			Description: "signed with the trusted key " + fingerprint,
		})
	}
	if last != "" && last != head.Hash {
		head.Previous = last // refused commits in between were never accepted
	}
	s.saveHead(head.Hash)
	return head, condition.Condition{}
}

// saveHead records that a head was accepted.
func (s *controller) saveHead(commit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused = refusal{}
	s.lastHead.Commit = commit
	if err := s.cfg.LastHead.SaveBatched(&s.mu, func() any { return s.lastHead }); err != nil {
		s.cfg.Log.Warn("cannot save the last accepted commit", "error", err)
	}
}

// refuseHead reports in the log, a commit status and the audit log why a head is not applied, once for each cause.
func (s *controller) refuseHead(ctx context.Context, head gitrepo.Commit, why condition.Condition) {
	next := refusal{
		commit: head.Hash,
		cause:  why.Cause(),
	}
	s.mu.Lock()
	isReported := s.refused == next
	s.refused = next
	s.mu.Unlock()
	if isReported {
		return
	}
	s.cfg.Log.Error("the push is not applied", "head", head.Hash, "reason", why.Cause())
	s.postFailure(ctx, head.Hash, signaturesContext, commitstatus.Failure, why.Prefix("not applied: "))
	s.auditPush(ctx, head, audit.Refused, why)
}

// isRefused reports whether the commit is a head that is not applied because of its signature.
func (s *controller) isRefused(commit string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused.commit == commit
}

// findDroppedHead returns the earlier head that a force push removed from the branch, or "" if there is none. It also checks the
// last accepted head, because a previous process may have stopped after it fetched the force push but before it reported it.
func (s *controller) findDroppedHead(head gitrepo.Commit, last string) string {
	if head.Rewritten {
		return head.Previous
	}
	if last == "" {
		return ""
	}
	if isAncestor, err := s.cfg.Repository.IsDescendant(head.Hash, last); err != nil || isAncestor {
		return "" // an error means a damaged mirror, which the next poll recreates
	}
	return last
}

// reportForcePush reports in the log, a commit status and the audit log if the history of the branch was rewritten. last is the
// last accepted head.
func (s *controller) reportForcePush(ctx context.Context, head gitrepo.Commit, last string) {
	dropped := s.findDroppedHead(head, last)
	if dropped == "" {
		return
	}
	s.cfg.Log.Warn("the branch was rewritten", "was", dropped, "is", head.Hash)
	why := condition.Of(condition.BranchRewritten, "commit", fmt.Sprintf("%.10s", dropped))
	s.postFailure(ctx, head.Hash, "quorate/history", commitstatus.Failure, why)
	s.auditPush(ctx, head, audit.Noticed, why)
}

// auditPush writes an audit record about a push as a whole, rather than about one cluster.
func (s *controller) auditPush(ctx context.Context, head gitrepo.Commit, result audit.Result, why condition.Condition) {
	now := time.Now()
	s.writeAuditLog(context.WithoutCancel(ctx), repositoryName, func(ctx context.Context) error {
		return s.cfg.Auditor.Record(ctx, audit.Record{
			Cluster: repositoryName, Commit: head.Hash, Author: head.Author, Trigger: string(schedule.Poll),
			Result: result, Reason: why.Cause(), Code: string(why.Code), Began: now, Ended: now,
		})
	})
}
