package planning

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// newLedger creates the ledger that collects the confirmation requests of one plan. A request stands for a risky action, which a
// user confirms by adding the request's ID to the annotation quorate.dev/confirm.
func newLedger(cluster desired.Cluster, observed actual.State, accepted desired.Settings) *confirm.Ledger {
	record := accepted.Confirmations
	if record.Serial == 0 && HasAppliedTag(observed) {
		record.Serial = -1 // the record was lost; IDs from before the first apply must not become valid again
	}
	ledger := confirm.NewLedger(cluster.Confirmations(), record)

	// A given override comes first, so that the annotation that is printed for any other request keeps it.
	if override := ledger.OverrideRequest(cluster.SpecDigest); slices.Contains(ledger.ConfirmationIDs, override.ID) {
		ledger.Add(override)
	}

	// Only the service knows whether it needs this one. A pull request that adds it must not be told that it matches nothing.
	if rewritten := newRewriteRequest(ledger, accepted, cluster.SpecDigest); rewritten.Confirmed {
		ledger.Add(rewritten)
	}
	return ledger
}

func newRewriteRequest(ledger *confirm.Ledger, accepted desired.Settings, specDigest string) confirm.Request {
	const effect = "delete resources although the branch has lost the commit that was last applied"
	return ledger.Request(confirm.ApplyRewritten, effect, accepted.Service.Commit, specDigest)
}

// ConfirmRewrite is for a branch that has lost the service's last commit. It returns why a destructive plan must wait, or zero.
func (p Planned) ConfirmRewrite() condition.Condition {
	var destroyed []string
	for _, change := range p.Plan.Changes {
		switch {
		case change.Destroys():
			destroyed = append(destroyed, change.Ref.Name)
		case change.RevokesAccess():
			destroyed = append(destroyed, "a role or a binding in Kubernetes")
		}
	}
	if len(destroyed) == 0 {
		return condition.Condition{}
	}

	request := p.Confirmations.Add(newRewriteRequest(p.Confirmations, p.Accepted, p.SpecDigest))
	if request.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.CommitDropped,
		"commit", printable.ShortHash(p.Accepted.Service.Commit),
		"what", printable.JoinFirst(slices.Compact(destroyed), 1, ", "),
		"confirm", request.Value,
	)
}

// MissingConfirmation returns why the whole plan must wait for a user's confirmation, or the zero condition if it need not.
func (p Planned) MissingConfirmation() condition.Condition {
	if why := p.UnconfirmedFirstPlan(); why.IsSet() {
		return why
	}
	return p.UnconfirmedAction()
}

// UnconfirmedFirstPlan returns a condition if a disruptive first plan still needs its confirmation, and otherwise zero.
func (p Planned) UnconfirmedFirstPlan() condition.Condition {
	request, found := p.Confirmations.Find(confirm.FirstPlan)
	if !found || request.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.PlanUnconfirmed,
		"count", printable.Count(len(p.FirstPlan.Disruptive), "disruptive change"),
		"confirm", request.Value,
	)
}

// UnconfirmedAction is like [Planned.MissingConfirmation], but ignores the confirmation that Quorate's first plan for an existing
// cluster needs. It is for a user who approves the plan directly, as in quorate apply.
func (p Planned) UnconfirmedAction() condition.Condition {
	if p.Plan.IsTeardown() {
		return condition.Condition{}
	}
	if why := condition.First(p.Restore.Unconfirmed, p.Restore.Alert, p.stranded); why.IsSet() {
		return why
	}
	if p.Drift != nil {
		return p.Drift.Conflict(p.Cluster.Name)
	}
	return condition.Condition{}
}

// OverrideRequest returns what a user must confirm for the plan to wait for no window, freeze or earlier environment.
func (p Planned) OverrideRequest() confirm.Request {
	return p.Confirmations.OverrideRequest(p.SpecDigest)
}

// maxUnusedLength limits the list of unused IDs to the length of three valid ones. The IDs are user input, and can be of any
// length.
const maxUnusedLength = 100

// UnusedConfirmations returns a condition that lists the IDs in quorate.dev/confirm that match no request, or zero if there are
// none.
func (p Planned) UnusedConfirmations() condition.Condition {
	unused := p.Confirmations.Unused()
	if len(unused) == 0 || !p.Compared {
		return condition.Condition{}
	}

	ids := printable.Shorten(printable.JoinFirst(unused, 3, ", "), maxUnusedLength)
	return condition.Of(condition.ConfirmationUnused, "ids", ids)
}

// offerLeadershipRetries adds a retry request to the ledger for each stuck etcd leadership transfer. Applying the plan retries a
// transfer only if its request is confirmed.
func (d *draft) offerLeadershipRetries() {
	if d.ControlPlane == nil {
		return
	}
	for _, node := range d.ControlPlane.Nodes {
		if request, stuck := input.RetryTransfer(d.Confirmations.Scope, node); stuck {
			d.Confirmations.Add(request)
		}
	}
}

// offerDeadNodeReplacements adds a request to the ledger for each control-plane node that a user can have replaced without quorum.
// It also notes whether one of them is replaced now.
func (d *draft) offerDeadNodeReplacements() {
	in := d.Input(d.manifests)
	in.Health = d.probed

	for _, dead := range rollout.ListDeadNodes(in) {
		if !dead.Proven {
			d.Confirmations.Add(dead.Confirmation)
		}
		if !dead.CheckConfirmed().IsSet() {
			d.replacesDeadNode = true
		}
	}
}

// reviewStoppedWork adds a request to the ledger for an attempt without its record, for each step that has reached a limit,
// and for a scale-down of workers that has halted because their pods may have nowhere to run.
func (d *draft) reviewStoppedWork(ctx context.Context, store records.Store) {
	hasAttempt := slices.ContainsFunc(slices.Collect(maps.Values(d.State.Facts.Marks)), func(marks groupstatus.Marks) bool {
		return marks.RolledFrom.IsSet()
	})
	if d.Plan.Empty() && !hasAttempt {
		return
	}
	stored, _ := store.LoadRollout(ctx, d.Cluster) // applying the plan reports the error

	in := d.Input(d.manifests).WithMode(input.ModePlanOnly)
	for group, status := range stored.Statuses {
		if status.LostAt.IsZero() {
			continue
		}

		retry := d.Confirmations.Add(input.RetryLostAttempt(d.Confirmations.Scope, status))
		if !retry.Confirmed && in.WithMode(input.ModeApply).IsInAttempt(group) {
			d.untagged[group] = status
		}
	}

	for _, stop := range stored.Backstops.ListStops(in) {
		if stop.Retry.ID == "" {
			continue
		}
		if retry := d.Confirmations.Add(stop.Retry); !retry.Confirmed {
			d.Warnings = append(d.Warnings, stop.Reason.Cause())
			d.Blockers = append(slices.Clip(d.Blockers), stop.Reason.Cause())
		}
	}

	scalesDown := slices.ContainsFunc(d.Plan.Changes, func(change diff.Change) bool { return len(change.Surplus()) > 0 })
	request, removalHalted := stored.Removal.ConfirmationRequest(d.Confirmations.Scope)
	if removalHalted && (scalesDown || d.Halted()) {
		d.Confirmations.Add(request)
	}
}
