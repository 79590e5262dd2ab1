package sync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/promotion"
)

// clusterStatus decides whether a cluster gets its own statuses on a commit, and what it contributes to the roll-up, the one
// status that summarizes all clusters. It is guarded by clusterSet.mu.
type clusterStatus struct {
	// apply and drift are the latest states, whether or not they were posted; empty if there is none yet. text describes apply.
	apply, drift commitstatus.State
	text         string
	// needsPost is set when a commit affects the cluster or a reconcile does not succeed. A success clears it.
	needsPost bool
	// generation counts the commits that affected the cluster. It distinguishes a result for the latest of them from an older
	// result.
	generation int
	// postedOn is the last commit on which a status of the cluster was posted.
	postedOn string
}

// markAffected sets needsPost for the clusters whose manifests or rules a new head changes. The caller must hold set.mu, and set.head
// must still be the previous head.
func (set *clusterSet) markAffected(changed []string, before, now promotion.Rulebook) {
	for name, managed := range set.clusters {
		switch {
		case set.head.Hash == "": // after a start, every cluster is reconciled
			entry := set.inventory[name]
			managed.status.needsPost = entry.Files != managed.filesHash || entry.InFlight
		case slices.Contains(changed, name):
			managed.status.apply = commitstatus.Pending
			managed.status.drift = ""
			managed.status.needsPost = true
			managed.status.generation++
		case rulesChangedFor(managed.want.File, before, now):
			managed.status.needsPost = true
			managed.status.generation++ // otherwise a running reconcile of the previous commit would clear needsPost
		}
	}
}

// rulesChangedFor reports whether two versions of the rules differ for the manifest at path. A change from or to invalid rules
// affects every manifest, because invalid rules block every cluster.
func rulesChangedFor(path string, before, now promotion.Rulebook) bool {
	if before.Text == now.Text {
		return false
	}
	if len(before.Problems) > 0 || len(now.Problems) > 0 {
		return true
	}
	return !before.Rules.EqualForPath(path, now.Rules, path)
}

// rollUpContext returns the context of the status that summarizes all clusters. Each shard has its own.
func (cr *commitReporter) rollUpContext() string {
	if cr.cfg.Shard == "" {
		return "quorate/apply"
	}
	return "quorate/apply@" + cr.cfg.Shard
}

// worseState returns whichever state needs more attention. An empty state counts as a success.
func worseState(a, b commitstatus.State) commitstatus.State {
	order := []commitstatus.State{commitstatus.Success, commitstatus.Pending, commitstatus.Error, commitstatus.Failure}
	return order[max(0, slices.Index(order, a), slices.Index(order, b))]
}

// updateRollUp posts the summary of all clusters again, but only if a cluster's state has changed. This avoids iterating over all
// clusters after each reconcile.
func (cr *commitReporter) updateRollUp(ctx context.Context) {
	if cr.rollUpStale.Swap(false) {
		cr.postRollUp(ctx)
	}
}

// postRollUp posts the summary of all clusters on the head, if it has changed. It also ends the pending roll-ups of earlier
// commits.
func (cr *commitReporter) postRollUp(ctx context.Context) {
	cr.rollUpMu.Lock()
	defer cr.rollUpMu.Unlock()

	cr.set.mu.Lock()
	status := commitstatus.Status{Commit: cr.set.head.Hash, Context: cr.rollUpContext()}
	states := map[string]commitstatus.State{} // by cluster name, or by status context for rules and manifests
	// countedAsCluster has the status contexts of the invalid manifests whose cluster is in states.
	countedAsCluster := map[string]bool{}
	for name, managed := range cr.set.clusters {
		if errors.Is(managed.skipErr, errManifestGone) {
			continue // the removal has its own status
		}

		applyState := managed.status.apply
		if applyState == "" {
			applyState = commitstatus.Pending
			status.First = true // a restart must not replace an earlier result
		}
		states[name] = worseState(applyState, managed.status.drift)
		countedAsCluster[manifestsContext(managed.unit)] = managed.skipErr != nil
	}
	for name := range cr.removing {
		states[name] = commitstatus.Pending
	}
	cr.set.mu.Unlock()
	if status.Commit == "" {
		return
	}

	for _, posted := range cr.cfg.Statuses(status.Commit) {
		if posted.State == commitstatus.Success || countedAsCluster[posted.Context] {
			continue
		}

		name, isCluster := strings.CutPrefix(posted.Context, applyContext(""))
		switch {
		case isCluster && states[name] == "": // its manifests were removed
			states[name] = posted.State
		case posted.Context == rulesContext || strings.HasPrefix(posted.Context, manifestsPrefix):
			states[posted.Context] = posted.State
		}
	}

	status.State, status.Description = summarizeStates(states)
	if status != cr.rollUp {
		cr.poster.postStatus(ctx, status)
		cr.rollUp = status
	}
	cr.endRollUps(ctx, status.Commit)
}

// maxNamesInRollUp is how many failed, and how many pending, entries the short description of a roll-up names.
const maxNamesInRollUp = 2

// summarizeStates returns the worst of the states, and a description that names the failed and pending entries. Causes and
// remedies are left to the individual statuses.
func summarizeStates(states map[string]commitstatus.State) (commitstatus.State, string) {
	var failed, pending []string
	worst := commitstatus.Success
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if states[name] == commitstatus.Pending {
			pending = append(pending, name)
		} else if states[name] != commitstatus.Success {
			failed = append(failed, name)
		}
		worst = worseState(worst, states[name])
	}

	var parts []string
	if len(failed) > 0 {
		parts = append(parts, "needs attention: "+printable.JoinFirst(failed, maxNamesInRollUp, ", "))
	}
	if len(pending) > 0 {
		parts = append(parts, "not applied yet: "+printable.JoinFirst(pending, maxNamesInRollUp, ", "))
	}
	if n := len(states) - len(failed) - len(pending); n > 0 {
		parts = append(parts, printable.Count(n, "cluster")+" up to date")
	}
	if len(parts) == 0 {
		return worst, "no clusters"
	}
	return worst, strings.Join(parts, "; ")
}

// endRollUps gives the pending roll-up of each earlier commit a final state, once none of that commit's clusters is pending.
func (cr *commitReporter) endRollUps(ctx context.Context, head string) {
	for _, old := range cr.cfg.Pending() {
		if old.Context != cr.rollUpContext() || old.Commit == head {
			continue
		}

		state := commitstatus.Success
		pending := false
		for _, posted := range cr.cfg.Statuses(old.Commit) {
			if strings.HasPrefix(posted.Context, applyContext("")) {
				state = worseState(state, posted.State)
				pending = pending || posted.State == commitstatus.Pending
			}
		}

		if !pending {
			cr.poster.postStatus(ctx, commitstatus.Status{
				Commit:      old.Commit,
				Context:     old.Context,
				State:       state,
				Description: fmt.Sprintf("no longer in progress; commit %s has the current state", shortHash(head)),
			})
		}
	}
}
