package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/topology"
)

// newLedger creates the ledger that collects the confirmation requests of one plan. A request stands for a risky action, which a
// user confirms by adding the request's ID to the annotation quorate.dev/confirm.
func newLedger(c desired.Cluster, state actual.State, accepted desired.Settings) *confirm.Ledger {
	record := accepted.Confirmations
	if record.Serial == 0 && hasAppliedTag(state) {
		record.Serial = -1 // the record was lost; IDs from before the first apply must not become valid again
	}
	ledger := confirm.NewLedger(c.Confirmations(), record)

	// A given override comes first, so that the annotation that is printed for any other request keeps it.
	if override := ledger.OverrideRequest(c.SpecDigest); slices.Contains(ledger.ConfirmationIDs, override.ID) {
		ledger.Add(override)
	}
	return ledger
}

// Confirmations returns the plan's confirmation requests, both confirmed and unconfirmed.
func (p Planned) Confirmations() []confirm.Request { return p.confirmations.Requests() }

// AwaitsConfirmation returns why the whole plan must wait for a user's confirmation, or the zero condition if it need not.
func (p Planned) AwaitsConfirmation() condition.Condition {
	if why := p.unconfirmedFirstPlan(); why.IsSet() {
		return why
	}
	return p.UnconfirmedAction()
}

// UnconfirmedAction is like [Planned.AwaitsConfirmation], but ignores the confirmation that Quorate's first plan for an existing
// cluster needs. It is for a user who approves the plan directly, as in quorate apply.
func (p Planned) UnconfirmedAction() condition.Condition {
	switch {
	case p.Plan.IsTeardown():
		return condition.Condition{}
	case p.restore.unconfirmed.IsSet():
		return p.restore.unconfirmed
	case p.restore.alert.IsSet():
		return p.restore.alert
	case p.stranded.IsSet():
		return p.stranded
	case p.Drift != nil:
		return p.Drift.Conflict(p.Cluster.Name)
	}
	return condition.Condition{}
}

// requireConfirmation returns a decision that blocks the plan if a confirmation is missing, and otherwise nil.
func requireConfirmation(source Source, p Planned) *promotion.Decision {
	if why := p.unconfirmedFirstPlan(); why.IsSet() && !source.ConfirmsPlans() {
		return &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: why}}
	}
	if why := p.UnconfirmedAction(); why.IsSet() {
		return &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Refuse, Reason: why}}
	}
	return nil
}

// unusedConfirmations returns a condition that lists the IDs in quorate.dev/confirm that match no request, or zero if there are
// none.
func (p Planned) unusedConfirmations() condition.Condition {
	unused := p.confirmations.Unused()
	if len(unused) == 0 || !p.compared {
		return condition.Condition{}
	}
	return condition.Of(condition.ConfirmationUnused, "ids", printable.Shorten(printable.JoinFirst(unused, 3, ", "), maxUnusedLength))
}

// maxUnusedLength limits the list of unused IDs to the length of three valid ones. The IDs are user input, and can be of any
// length.
const maxUnusedLength = 100

// reviewHalts finds the rollouts that halted after a health failure and may now resume, because the manifests fix them or a retry
// is confirmed. It adds a retry request to the ledger for each halt without a fix.
func (p *draft) reviewHalts() {
	p.endedHalts = map[topology.Ref]topology.Mark{}
	for _, group := range slices.SortedFunc(maps.Keys(p.State.Facts.Marks), topology.CompareRefs) {
		halt := topology.ParseMarks(p.State.Facts.Marks[group]).Halt
		if !halt.IsSet() || !p.compared {
			continue
		}
		if rollout.HasFix(p.Cluster.Topology, p.State.Facts, group, halt) ||
			p.confirmations.Add(input.RetryHalt(p.confirmations.Scope, group, halt)).Confirmed {
			p.endedHalts[group] = halt
		}
	}
}

// Halted reports whether a rollout has halted, and neither the manifests nor a confirmation resume it.
func (p Planned) Halted() bool {
	for group, tags := range p.State.Facts.Marks {
		if topology.ParseMarks(tags).Halt.IsSet() && !p.endedHalts[group].IsSet() {
			return true
		}
	}
	return false
}

// listLeadershipRetries adds a retry request to the ledger for each stuck etcd leadership transfer. Applying the plan retries a
// transfer only if its request is confirmed.
func (p *draft) listLeadershipRetries() {
	if p.ControlPlane == nil {
		return
	}
	for _, n := range p.ControlPlane.Nodes {
		if request, stuck := input.RetryTransfer(p.confirmations.Scope, n); stuck {
			p.confirmations.Add(request)
		}
	}
}

// listDeadNodes adds a request to the ledger for each control-plane node that a user can have replaced without quorum.
func (p *draft) listDeadNodes(c desired.Cluster) {
	in := p.Input(c).Cluster
	in.Health = p.probed
	for _, dead := range rollout.ListDeadNodes(in) {
		if !dead.Proven {
			p.confirmations.Add(dead.Confirmation)
		}
	}
}

// listStoppedWork adds a request to the ledger for each step that has reached a limit, and for a scale-down of workers that has
// halted because their pods may have nowhere to run.
func (p Planner) listStoppedWork(ctx context.Context, c desired.Cluster, planned *draft) {
	if planned.Plan.Empty() && !planned.Halted() {
		return
	}
	stored, _ := p.loadRollout(ctx, planned.Cluster) // applying the plan reports the error

	for _, stop := range stored.Backstops.ListStops(planned.Input(c).WithMode(input.ModePlanOnly)) {
		if !planned.confirmations.Add(stop.Retry).Confirmed {
			planned.Warnings = append(planned.Warnings, stop.Reason.Cause())
			planned.Blockers = append(slices.Clip(planned.Blockers), stop.Reason.Cause())
		}
	}

	removes := slices.ContainsFunc(planned.Plan.Changes, func(c diff.Change) bool { return len(c.Surplus()) > 0 })
	request, halted := stored.Removal.ConfirmationRequest(planned.confirmations.Scope)
	if halted && (removes || planned.Halted()) {
		planned.confirmations.Add(request)
	}
}
