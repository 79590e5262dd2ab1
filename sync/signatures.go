package sync

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
)

// repositoryAuditKey takes the place of the cluster name in audit records about the whole repository, such as a refused push. It
// cannot collide with a cluster name, which always contains a dot.
const repositoryAuditKey = "repository"

// verifyCommit checks the signatures of a new head, and returns the commit to apply. That is normally the head. If a service that
// has just started finds the head refused, it is the last trusted commit, the newest whose signatures were accepted. It returns
// false if there is nothing to apply.
func (s *controller) verifyCommit(ctx context.Context, head gitrepo.Commit) (gitrepo.Commit, bool) {
	if s.cfg.Signatures == nil {
		return head, true
	}
	before := s.cfg.Signatures.Anchor.Commit
	a, err := s.cfg.Signatures.Admit(head.Hash)
	if err != nil {
		s.cfg.Log.Error("cannot judge the signatures", "commit", head.Hash, "error", err)
		return head, false
	}
	if !a.Verdict.Refused {
		if before != head.Hash {
			head.Previous = before // refused commits in between were never accepted
		}
		if a.InForce && before != head.Hash {
			s.postStatus(ctx, commitstatus.Status{Commit: head.Hash, Context: "quorate/signatures", State: commitstatus.Success, Description: a.Describe(before)})
		}
		return head, true
	}
	s.cfg.Log.Error("the push is not applied", "head", head.Hash, "commit", a.Verdict.Commit, "reason", a.Verdict.Reason.Cause())
	s.postFailure(ctx, head.Hash, "quorate/signatures", commitstatus.Failure, a.Verdict.Reason.Prefix("not applied: "))
	s.auditPush(ctx, head, audit.Refused, a.Verdict.Reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusedHead = head.Hash
	return gitrepo.Commit{Hash: a.Commit}, a.Commit != "" && s.head.Hash == ""
}

// isRefused reports whether the commit is a head that is not applied because of its signatures.
func (s *controller) isRefused(commit string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusedHead == commit
}

// findDroppedHead returns the earlier head that a force push removed from the branch, or "" if there is none. It also checks the
// last trusted commit, because a previous process may have stopped after it fetched the force push but before it reported it.
func (s *controller) findDroppedHead(head gitrepo.Commit) string {
	if head.Rewritten {
		return head.Previous
	}
	if s.cfg.Signatures == nil || s.cfg.Signatures.Anchor.Commit == "" {
		return ""
	}
	last := s.cfg.Signatures.Anchor.Commit
	if isAncestor, err := s.cfg.Signatures.History.IsDescendant(head.Hash, last); err != nil || isAncestor {
		return "" // verifyCommit runs into the same error, and reports it
	}
	return last
}

// reportForcePush reports in the log, a commit status and the audit log that the history of the branch was rewritten.
func (s *controller) reportForcePush(ctx context.Context, head gitrepo.Commit, dropped string) {
	s.cfg.Log.Warn("the branch was rewritten", "was", dropped, "is", head.Hash)
	why := condition.Of(condition.BranchRewritten, "commit", fmt.Sprintf("%.10s", dropped))
	s.postFailure(ctx, head.Hash, "quorate/history", commitstatus.Failure, why)
	s.auditPush(ctx, head, audit.Noticed, why)
}

// auditPush writes an audit record about a push as a whole, rather than about one cluster.
func (s *controller) auditPush(ctx context.Context, head gitrepo.Commit, result audit.Result, why condition.Condition) {
	now := time.Now()
	s.writeAuditLog(context.WithoutCancel(ctx), repositoryAuditKey, func(ctx context.Context) error {
		return s.cfg.Auditor.Record(ctx, audit.Record{
			Cluster: repositoryAuditKey, Commit: head.Hash, Author: head.Author, Trigger: string(schedule.Poll),
			Result: result, Reason: why.Cause(), Code: string(why.Code), Began: now, Ended: now,
		})
	})
}
