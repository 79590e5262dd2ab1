package commits

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
)

// rollUpContext returns the context of the status that summarizes all clusters. Each shard has its own.
func (r *Reporter) rollUpContext() string {
	if r.cfg.Shard == "" {
		return "quorate/apply"
	}
	return "quorate/apply@" + r.cfg.Shard
}

// worseState returns whichever state needs more attention. An empty state counts as a success.
func worseState(a, b commitstatus.State) commitstatus.State {
	order := []commitstatus.State{commitstatus.Success, commitstatus.Pending, commitstatus.Error, commitstatus.Failure}
	return order[max(0, slices.Index(order, a), slices.Index(order, b))]
}

// PostRollUp posts the summary of all clusters on the head, if it has changed. It also ends the pending roll-ups of earlier
// commits.
func (r *Reporter) PostRollUp(ctx context.Context) {
	r.rollUpMu.Lock()
	defer r.rollUpMu.Unlock()

	r.mu.Lock()
	status := commitstatus.Status{Commit: r.head, Context: r.rollUpContext()}
	states := map[string]commitstatus.State{} // by cluster name, or by status context for rules and manifests
	// countedAsCluster has the status contexts of the invalid manifests whose cluster is in states.
	countedAsCluster := map[string]bool{}
	for name, member := range r.members {
		applyState := member.cluster.apply
		if applyState == "" {
			applyState = commitstatus.Pending
			status.First = true // a restart must not replace an earlier result
		}
		states[name] = worseState(applyState, member.cluster.drift)
		countedAsCluster[manifestsContext(member.Unit)] = member.Invalid
	}

	// The report of a removal begins before the head moves. Say a reconcile ends in between: the old head would stay pending for good.
	for name, commit := range r.removing {
		if commit == r.head {
			states[name] = commitstatus.Pending
		}
	}
	r.mu.Unlock()
	if status.Commit == "" {
		return
	}

	for _, posted := range r.cfg.Posted.Statuses(status.Commit) {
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
	if status != r.rollUp {
		r.Post(ctx, status)
		r.rollUp = status
	}
	r.endRollUps(ctx, status.Commit)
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
func (r *Reporter) endRollUps(ctx context.Context, head string) {
	for _, old := range r.cfg.Posted.Pending() {
		if old.Context == r.rollUpContext() && old.Commit != head {
			r.endRollUp(ctx, old.Commit, head)
		}
	}
}

// endRollUp gives the roll-up of an earlier commit the worst state of that commit's clusters, unless one of them is pending.
func (r *Reporter) endRollUp(ctx context.Context, commit, head string) {
	state := commitstatus.Success
	for _, posted := range r.cfg.Posted.Statuses(commit) {
		if !strings.HasPrefix(posted.Context, applyContext("")) {
			continue
		}
		if posted.State == commitstatus.Pending {
			return
		}
		state = worseState(state, posted.State)
	}

	text := fmt.Sprintf("no longer in progress; commit %s has the current state", printable.ShortHash(head))
	r.PostState(ctx, commit, r.rollUpContext(), state, text)
}
