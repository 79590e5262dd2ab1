package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/topology"
)

// newLedger starts the confirmations of one plan.
func newLedger(c desired.Cluster, state actual.State, accepted desired.Settings) *confirm.Ledger {
	record := accepted.Confirmations
	if record.Serial == 0 && hasAppliedTag(state) {
		record.Serial = -1 // the record is lost, which must not revive an ID from before the first apply
	}
	return confirm.NewLedger(c.Confirmations(), record)
}

// Confirmations are the actions of the plan that need one, with and without it.
func (p Planned) Confirmations() []confirm.Request { return p.confirmations.Requests() }

// AwaitsConfirmation is why no part of the plan is carried out before a person confirms it; zero if it need not wait.
func (p Planned) AwaitsConfirmation() condition.Condition {
	if why := p.unconfirmedFirstPlan(); why.Code != "" {
		return why
	}
	return p.UnconfirmedAction()
}

// UnconfirmedAction is [Planned.AwaitsConfirmation] for a person who agrees to the plan itself, as in quorate apply.
func (p Planned) UnconfirmedAction() condition.Condition {
	switch {
	case p.Plan.EndsCluster():
		return condition.Condition{}
	case p.restore.unconfirmed.Code != "":
		return p.restore.unconfirmed
	case p.restore.alert.Code != "":
		return p.restore.alert
	case p.Drift != nil:
		return p.Drift.Conflict(p.Cluster.Name)
	}
	return condition.Condition{}
}

// requireConfirmation is nil if the plan needs none, or has it.
func requireConfirmation(source Source, p Planned) *promotion.Decision {
	if why := p.unconfirmedFirstPlan(); why.Code != "" && !source.ConfirmsPlans() {
		return &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: why}}
	}
	if why := p.UnconfirmedAction(); why.Code != "" {
		return &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Refuse, Reason: why}}
	}
	return nil
}

// unusedConfirmations is zero if every given ID matches.
func (p Planned) unusedConfirmations() condition.Condition {
	unused := p.confirmations.Unused()
	if len(unused) == 0 || !p.compared {
		return condition.Condition{}
	}
	return condition.Of(condition.ConfirmationUnused, "ids", printable.Shorten(printable.Some(unused, 3, ", "), maxUnusedLength))
}

// maxUnusedLength has room for three IDs. The text is the author's, and can be of any length.
const maxUnusedLength = 100

// reviewHalts decides which halts end with this plan, and lists the retries that could be confirmed.
func (p *Planned) reviewHalts() {
	p.endedHalts = map[topology.Ref]repair.Mark{}
	for _, group := range slices.SortedFunc(maps.Keys(p.State.Facts.Marks), topology.CompareRefs) {
		halt := repair.Read(p.State.Facts.Marks[group]).Halt
		if !halt.Set() || !p.compared {
			continue
		}
		if controlplane.HasFix(p.Cluster.Topology, group, halt) || p.confirmations.Add(controlplane.RetryHalt(p.confirmations.Scope, group, halt)).Confirmed {
			p.endedHalts[group] = halt
		}
	}
}

// Halted reports that a rollout has halted, and that neither the manifests nor a confirmation end that.
func (p Planned) Halted() bool {
	for group, tags := range p.State.Facts.Marks {
		if repair.Read(tags).Halt.Set() && !p.endedHalts[group].Set() {
			return true
		}
	}
	return false
}

// listLeadershipRetries adds the requests that the applier checks when it fails to move etcd's leadership.
func (p *Planned) listLeadershipRetries() {
	if p.Status == nil {
		return
	}
	for _, n := range p.Status.Nodes {
		if request, stuck := n.RetryTransfer(p.confirmations.Scope); stuck {
			p.confirmations.Add(request)
		}
	}
}

// listHaltedRemoval adds the request that the applier checks before it removes more nodes.
func (p Planner) listHaltedRemoval(ctx context.Context, planned *Planned) {
	removes := slices.ContainsFunc(planned.Plan.Changes, func(c diff.Change) bool { return len(c.Surplus()) > 0 })
	if !removes && !planned.Halted() {
		return
	}
	if request, halted, err := p.Watcher.HaltedRemoval(ctx, planned.confirmations.Scope); err == nil && halted { // the applier reports an error
		planned.confirmations.Add(request)
	}
}
