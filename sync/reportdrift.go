package sync

import (
	"context"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// reportDrift posts the commit status that says whether AWS still matches a cluster's applied manifests. "no drift" is posted
// only once per commit, because repeating it would make the Git notes grow without bound.
func (cr *commitReporter) reportDrift(
	ctx context.Context, managed *managedCluster, commit string, want desired.Cluster, result reconcile.Result,
) {
	if why := result.Planned.KopsDrift; why.IsSet() && result.Err == nil {
		managed.noDriftCommit = ""
		cr.recordDrift(managed, want.Name, commit, commitstatus.Failure) // a failure is always posted
		cr.poster.postStatus(ctx, commitstatus.Status{
			Commit:      commit,
			Context:     reconcile.DriftContext(want.Name),
			State:       commitstatus.Failure,
			Description: commitstatus.Describe(why),
		})
		return
	}

	report := result.Planned.Drift
	if result.Err != nil {
		return
	}
	if report == nil || result.Planned.Plan.IsTeardown() {
		return
	}
	isApplied := report.PreviouslyApplied || result.Status.Applied
	if !isApplied && !result.Planned.ReportedDrift().IsSet() {
		return
	}

	state, text := report.Status(want.Name)
	if shouldPost := cr.recordDrift(managed, want.Name, commit, state); !shouldPost {
		return
	}
	switch {
	case state != commitstatus.Success:
		managed.noDriftCommit = ""
	case managed.noDriftCommit == commit:
		return
	default:
		managed.noDriftCommit = commit
	}

	cr.poster.postStatus(ctx, commitstatus.Status{
		Commit:      commit,
		Context:     reconcile.DriftContext(want.Name),
		State:       state,
		Description: text,
	})
}

// recordDrift saves a cluster's drift state for the commit status that summarizes all clusters, and reports whether the drift
// status should be posted on the commit.
func (cr *commitReporter) recordDrift(managed *managedCluster, name, commit string, state commitstatus.State) bool {
	cr.set.mu.Lock()
	previous := managed.status.drift
	if state != previous {
		cr.rollUpStale.Store(true)
	}
	managed.status.drift = state
	cr.set.mu.Unlock()

	// Drift is posted on any commit, and so is its end.
	if worseState(previous, state) != commitstatus.Success {
		cr.markPosted(managed, commit)
		return true
	}
	return cr.shouldPostStatus(managed, name, commit)
}
