package sync

import (
	"context"
	"sync"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reporting"
	"github.com/quorate/quorate/sync/state"
)

// The contexts of the commit statuses about the signature of the head, and about a force push.
const (
	signaturesContext = "quorate/signatures"
	historyContext    = "quorate/history"
)

// savedHead is the last head that the service accepted. It outlives a restart.
type savedHead struct {
	Commit string `json:"commit"`
	// IsChecked is set if the service that accepted it checks approvals before it applies a commit. Authorized is how far they reach.
	IsChecked  bool                 `json:"checked,omitempty"`
	Authorized authorization.Record `json:"authorized,omitzero"`
}

// findEarlierRelease returns the commit if a release that applied whatever was merged has accepted it, and otherwise "".
func (h savedHead) findEarlierRelease() string {
	if h.IsChecked {
		return ""
	}
	return h.Commit
}

// A refusal is a head that is not applied because of its signature, and the reported cause.
type refusal struct{ commit, cause string }

// A headGate checks the signature and the history of each new head of the branch.
type headGate struct {
	cfg      controllerConfig
	reporter *reporting.Reporter
	audit    recording.Writer

	mu       sync.Mutex
	lastHead savedHead
	refused  refusal
}

// loadHeadGate reads the last accepted head.
func loadHeadGate(cfg controllerConfig, reporter *reporting.Reporter, writer recording.Writer) *headGate {
	g := &headGate{cfg: cfg, reporter: reporter, audit: writer}
	state.Load(g.cfg.LastHead, &g.lastHead)
	return g
}

// admitHead verifies a new head, and returns it as the commit to move to, or else why it is refused.
func (g *headGate) admitHead(ctx context.Context, head gitrepo.Commit) (next gitrepo.Commit, refused condition.Condition) {
	last := g.lastAccepted()

	// A refused head returns with every poll, because its key may be added. Its force push is reported only the first time.
	if !g.isRefused(head.Hash) {
		g.reportForcePush(ctx, head, last)
	}

	fingerprint, err := g.cfg.Backend.verifyCommit(head.Hash)
	if err != nil {
		why := apply.ReasonOf(err)
		g.refuseHead(ctx, head, why)
		return gitrepo.Commit{}, why
	}

	// There is no fingerprint if signatures are not required.
	if fingerprint != "" {
		g.reporter.PostState(ctx, head.Hash, signaturesContext, commitstatus.Success, "signed with the trusted key "+fingerprint)
	}

	if last != "" && last != head.Hash {
		head.Previous = last // refused commits in between were never accepted
	}
	g.saveHead(head.Hash)
	return head, condition.Condition{}
}

// lastAccepted returns the hash of the last accepted head, or "".
func (g *headGate) lastAccepted() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lastHead.Commit
}

// lastTrusted returns the last accepted head, or zero if there is none or its key is no longer trusted.
func (g *headGate) lastTrusted() gitrepo.Commit {
	last := g.lastAccepted()
	if last == "" {
		return gitrepo.Commit{}
	}
	if _, err := g.cfg.Backend.verifyCommit(last); err != nil {
		return gitrepo.Commit{}
	}
	return gitrepo.Commit{Hash: last}
}

// saveHead records that a head was accepted.
func (g *headGate) saveHead(commit string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused = refusal{}
	g.lastHead.Commit = commit
	g.lastHead.IsChecked = true
	g.save()
}

// saveAuthorized records how far the branch has its approvals.
func (g *headGate) saveAuthorized(record authorization.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastHead.Authorized = record
	g.save()
}

// save writes the document, and logs a failure. The caller must hold g.mu.
func (g *headGate) save() {
	if err := g.cfg.LastHead.SaveBatched(&g.mu, func() any { return g.lastHead }); err != nil {
		g.cfg.Log.Warn("cannot save the last accepted commit", "error", err)
	}
}

// refuseHead reports in the log, a commit status and the audit log why a head is not applied, once for each cause.
func (g *headGate) refuseHead(ctx context.Context, head gitrepo.Commit, why condition.Condition) {
	next := refusal{
		commit: head.Hash,
		cause:  why.Cause(),
	}
	g.mu.Lock()
	isReported := g.refused == next
	g.refused = next
	g.mu.Unlock()
	if isReported {
		return
	}

	g.cfg.Log.Error("the head of the branch is not applied", "head", head.Hash, "reason", why.Cause())
	g.reporter.PostFailure(ctx, head.Hash, signaturesContext, commitstatus.Failure, why.Prefix("not applied: "))
	g.audit.RecordPush(ctx, head, audit.Refused, why)
}

// isRefused reports whether the commit is a head that is not applied because of its signature.
func (g *headGate) isRefused(commit string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refused.commit == commit
}

// findDroppedHead returns the earlier head that a force push removed from the branch, or "" if there is none. It also checks the
// last accepted head, because a previous process may have stopped after it fetched the force push but before it reported it.
func (g *headGate) findDroppedHead(head gitrepo.Commit, last string) string {
	if head.Rewritten {
		return head.Previous
	}
	if last == "" {
		return ""
	}

	containsLast, err := g.cfg.Repository.IsDescendant(head.Hash, last)
	if err != nil {
		return "" // the mirror is damaged, and the next poll recreates it
	}
	if containsLast {
		return ""
	}
	return last
}

// reportForcePush reports in the log, a commit status and the audit log if the history of the branch was rewritten. last is the
// last accepted head.
func (g *headGate) reportForcePush(ctx context.Context, head gitrepo.Commit, last string) {
	dropped := g.findDroppedHead(head, last)
	if dropped == "" {
		return
	}

	g.cfg.Log.Warn("the branch was force-pushed", "was", dropped, "is", head.Hash)
	why := condition.Of(condition.BranchRewritten, "commit", printable.ShortHash(dropped))
	g.reporter.PostFailure(ctx, head.Hash, historyContext, commitstatus.Failure, why)
	g.audit.RecordPush(ctx, head, audit.Noticed, why)
}
