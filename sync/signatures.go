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

// repositoryTrail is the chain of what was refused for the whole repository: no name of a cluster,
// which has a dot.
const repositoryTrail = "repository"

// verifyCommit is the commit to be applied: the head, or what was applied last if a service that has just
// started finds the head refused. It is false if there is nothing to be done.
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
			head.Previous = before // what was refused in between never counted
		}
		if a.InForce && before != head.Hash {
			s.postStatus(ctx, commitstatus.Status{Commit: head.Hash, Context: "quorate/signatures", State: commitstatus.Success, Description: a.Praise(before)})
		}
		return head, true
	}
	s.cfg.Log.Error("the push is not applied", "head", head.Hash, "commit", a.Verdict.Commit, "reason", a.Verdict.Reason.Cause())
	s.postFailure(ctx, head.Hash, "quorate/signatures", commitstatus.Failure, a.Verdict.Reason.Prefix("not applied: "))
	s.note(ctx, head, audit.Refused, a.Verdict.Reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused = head.Hash
	return gitrepo.Commit{Hash: a.Commit}, a.Commit != "" && s.head.Hash == ""
}

// isRefused reports whether the commit is a head that is not applied because of its signatures.
func (s *controller) isRefused(commit string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused == commit
}

// rewrittenHead is the commit that the branch no longer contains; empty if there is none. What was applied last is
// compared too, for the process may have ended between the fetch and the telling.
func (s *controller) rewrittenHead(head gitrepo.Commit) string {
	if head.Rewritten {
		return head.Previous
	}
	if s.cfg.Signatures == nil || s.cfg.Signatures.Anchor.Commit == "" {
		return ""
	}
	last := s.cfg.Signatures.Anchor.Commit
	if holds, err := s.cfg.Signatures.Histories.Holds(head.Hash, last); err != nil || holds {
		return "" // the check of the head meets the same error, and reports it
	}
	return last
}

// reportForcePush says, and puts on record, that history was rewritten.
func (s *controller) reportForcePush(ctx context.Context, head gitrepo.Commit, was string) {
	s.cfg.Log.Warn("the branch was rewritten", "was", was, "is", head.Hash)
	why := condition.Of(condition.BranchRewritten, "commit", fmt.Sprintf("%.10s", was))
	s.postFailure(ctx, head.Hash, "quorate/history", commitstatus.Failure, why)
	s.note(ctx, head, audit.Noticed, why)
}

// note puts on record what became of a push, whatever clusters it is about.
func (s *controller) note(ctx context.Context, head gitrepo.Commit, result audit.Result, why condition.Condition) {
	now := time.Now()
	s.writeAuditLog(context.WithoutCancel(ctx), repositoryTrail, func(ctx context.Context) error {
		return s.cfg.Auditor.Record(ctx, audit.Record{
			Cluster: repositoryTrail, Commit: head.Hash, Author: head.Author, Trigger: string(schedule.Poll),
			Result: result, Reason: why.Cause(), Code: string(why.Code), Began: now, Ended: now,
		})
	})
}
