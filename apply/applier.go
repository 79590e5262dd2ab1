package apply

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
)

// An Applier changes one cluster. It always writes. Plan-only mode does not create one.
type Applier struct{ cfg Config }

// New returns an Applier. It makes no API call.
func New(cfg Config) *Applier { return &Applier{cfg} }

// NeverPaused is a [scope.Config.CheckPause] that never reports a pause. It is for clusters without a state store, as in
// tests.
func NeverPaused(context.Context) error { return nil }

// Run applies as much of the plan as is possible now. When ctx is canceled, no further step starts, but calls in progress
// finish. If the plan has a change that the planner has refused (a forbidden change), Run applies none of its steps and only
// calls [Applier.Recover].
func (a *Applier) Run(ctx context.Context, in Input) Report {
	if forbidden := in.Plan.Forbidden(); len(forbidden) > 0 {
		return a.refusePlan(ctx, in, forbidden)
	}
	mode := scope.Apply
	if in.Paused.Code != "" {
		mode = scope.FinishInFlight
	}
	return runOperations(ctx, scope.New(a.cfg, in, mode))
}

// Recover repairs broken nodes, and either finishes removing each node that a rollout has taken out of service or returns it to
// service. It applies no step of the plan, and needs only the observed state and the settings from the input.
func (a *Applier) Recover(ctx context.Context, in Input) Report {
	in.Target = Target{Rolling: in.Rolling, Maintenance: in.Maintenance, Checks: in.Checks, Digest: in.Digest, Confirmations: in.Confirmations}
	report := runOperations(ctx, scope.New(a.cfg, in, scope.FinishInFlight))
	endsUnattended := func(c condition.Condition) bool { return !c.Who.IsPerson() || !c.Until.IsZero() }
	report.Recovering = report.Recovering || report.Acted() || slices.ContainsFunc(report.WaitReasons(), endsUnattended)
	return report
}

// refusePlan repairs the cluster without applying the plan, and reports every forbidden change as failed. If AWS did not yet show
// a newly created resource when the plan was made, it reports a wait instead.
func (a *Applier) refusePlan(ctx context.Context, in Input, forbidden []diff.Change) Report {
	report := a.Recover(ctx, in)
	if stale := in.StaleRead(); stale.Code != "" { // the next plan may have no forbidden change
		report.Recovering = true
		report.NotReady = slices.Insert(report.NotReady, 0, stale)
		return report
	}
	for _, c := range forbidden {
		report.Outcomes = append(report.Outcomes, Outcome{Ref: c.Ref, Effect: c.Effect, State: Failed, Reason: c.Reason.Prefix("not allowed: ")})
	}
	return report
}

// MarkApplied tags the EC2 resources with the given IDs with [topology.TagApplied], which records that Quorate has fully applied
// the cluster's manifests. It makes one call. It is idempotent.
func (a *Applier) MarkApplied(ctx context.Context, ids []string) error {
	return resource.MarkApplied(ctx, a.cfg.Clients, ids)
}
