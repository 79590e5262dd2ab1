package sync

import (
	"context"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// reportDrift posts the commit status that says whether AWS still matches a cluster's applied manifests. "no drift" is posted
// only once per commit, because repeating it would make the Git notes grow without bound.
func (s *controller) reportDrift(ctx context.Context, m *managedCluster, commit string, want desired.Cluster, r reconcile.Result) {
	if why := r.Planned.KopsDrift; why.Code != "" && r.Err == nil {
		m.noDriftCommit = ""
		s.recordDrift(m, want.Name, commit, commitstatus.Failure)
		s.postStatus(ctx, commitstatus.Status{Commit: commit, Context: reconcile.DriftContext(want.Name), State: commitstatus.Failure, Description: commitstatus.Describe(why)})
		return
	}
	report := r.Planned.Drift
	if r.Err != nil || report == nil || r.Planned.Plan.IsTeardown() {
		return
	}
	isApplied := report.PreviouslyApplied || r.Status.Applied
	if !isApplied && r.Planned.ReportedDrift().Code == "" {
		return
	}
	state, text := report.Status(want.Name)
	if !s.recordDrift(m, want.Name, commit, state) {
		return
	}
	switch {
	case state != commitstatus.Success:
		m.noDriftCommit = ""
	case m.noDriftCommit == commit:
		return
	default:
		m.noDriftCommit = commit
	}
	s.postStatus(ctx, commitstatus.Status{Commit: commit, Context: reconcile.DriftContext(want.Name), State: state, Description: text})
}

// recordDrift saves a cluster's drift state for the commit status that summarizes all clusters, and reports whether the drift
// status should be posted on the commit.
func (s *controller) recordDrift(m *managedCluster, name, commit string, state commitstatus.State) bool {
	s.mu.Lock()
	noteworthy := worseState(m.status.drift, state) != commitstatus.Success
	if m.status.drift != state {
		s.rollUpStale.Store(true)
	}
	m.status.drift = state
	s.mu.Unlock()
	return s.shouldPostStatus(m, name, commit, noteworthy)
}
