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
	"github.com/quorate/quorate/sync/reconcile"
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

// shouldPostStatus reports whether a cluster gets its own status on a commit, and remembers the commit if so. It does if
// needsPost is set, or if the commit already has a status of the cluster, which must be kept up to date.
func (cr *commitReporter) shouldPostStatus(managed *managedCluster, name, commit string) bool {
	cr.set.mu.Lock()
	isDue := managed.status.needsPost || managed.status.postedOn == commit
	cr.set.mu.Unlock()

	isOfCluster := func(posted commitstatus.Status) bool {
		return posted.Context == applyContext(name) || posted.Context == reconcile.DriftContext(name)
	}
	if !isDue && !slices.ContainsFunc(cr.cfg.Statuses(commit), isOfCluster) {
		return false
	}

	cr.markPosted(managed, commit)
	return true
}

// markPosted remembers that a commit has a status of the cluster.
func (cr *commitReporter) markPosted(managed *managedCluster, commit string) {
	cr.set.mu.Lock()
	defer cr.set.mu.Unlock()
	managed.status.postedOn = commit
}

// reportApply posts the status that says whether a commit was applied to a cluster, and saves its state for the roll-up. Nothing
// is posted if the commit did not affect the cluster and its status is unchanged.
func (cr *commitReporter) reportApply(ctx context.Context, managed *managedCluster, t task, reported applyStatus) {
	if cr.shouldPostApplyStatus(managed, t, reported) {
		cr.poster.postApplyStatus(ctx, t.commit, t.cluster.Name, reported)
	}

	cr.set.mu.Lock()
	defer cr.set.mu.Unlock()

	// A commit that arrived during the reconcile keeps the cluster pending.
	isCurrent := managed.status.generation == t.generation
	if !isCurrent || managed.status.apply != reported.state {
		cr.rollUpStale.Store(true)
	}
	if isCurrent {
		managed.status.apply = reported.state
		managed.status.text = reported.text
		managed.status.needsPost = reported.state != commitstatus.Success
	}
}

// shouldPostApplyStatus reports whether the result of a reconcile gets a commit status. It does if it is not a success, its text
// has changed or the cluster is paused, and also if the commit affects the cluster or already has a status of it.
func (cr *commitReporter) shouldPostApplyStatus(managed *managedCluster, t task, reported applyStatus) bool {
	cr.set.mu.Lock()
	textChanged := managed.status.text != "" && managed.status.text != reported.text
	cr.set.mu.Unlock()

	if reported.state != commitstatus.Success || textChanged || reported.paused {
		cr.markPosted(managed, t.commit)
		return true
	}
	return cr.shouldPostStatus(managed, t.cluster.Name, t.commit)
}

// rollUpContext returns the context of the status that summarizes all clusters. Each shard has its own.
func (cr *commitReporter) rollUpContext() string {
	if cr.cfg.Shard == "" {
		return "quorate/apply"
	}
	return "quorate/apply@" + cr.cfg.Shard
}

// worseState returns whichever state needs more attention.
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
	states := map[string]commitstatus.State{}
	invalid := map[string]bool{}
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
		invalid[manifestsContext(managed.unit)] = managed.skipErr != nil // the cluster is counted instead of its manifests
	}
	for name := range cr.removing {
		states[name] = commitstatus.Pending
	}
	cr.set.mu.Unlock()
	if status.Commit == "" {
		return
	}

	for _, posted := range cr.cfg.Statuses(status.Commit) {
		if posted.State == commitstatus.Success || invalid[posted.Context] {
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
		parts = append(parts, "needs attention: "+printable.JoinFirst(failed, 2, ", "))
	}
	if len(pending) > 0 {
		parts = append(parts, "not applied yet: "+printable.JoinFirst(pending, 2, ", "))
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
