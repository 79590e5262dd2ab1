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

// ObserveHealth observes only what health checks and repairs need. It does not use kops or the manifests. The result has an empty
// plan, and its desired topology equals the observed one.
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

// Inspect is [Planner.Plan] for commands that report health. If planning fails, it still observes the cluster, and puts the
// reason in [Planned.PlanFailure]. A cluster that was built from stored settings has no manifests, and is only observed.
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
		// The error is ignored here: the command also reads the cluster's lock from the state store, and reports the failure
		// then.
		s, _ := p.loadStored(ctx, c)
		observed.Plan = planned.Plan
		observed.accepted = s.accepted
		observed.restore.log = s.restores
		observed.Cluster.Policy.Paused = s.pauseReason(cmp.Or(c.Policy.Paused, s.accepted.Paused))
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

// observeControlPlane reports the status of the control plane without changing anything. The report is empty if the status is
// unknown.
func (p Planner) observeControlPlane(ctx context.Context, planned Planned) apply.Report {
	// Without a client certificate no etcd member responds, which an alert would mistake for lost quorum.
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

// runWithoutPlan observes the cluster, repairs it and finishes node replacements that have started, when there is no plan. It
// uses only AWS, the cluster and the settings of the last manifests that were valid and allowed, and adds its findings to
// result. It changes nothing in PlanOnly mode, or if the cluster's account, region and etcd volumes do not match those on record.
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
		var intact bool
		intact, err = planner.Identity.Verify(ctx, c, observed.State)
		mayRepair = err == nil && (intact || s.restores.Last().InProgress())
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
	in.Confirmations.ConfirmationIDs = nil // confirmations from blocked manifests do not count
	in.SaveRestore = planner.restoreSaver(c)
	if req.Cluster.Rolling != nil {
		in.Rolling = req.Cluster.Rolling // blocked manifests can still revoke a permission
	}
	result.Report = applier.Recover(ctx, in)
	return planner, nil
}

// addObservation fills in the state that was observed without a plan. It keeps an existing plan and its state.
func (p *Planned) addObservation(observed Planned) {
	if !p.restore.loaded {
		p.restore = observed.restore
	}
	if p.State.Topology.Len() == 0 && !p.Plan.IsTeardown() {
		p.Cluster = observed.Cluster
		p.State = observed.State
		p.At = observed.At
	}
}

// acceptedCluster returns the cluster as the settings of the last manifests that were allowed to proceed describe it, or the
// given cluster if none are stored.
func (r *Reconciler) acceptedCluster(ctx context.Context, given desired.Cluster) (desired.Cluster, storedState, error) {
	s, err := Planner{Store: r.cfg.Backend.ClusterStore}.loadStored(ctx, given)
	c := given
	if s.accepted.Name != "" {
		c = s.accepted.Cluster()
	}
	c.Policy.Paused = s.pauseReason(cmp.Or(given.Policy.Paused, s.accepted.Paused))
	return c, s, err
}
