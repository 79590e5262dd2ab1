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

// New makes no call.
func New(cfg Config) *Applier { return &Applier{cfg} }

// NeverPaused is the [scope.Config.CheckPause] of a cluster that has no state store, as in tests.
func NeverPaused(context.Context) error { return nil }

// Run carries the plan as far as it goes now. When ctx ends, no further step begins, and the calls in progress are finished.
// Of a plan with a forbidden change no step is made; see [Applier.Recover].
func (a *Applier) Run(ctx context.Context, in Input) Report {
	if forbidden := in.Plan.Forbidden(); len(forbidden) > 0 {
		return a.refuse(ctx, in, forbidden)
	}
	mode := scope.Apply
	if in.Paused.Code != "" {
		mode = scope.FinishInFlight
	}
	return runOperations(ctx, scope.New(a.cfg, in, mode))
}

// Recover makes no step of any plan. It repairs the cluster, and brings a rollout that was started to a safe point.
// Of the input it needs only what was observed, and the approved settings.
func (a *Applier) Recover(ctx context.Context, in Input) Report {
	in.Target = Target{Rolling: in.Rolling, Maintenance: in.Maintenance, Checks: in.Checks, Digest: in.Digest, Confirmations: in.Confirmations}
	report := runOperations(ctx, scope.New(a.cfg, in, scope.FinishInFlight))
	byItself := func(c condition.Condition) bool { return !c.Who.Person() || !c.Until.IsZero() }
	report.Recovering = report.Recovering || report.Acted() || slices.ContainsFunc(report.Waits(), byItself)
	return report
}

// refuse fails every forbidden change, and otherwise only recovers.
func (a *Applier) refuse(ctx context.Context, in Input, forbidden []diff.Change) Report {
	report := a.Recover(ctx, in)
	if stale := in.StaleRead(); stale.Code != "" { // the next observation may refuse nothing
		report.Recovering = true
		report.Settling = slices.Insert(report.Settling, 0, stale)
		return report
	}
	for _, c := range forbidden {
		report.Outcomes = append(report.Outcomes, Outcome{Ref: c.Ref, Effect: c.Effect, State: Failed, Reason: c.Reason.Prefix("not allowed: ")})
	}
	return report
}

// MarkApplied writes [topology.TagApplied] on resources of EC2, given by their ids, in one call. Writing it again is harmless.
func (a *Applier) MarkApplied(ctx context.Context, ids []string) error {
	return resource.MarkApplied(ctx, a.cfg.Clients, ids)
}
