package planning

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// Urgency says how a merge stands to the edits that wait before it.
type Urgency struct {
	// Own is the override of this merge alone. It is zero if the merge has no edit that can wait, or the cluster's record is not known.
	Own confirm.Request
	// IsReleased is set if the merge adds an override that takes some edits ahead. Waiting has the commits that go on waiting then.
	IsReleased bool
	Waiting    []string
	// Obstacle is why that override, or Own, is not enough.
	Obstacle edits.Obstacle

	// Unapplied are the edits that the cluster has yet to apply after the merge. KeepsRollout is set if a change in progress need not wait
	// with them.
	Unapplied    rules.Edits
	KeepsRollout bool
}

// proposedCommit stands for the merge in the history. No message names it.
const proposedCommit = "proposed"

// planAfterMerge plans what would be applied right after a merge: the edits that its override releases, or else all of the result.
func (p Planner) planAfterMerge(ctx context.Context, merge Merge) (*draft, Urgency, error) {
	var urgency Urgency
	if !merge.Admitted.IsKnown() || merge.Base == nil || merge.IsRepair {
		whole, err := p.draftPlan(ctx, merge.Result, merge.planOptions())
		return whole, urgency, err
	}

	// The service may be a commit behind the branch. The edits before this merge are then known, and their commits are not.
	history := merge.History
	last := len(history.Commits) - 1
	if last < 0 || history.Commits[last].Cluster.Digest != merge.Base.Digest {
		history = edits.History{Base: *merge.Base}
	} else {
		history.Commits = slices.Clone(history.Commits)
		history.Commits[last].JoinsNext = false
	}
	history.Commits = append(history.Commits, edits.Commit{Hash: proposedCommit, Cluster: merge.Result})

	queue := edits.NewQueue(merge.Admitted, merge.Result, history)
	parts := queue.Admit()
	urgency.Unapplied = rules.EditsOf(merge.Admitted.ListUnapplied(merge.Result))
	urgency.KeepsRollout = slices.ContainsFunc(parts, func(part edits.Part) bool { return part.Kind == edits.Admitted })
	if offers := queue.ListOffers(); len(offers) > 0 && offers[0].Commit == proposedCommit {
		urgency.Own, urgency.Obstacle = offers[0].Request, offers[0].Obstacle
	}
	if obstacle := queue.FindObstacle(); obstacle.ID != "" {
		urgency.Obstacle = obstacle
	}

	// With an override of its own, the reviewers approve what is really applied: the admitted manifests with the released edits.
	added := lists.Subtract(merge.Result.Policy.Confirm, merge.Base.Policy.Confirm)
	isAdded := func(id string) bool { return slices.Contains(added, id) }
	if len(parts) > 0 && slices.ContainsFunc(parts[0].IDs, isAdded) && !slices.Contains(parts[0].Waiting, proposedCommit) {
		part := parts[0]
		alone, err := p.draftPlan(ctx, part.Cluster, merge.planOptions())
		if err != nil {
			return alone, urgency, err
		}

		before, err := p.draftPlan(ctx, part.Before, merge.planOptions())
		if err != nil {
			return alone, urgency, err
		}

		why := alone.limitToRelease(before.Planned, part, merge.Admitted)
		if why == "" {
			alone.MarkOverridesInUse(part.IDs...)
			urgency.IsReleased, urgency.Waiting = true, part.Waiting
			return alone, urgency, nil
		}
		urgency.Obstacle = edits.Obstacle{ID: part.IDs[0], Why: why, Others: part.Waiting}
	}

	urgency.Obstacle.Others = lists.Subtract(urgency.Obstacle.Others, []string{proposedCommit})
	whole, err := p.draftPlan(ctx, merge.Result, merge.planOptions())
	whole.MarkOverridesInUse(urgency.Obstacle.ID, urgency.Own.ID)
	return whole, urgency, err
}

// limitToRelease limits the plan of a released part as a reconcile would. It returns why that cannot be applied, or "".
func (d *draft) limitToRelease(before Planned, part edits.Part, admitted edits.Record) (why string) {
	if forbidden := d.Plan.Forbidden(); len(forbidden) > 0 {
		return forbidden[0].Reason.Cause()
	}

	override, err := d.BeginOverride(before, part, admitted.Override)
	if err != nil {
		return err.Error()
	}
	limited, err := d.LimitTo(override, part.HasEarlier || len(admitted.Ahead) > 0)
	if err != nil {
		return err.Error()
	}

	d.Planned = limited
	return ""
}

// MarkOverridesInUse keeps the plan from saying that some IDs in the annotation match nothing. Only the commits tell what they match.
func (p Planned) MarkOverridesInUse(ids ...string) {
	for _, id := range ids {
		if p.Confirmations != nil && slices.Contains(p.Confirmations.ConfirmationIDs, id) {
			p.Confirmations.Add(confirm.Request{Action: confirm.OverrideRules, ID: id, Effect: edits.OverrideEffect, Confirmed: true})
		}
	}
}
