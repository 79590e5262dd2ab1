package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// ObserveHealth observes what health checks and repairs need. It uses neither kops nor the manifests, and looks up
// nothing that they name. The result has an empty plan, and a cluster that wants what AWS has.
func (p Planner) ObserveHealth(ctx context.Context, c desired.Cluster) (Planned, error) {
	planned := Planned{Cluster: c, At: p.Now(), Plan: diff.Plan{Cluster: c.Name, Region: c.Region}}
	var err error
	if planned.State, err = p.Observe(ctx, actual.Scope{Cluster: c.Name, Region: c.Region, HealthOnly: true}); err != nil {
		return Planned{}, fmt.Errorf("observe %s: %w", c.Name, err)
	}
	planned.State.Bindings[topology.Ref{Kind: topology.KindStateStore}] = c.ConfigBase
	planned.Cluster.Topology = planned.State.Topology
	return planned, nil
}

// Inspect is [Planner.Plan] for commands that report health. If the manifests cannot be planned, it still observes the
// cluster, and says why in [Planned.PlanFailure]. A cluster made by [desired.Settings.Cluster] is only observed.
func (p Planner) Inspect(ctx context.Context, c desired.Cluster) (Planned, error) {
	planned := Planned{}
	planErr := errors.New("no valid manifests were given")
	if c.File != "" {
		planned, planErr = p.plan(ctx, c)
	}
	if planned.State.Topology.Len() == 0 && (planErr != nil || len(planned.Plan.Forbidden()) > 0) {
		observed, err := p.ObserveHealth(ctx, c)
		if err != nil {
			return Planned{}, err
		}
		// A state store that cannot be read is reported by the check of the lease.
		s, _ := p.loadStored(ctx, c)
		observed.Plan = planned.Plan
		observed.accepted = s.accepted
		observed.restore.log = s.restores
		observed.Cluster.Policy.Paused = s.paused(cmp.Or(c.Policy.Paused, s.accepted.Paused))
		planned = observed
	}
	if planErr == nil {
		return planned, nil
	}
	if len(topology.ControlPlaneGroups(planned.State.Topology)) == 0 {
		return Planned{}, planErr // there is no cluster to report on
	}
	planned.PlanFailure = condition.Of(condition.PlanFailed, "why", apply.ReasonOf(planErr))
	return planned, nil
}

// observeControlPlane is the health of a cluster that is not changed. The report is empty if that is unknown.
func (p Planner) observeControlPlane(ctx context.Context, planned Planned) apply.Report {
	// Without a certificate no member answers, which an alert would report as lost quorum.
	if len(topology.ControlPlaneGroups(planned.State.Topology)) == 0 || !p.CanProbeEtcd || planned.Stopped() {
		return apply.Report{}
	}
	c := planned.Cluster
	c.Topology = planned.Plan.BeforeReplacements(c.Topology)
	if !planned.compared {
		c.Topology = planned.State.Topology
	}
	seen, err := p.Status(ctx, c, planned.State.Bindings)
	if err != nil {
		return apply.Report{}
	}
	return apply.Report{Status: &seen, Etcd: seen.Quorum()}
}

// runWithoutPlan observes, repairs and finishes in-flight work from AWS, the cluster and the last accepted settings alone,
// and adds that to the result. It changes nothing in PlanOnly mode, or unless the cluster's identity is proven.
func (r *Reconciler) runWithoutPlan(ctx context.Context, req Request, result *Result) (planner Planner, err error) {
	defer condition.Recover(&err)
	c, s, storeErr := r.acceptedCluster(ctx, req.Cluster)
	if planner, err = r.cfg.Backend.Planner(ctx, c); err != nil {
		return planner, err
	}
	observed, err := planner.ObserveHealth(ctx, c)
	if err != nil {
		return planner, err
	}
	observed.accepted = s.accepted
	observed.restore = restoreState{log: s.restores, loaded: storeErr == nil}
	result.Planned.addObservation(observed)

	mayRepair := result.Mode != PlanOnly && storeErr == nil
	if mayRepair {
		var whole bool
		whole, err = planner.Identity.Verify(ctx, c, observed.State)
		mayRepair = err == nil && (whole || s.restores.Last().InProgress())
	}
	if !mayRepair {
		result.Report = planner.observeControlPlane(ctx, observed)
		return planner, cmp.Or(storeErr, err)
	}
	applier, err := r.cfg.Backend.Applier(ctx, c, req.Commit, req.Lease)
	if err != nil {
		return planner, err
	}
	in := observed.Input(c)
	in.Confirmations.Given = nil // these manifests do not proceed
	in.SaveRestore = planner.restoreSaver(c)
	if req.Cluster.Rolling != nil {
		in.Rolling = req.Cluster.Rolling // manifests that may not proceed can still withdraw a permission
	}
	result.Report = applier.Recover(ctx, in)
	return planner, nil
}

// addObservation adds what was observed without a plan. A plan that was made and not carried out stays.
func (p *Planned) addObservation(observed Planned) {
	if !p.restore.loaded {
		p.restore = observed.restore
	}
	if p.State.Topology.Len() == 0 && !p.Plan.EndsCluster() {
		p.Cluster = observed.Cluster
		p.State = observed.State
		p.At = observed.At
	}
}

// acceptedCluster is the cluster as its last accepted settings describe it, or as it is given if there are none.
func (r *Reconciler) acceptedCluster(ctx context.Context, given desired.Cluster) (desired.Cluster, stored, error) {
	s, err := Planner{Store: r.cfg.Backend.ClusterStore}.loadStored(ctx, given)
	c := given
	if s.accepted.Name != "" {
		c = s.accepted.Cluster()
	}
	c.Policy.Paused = s.paused(cmp.Or(given.Policy.Paused, s.accepted.Paused))
	return c, s, err
}
