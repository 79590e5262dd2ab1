package sync

import (
	"context"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// calmPause is how often it is said that there is no drift: hosts take 1000 statuses of one context for one
// commit (https://docs.github.com/en/rest/commits/statuses), which at this pace last 250 days.
const calmPause = 6 * time.Hour

// reportDrift posts how the cluster fares since its commit was applied. While that is on its way there is no
// such thing, and nothing is said.
func (s *controller) reportDrift(ctx context.Context, m *member, commit string, want desired.Cluster, r reconcile.Result) {
	if why := r.Planned.KopsDrift; why.Code != "" && r.Err == nil {
		m.noDriftCommit = ""
		s.recordDrift(m, want.Name, commit, commitstatus.Failure)
		s.postStatus(ctx, commitstatus.Status{Commit: commit, Context: reconcile.DriftContext(want.Name), State: commitstatus.Failure, Description: commitstatus.Describe(why)})
		return
	}
	report := r.Planned.Drift
	if r.Err != nil || report == nil || r.Planned.Plan.EndsCluster() || !report.Known && !r.Converged() {
		return
	}
	now := time.Now()
	state, text := report.Status(want.Name, now)
	if !s.recordDrift(m, want.Name, commit, state) {
		return
	}
	if calm := state == commitstatus.Success; calm && m.noDriftCommit == commit && now.Sub(m.noDriftAt) < calmPause {
		return
	} else if m.noDriftCommit, m.noDriftAt = "", now; calm {
		m.noDriftCommit = commit
	}
	s.postStatus(ctx, commitstatus.Status{Commit: commit, Context: reconcile.DriftContext(want.Name), State: state, Description: text})
}

// recordDrift saves the state for the roll-up, and reports whether it is posted on the commit.
func (s *controller) recordDrift(m *member, name, commit string, state commitstatus.State) bool {
	s.mu.Lock()
	noteworthy := worseState(m.status.drift, state) != commitstatus.Success
	m.status.drift = state
	s.mu.Unlock()
	return s.claimStatus(m, name, commit, noteworthy)
}
