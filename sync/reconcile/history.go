package reconcile

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
)

// A lineage says how the commit of a reconcile relates to the last one of the cluster's service.
type lineage string

const (
	// continued is for a descendant of that commit, or if either is missing.
	continued lineage = "continued"
	// rewritten is for a branch that has lost the commit to a force push, or for another history that an operator has confirmed.
	rewritten lineage = "rewritten"
	// unrelated is for a branch that shares no commit with it.
	unrelated lineage = "unrelated"
)

// findLineage compares the commit of the reconcile with the last one of the service.
func (run reconcileRun) findLineage(ctx context.Context, last desired.Revision) (lineage, error) {
	switch {
	case last.Commit == "" || run.Commit == "" || run.Source.IsInHistory(run.Commit, last.Commit):
		return continued, nil
	case last.Root != "" && run.Source.IsInHistory(run.Commit, last.Root):
		return rewritten, nil
	}

	isConfirmed, err := run.Source.IsConfirmed(ctx, run.Cluster, run.unrelatedID(last))
	if err != nil {
		return unrelated, fmt.Errorf("read whether the new history is confirmed: %w", err)
	}
	if isConfirmed {
		return rewritten, nil
	}
	return unrelated, nil
}

// unrelatedID returns the ID that lets these manifests of another history be applied.
func (run reconcileRun) unrelatedID(last desired.Revision) string {
	const effect = "apply a branch that shares no history with the commit that was last applied"
	return run.Cluster.Confirmations().Request(confirm.ApplyUnapproved, effect, last.Commit, run.Cluster.Digest).ID
}

// checkHistory returns a verdict that blocks every change from an unrelated history, and a destructive plan after a force push, until
// that is confirmed. Otherwise it returns nil.
func (run reconcileRun) checkHistory(planned planning.Planned, branch lineage) *rules.Verdict {
	last := planned.Accepted.Service

	var why condition.Condition
	switch {
	case branch == unrelated && planned.Accepted.Digest != run.Cluster.Digest:
		why = condition.Of(condition.HistoryUnrelated, "commit", printable.ShortHash(last.Commit), "id", run.unrelatedID(last))
	case branch == rewritten && last.Digest != run.Cluster.Digest:
		why = planned.ConfirmRewrite()
	}

	if !why.IsSet() {
		return nil
	}
	return &rules.Verdict{Answer: rules.Refuse, Reason: why}
}

// nextServiceRevision returns the commit that a clone must have for quorate apply, and the branch for a change. A commit that leaves the
// cluster's manifests as they are does not move it, unless a force push has put it in its place. A force push with other manifests
// moves it only once those are applied. Otherwise the next reconcile would no longer ask for its confirmation.
//
// An unrelated history never moves it. Say that a stranger has taken the repository's name, and first pushes a copy of the manifests.
// Their second commit would continue that history.
func (run reconcileRun) nextServiceRevision(last desired.Revision, branch lineage, appliesManifests bool) desired.Revision {
	if isService := run.Source.TracksDrift(); !isService {
		return last
	}

	next := desired.Revision{Commit: run.Commit, Digest: run.head.Digest}
	isSame := last.Digest == next.Digest
	switch {
	case branch == continued && isSame:
		next = last
	case branch == continued:
		next.Root = last.Root
	case branch != rewritten || (!isSame && !appliesManifests):
		return last
	}

	if next.Root == "" && run.Commit != "" {
		next.Root = run.Source.FindRoot(run.Commit)
	}
	return next
}
