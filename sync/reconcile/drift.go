package reconcile

import (
	"context"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/topology"
)

// judge takes out of the plan what is drift and waits for a decision.
func (p Planner) judge(ctx context.Context, c desired.Cluster, planned *Planned) {
	if p.Drift == nil {
		return
	}
	plan, report := p.Drift.Judge(c, planned.State.Facts.Marks, planned.Plan, planned.At)
	p.Drift.Attribute(ctx, c, planned.Plan, planned.State.Bindings, &report, planned.At)
	planned.Plan, planned.Drift = plan, &report
	planned.Cluster.Topology = asFound(planned.Cluster.Topology, report)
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

// begins takes back, before anything of new manifests happens, that others were applied to their end.
func (p Reconciler) begins(ctx context.Context, c desired.Cluster, planned Planned) error {
	if p.Drift == nil || c.Policy.Paused != "" || planned.Drift.Known || len(planned.Steps) == 0 || len(planned.Plan.Forbidden()) > 0 || planned.Plan.EndsCluster() {
		return nil
	}
	key, err := drift.Key(c)
	if err != nil {
		return err
	}
	return p.mark(ctx, planned, drift.Before(planned.State.Facts.Marks, key))
}

func (p Reconciler) mark(ctx context.Context, planned Planned, value string) error {
	var ids []string
	for _, group := range drift.Groups(planned.State.Topology) {
		ids = append(ids, planned.State.Bindings[group])
	}
	if value == "" || len(ids) == 0 {
		return nil
	}
	return p.Mark(ctx, ids, value)
}

// learn remembers what a reconcile came to: that the manifests are applied, or how often what drifted was corrected.
func (p Reconciler) learn(ctx context.Context, c desired.Cluster, r *Result) {
	if p.Drift == nil {
		return
	}
	var err error
	switch report := r.Planned.Drift; {
	case len(report.Findings) > 0:
		err = p.Drift.Corrected(c, *report, r.Report.Done(), r.Planned.At)
	case r.Converged() && !r.Planned.Plan.EndsCluster():
		err = p.ends(ctx, c, r.Planned)
	}
	if err != nil {
		r.Planned.Drift.Doubt = err.Error()
	}
}

func (p Reconciler) ends(ctx context.Context, c desired.Cluster, planned Planned) error {
	key, err := drift.Key(c)
	if err != nil {
		return err
	}
	return p.mark(ctx, planned, drift.After(planned.State.Facts.Marks, drift.Groups(planned.State.Topology), key))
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
