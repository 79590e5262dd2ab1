package reconcile

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/state"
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
	var err error
	if planned.applied, err = p.loadAppliedMarks(ctx, c, planned.State); err != nil {
		return err
	}
	plan, report, err := p.drift.Evaluate(ctx, c, planned.applied, planned.State.Bindings, planned.Plan, planned.At)
	report.Paused = planned.Cluster.Policy.Paused != ""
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
	return w.setAppliedTag(ctx, planned, drift.Before(planned.applied, planned.Drift.Key))
}

// markDeleting records that no manifests count as applied any more. If the deletion is reverted, what it has removed is then
// created again, whatever the drift policy says.
func (w work) markDeleting(ctx context.Context, planned Planned) (err error) {
	if len(planned.Steps) == 0 {
		return nil
	}
	if planned.applied, err = w.planner.loadAppliedMarks(ctx, planned.Cluster, planned.State); err != nil {
		return err
	}
	return w.setAppliedTag(ctx, planned, drift.Before(planned.applied, "deletion"))
}

// appliedDocument takes the place of [topology.TagApplied] in a cluster whose security groups all belong to others.
const appliedDocument = "applied.json"

// loadAppliedMarks returns the tags of the security groups that Quorate manages, or else the document under the zero Ref.
func (p Planner) loadAppliedMarks(ctx context.Context, c desired.Cluster, seen actual.State) (map[topology.Ref]topology.Tags, error) {
	marks := map[topology.Ref]topology.Tags{}
	for _, group := range drift.Groups(seen.Topology) {
		if _, wanted := c.Topology.Get(group); wanted && c.Policy.Lifecycles.Manages(group) {
			marks[group] = seen.Facts.Marks[group]
		}
	}
	if len(marks) > 0 || p.drift != nil && p.drift.ReadOnly || len(topology.EtcdVolumes(seen.Topology)) == 0 {
		return marks, nil
	}
	store, err := p.Store(ctx, c)
	if err == nil {
		marks[topology.Ref{}], _, err = state.Get[topology.Tags](ctx, store, appliedDocument)
	}
	return marks, err
}

func (w work) setAppliedTag(ctx context.Context, planned Planned, value string) error {
	if value == "" || len(planned.applied) == 0 {
		return nil
	}
	if _, inStore := planned.applied[topology.Ref{}]; inStore {
		store, err := w.planner.Store(ctx, w.Cluster)
		if err != nil {
			return err
		}
		return state.Update(ctx, store, appliedDocument, func(tags *topology.Tags) error {
			*tags = topology.Tags{topology.TagApplied: value}
			return nil
		})
	}
	var ids []string
	for group := range planned.applied {
		ids = append(ids, planned.State.Bindings[group])
	}
	return w.applier.MarkApplied(ctx, slices.Sorted(slices.Values(ids)), value)
}

// recordDrift records that the manifests are fully applied, or which drift was corrected.
func (w work) recordDrift(ctx context.Context, r *Result) {
	var err error
	switch p, report := r.Planned, r.Planned.Drift; {
	case report == nil:
	case report.Known && len(report.Findings) > 0:
		err = w.tracker.RecordCorrections(ctx, *report, r.Report.Done(), p.At)
	case r.Converged():
		err = w.setAppliedTag(ctx, p, drift.After(p.applied, report.Key))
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
			if f.AwaitsAnswer() {
				n++
			}
		}
	}
	return n
}
