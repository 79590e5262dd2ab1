package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// clusterStatus decides whether a cluster gets statuses of its own on a commit, and what it adds to the roll-up. The
// controller's lock guards it.
type clusterStatus struct {
	// apply and drift are the last states, posted or not; empty if there is none yet. text goes with apply.
	apply, drift commitstatus.State
	text         string
	// due says that a commit touched the cluster or that something went wrong, and that no success has been posted since.
	due bool
	// touches counts the commits that touched the cluster. It tells the result of an earlier one from that of the last.
	touches int
	// postedOn is the last commit that got a status of the cluster.
	postedOn string
}

// markTouched makes the statuses of the clusters due that a new head changes, or whose rules it changes. It needs the lock, and the
// previous head in s.head.
func (s *controller) markTouched(changed []string, before, now promotion.Rulebook) {
	for name, m := range s.clusters {
		switch entry := s.inventory[name]; {
		case s.head.Hash == "": // after a start, every cluster is reconciled
			m.status.due = entry.Files != m.files || entry.InFlight
		case slices.Contains(changed, name):
			m.status.apply = commitstatus.Pending
			m.status.drift = ""
			m.status.due = true
			m.status.touches++
		case before.Text != now.Text && (len(before.Problems)+len(now.Problems) > 0 || !before.Rules.Alike(m.want.File, now.Rules, m.want.File)):
			// Invalid rules block every cluster.
			m.status.due = true
			m.status.touches++ // or a reconcile of the previous commit would clear due when it ends
		}
	}
}

// claimStatus reports whether a cluster's status is posted on a commit: if it is due or noteworthy, or if the commit has one
// already, which must be kept up to date.
func (s *controller) claimStatus(m *member, name, commit string, noteworthy bool) bool {
	s.mu.Lock()
	post := noteworthy || m.status.due || m.status.postedOn == commit
	s.mu.Unlock()
	if !post && !slices.ContainsFunc(s.cfg.Statuses(commit), func(posted commitstatus.Status) bool {
		return posted.Context == applyContext(name) || posted.Context == reconcile.DriftContext(name)
	}) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m.status.postedOn = commit
	return true
}

// reportApply posts the result of a reconcile, unless the commit did not touch the cluster and nothing about it has changed.
func (s *controller) reportApply(ctx context.Context, m *member, t task, paused bool, state commitstatus.State, prefix, text string) {
	if s.claimApplyStatus(m, t, paused, state, text) {
		s.postApplyStatus(ctx, t.commit, t.cluster.Name, state, prefix+text)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.status.apply != state || m.status.touches != t.touches {
		s.rollUpStale.Store(true)
	}
	if m.status.touches == t.touches {
		m.status.apply = state
		m.status.text = text
		m.status.due = state != commitstatus.Success
	}
}

// claimApplyStatus is [controller.claimStatus] for the result of a reconcile.
func (s *controller) claimApplyStatus(m *member, t task, paused bool, state commitstatus.State, text string) bool {
	s.mu.Lock()
	changed := m.status.text != "" && m.status.text != text
	s.mu.Unlock()
	return s.claimStatus(m, t.cluster.Name, t.commit, state != commitstatus.Success || changed || paused)
}

// rollUpContext is the context of the status for all clusters. Each repository and pinned ref of a service has its own, because
// they can be at the same commit.
func (s *controller) rollUpContext() string {
	if s.cfg.Title == "" {
		return "quorate/apply"
	}
	return "quorate/apply@" + statusContext(strings.TrimSpace(s.cfg.Title))
}

// worseState is the state that needs more attention.
func worseState(a, b commitstatus.State) commitstatus.State {
	order := []commitstatus.State{commitstatus.Success, commitstatus.Pending, commitstatus.Error, commitstatus.Failure}
	return order[max(0, slices.Index(order, a), slices.Index(order, b))]
}

// updateRollUp is [controller.postRollUp] after a reconcile. It reads the other clusters only if a state has changed.
func (s *controller) updateRollUp(ctx context.Context) {
	if s.rollUpStale.Swap(false) {
		s.postRollUp(ctx)
	}
}

// postRollUp posts the state of all clusters on the head, and ends the roll-ups of earlier commits.
func (s *controller) postRollUp(ctx context.Context) {
	s.rollUpMu.Lock()
	defer s.rollUpMu.Unlock()
	s.mu.Lock()
	status := commitstatus.Status{Commit: s.head.Hash, Context: s.rollUpContext()}
	states := map[string]commitstatus.State{}
	invalid := map[string]bool{}
	for name, m := range s.clusters {
		if errors.Is(m.skip, errManifestGone) {
			continue // the removal has its own status
		}
		states[name] = worseState(cmp.Or(m.status.apply, commitstatus.Pending), m.status.drift)
		invalid[manifestsContext(m.unit)] = m.skip != nil   // then the cluster stands for its manifests
		status.First = status.First || m.status.apply == "" // a restart must not take back a result
	}
	for name := range s.removing {
		states[name] = commitstatus.Pending
	}
	s.mu.Unlock()
	if status.Commit == "" {
		return
	}
	for _, posted := range s.cfg.Statuses(status.Commit) {
		name, isCluster := strings.CutPrefix(posted.Context, applyContext(""))
		switch {
		case posted.State == commitstatus.Success, invalid[posted.Context]:
		case isCluster && states[name] == "" && (s.cfg.Own == nil || s.cfg.Own(name)): // its manifests were removed
			states[name] = posted.State
		case posted.Context == rulesContext || strings.HasPrefix(posted.Context, manifestsPrefix):
			states[posted.Context] = posted.State
		}
	}
	if status.State, status.Description = summarizeStates(states); status != s.rollUp {
		s.postStatus(ctx, status)
		s.rollUp = status
	}
	s.endRollUps(ctx, status.Commit)
}

// summarizeStates is the roll-up of states by name. It only points to the other statuses, which have the causes and remedies.
func summarizeStates(states map[string]commitstatus.State) (commitstatus.State, string) {
	var failed, pending, parts []string
	worst := commitstatus.Success
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if states[name] == commitstatus.Pending {
			pending = append(pending, name)
		} else if states[name] != commitstatus.Success {
			failed = append(failed, name)
		}
		worst = worseState(worst, states[name])
	}
	if len(failed) > 0 {
		parts = append(parts, "needs attention: "+printable.Some(failed, 2, ", "))
	}
	if len(pending) > 0 {
		parts = append(parts, "not applied yet: "+printable.Some(pending, 2, ", "))
	}
	if n := len(states) - len(failed) - len(pending); n > 0 {
		parts = append(parts, printable.Count(n, "cluster")+" up to date")
	}
	return worst, cmp.Or(strings.Join(parts, "; "), "no clusters")
}

// endRollUps ends the roll-up of each earlier commit once none of its clusters is pending.
func (s *controller) endRollUps(ctx context.Context, head string) {
	for _, old := range s.cfg.Pending() {
		if old.Context != s.rollUpContext() || old.Commit == head {
			continue
		}
		state := commitstatus.Success
		pending := false
		for _, posted := range s.cfg.Statuses(old.Commit) {
			if strings.HasPrefix(posted.Context, applyContext("")) {
				state = worseState(state, posted.State)
				pending = pending || posted.State == commitstatus.Pending
			}
		}
		if !pending {
			s.postStatus(ctx, commitstatus.Status{Commit: old.Commit, Context: old.Context, State: state, Description: fmt.Sprintf("no longer in progress; commit %.10s has the current state", head)})
		}
	}
}
