package reconcile

import (
	"context"
	"path/filepath"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/topology"
)

// driftTracker keeps its history in the state store, or on the local disk if this service may not write there.
func (r *Reconciler) driftTracker(ctx context.Context, c desired.Cluster) (*drift.Tracker, error) {
	events, err := r.cfg.Backend.Events(ctx, c)
	if err != nil {
		return nil, err
	}
	tracker := &drift.Tracker{Log: r.cfg.Log, Events: events, ReadOnly: r.cfg.PlanOnly}
	if r.cfg.PlanOnly {
		tracker.Store = drift.File(filepath.Join(r.cfg.CacheDir, "drift", c.Name+".json"))
		return tracker, nil
	}
	store, err := r.cfg.Backend.ClusterStore(ctx, c)
	tracker.Store = drift.Stored(store)
	return tracker, err
}

// applyDriftPolicy takes the drift that must not be corrected out of the plan.
func (p Planner) applyDriftPolicy(ctx context.Context, c desired.Cluster, planned *Planned) error {
	if p.drift == nil || !planned.compared {
		return nil
	}
	c.SecretsDigest = planned.Cluster.SecretsDigest
	plan, report, err := p.drift.Evaluate(ctx, c, planned.State.Facts.Marks, planned.State.Bindings, planned.Plan, planned.At)
	planned.Plan, planned.Drift = plan, &report
	planned.Cluster.Topology = asFound(planned.Cluster.Topology, report)
	return err
}

// asFound is what is wanted, with what drifted and waits for a decision as it is: no step waits for it.
func asFound(want topology.Topology, report drift.Report) topology.Topology {
	blocked := diff.Plan{Changes: report.Blocked}
	if blocked.Empty() {
		return want
	}
	var resources []topology.Resource
	for ref, r := range want.All() {
		if c := blocked.Change(ref); c.Want != nil && c.Have != nil {
			r = c.Have
		}
		resources = append(resources, r)
	}
	left, err := topology.New(resources...)
	if err != nil {
		return want // it depends on something unwanted; then that is waited for
	}
	return left
}

// markApplying records, before the first change of new manifests, that the earlier ones no longer count as applied.
func (w work) markApplying(ctx context.Context, planned Planned) error {
	if planned.Drift == nil || planned.Drift.Known || len(planned.Steps) == 0 {
		return nil
	}
	return w.setAppliedTag(ctx, planned, drift.Before(planned.State.Facts.Marks, planned.Drift.Key))
}

func (w work) setAppliedTag(ctx context.Context, planned Planned, value string) error {
	var ids []string
	for _, group := range drift.Groups(planned.State.Topology) {
		ids = append(ids, planned.State.Bindings[group])
	}
	if value == "" || len(ids) == 0 {
		return nil
	}
	return w.applier.MarkApplied(ctx, ids, value)
}

// recordDrift records that the manifests are fully applied, or which drift was corrected.
func (w work) recordDrift(ctx context.Context, r *Result) {
	var err error
	switch p, report := r.Planned, r.Planned.Drift; {
	case report == nil:
	case len(report.Findings) > 0:
		err = w.tracker.RecordCorrections(ctx, *report, r.Report.Done(), p.At)
	case r.Converged():
		err = w.setAppliedTag(ctx, p, drift.After(p.State.Facts.Marks, drift.Groups(p.State.Topology), report.Key))
	}
	if err != nil {
		r.Planned.Drift.SaveError = err.Error()
	}
}

// blocked counts the fields that drifted and wait for a decision.
func (p Planned) blocked() int {
	n := 0
	if p.Drift != nil {
		for _, f := range p.Drift.Findings {
			if f.Blocked() {
				n++
			}
		}
	}
	return n
}
