package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/rules"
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

// observe adds the observation of the running cluster to the input, and compares it with the record of the latest rollout.
// namespaces are those known to have system-critical pods.
func (w reconcileRun) observe(ctx context.Context, in apply.Input, namespaces []string) apply.Input {
	planner := w.planner
	req := actual.Request{
		State:      in.State,
		Want:       in.Expected(),
		Rolling:    in.Rolling,
		Namespaces: namespaces,
		Recent:     in.ControlPlane,
	}
	in.Observation = actual.Observation{At: planner.Now(), State: in.State}
	in.Kubernetes.Nodes.HasAccess = planner.Observer.Kubernetes != nil
	onlyMonitors := in.Mode == input.ModePlanOnly && !w.inspects
	req.Groups = !onlyMonitors

	var stored rolloutRecords
	var loadErr error
	if !onlyMonitors {
		stored, loadErr = planner.loadRollout(ctx, w.Cluster)
	}
	in.SaveRollout = newRecordSaver(w, stored, loadErr, func(r *rolloutRecords) *rollout.Record { return &r.Record })
	in.SaveBackstops = newRecordSaver(w, stored, loadErr, func(r *rolloutRecords) *backstop.Record { return &r.Backstops })

	record := stored.Record
	tracks := in.NeedsRollout() && !onlyMonitors
	if tracks {
		req.AllPods = true
		req.Rollout = record.Active || !in.Plan.Empty()
		req.Addons = record.NeedsAddons(in.Cluster)
	}

	// Without a client certificate no etcd member responds, which an alert would mistake for lost quorum.
	if in.NeedsObservation() && (planner.CanProbeEtcd || !onlyMonitors) {
		in.Cluster = in.WithObservation(planner.Observer.Observe(ctx, req))
	}

	// The rollout is tracked within the limits, so they come first.
	in = withBackstops(in, stored)

	switch {
	case format.IsTooNew(loadErr):
		in.Rollout = &rollout.Tracker{StoreFailure: apply.ReasonOf(loadErr)}
	case tracks && loadErr != nil:
		in.Rollout = rollout.Unrecorded(loadErr)
	case tracks && (record.Active || !w.inspects):
		in.Rollout = rollout.Track(in.Cluster, w.evaluateChecks(ctx, in), record)
	default:
		in.Rollout = &rollout.Tracker{}
	}
	return in
}

// withBackstops compares the observation with the record of the backstops, and adds the resulting limits to the input.
func withBackstops(in apply.Input, stored rolloutRecords) apply.Input {
	observed := backstop.Input{
		Cluster:     in.Cluster,
		IsValidated: func(id string) bool { return !in.Kubernetes.Nodes.HasAccess || stored.IsValidated(id) },
	}
	if in.Restore.InProgress() {
		observed.RestorePhase = string(in.Restore.Phase)
	}

	in.Backstops = stored.Backstops
	in.Backstops.Observe(observed)
	in.Cluster = in.Backstops.Enforce(in.Cluster)
	return in
}

// evaluateChecks queries the CloudWatch and Prometheus checks that quorate.yaml sets for the cluster. While that file is invalid,
// they have a single unknown result, so that a typo cannot cut short the time for which a rollout watches its first new node.
func (w reconcileRun) evaluateChecks(ctx context.Context, in apply.Input) (checks rollout.Checks) {
	if !in.Mode.AppliesPlan() {
		return checks
	}
	configured, err := w.Source.HealthChecks(w.Cluster)
	checks.Bake = configured.Bake
	if err != nil {
		checks.Results = []rollout.CheckResult{{Name: rules.File, Message: err.Error()}}
	} else if in.NeedsObservation() && in.Kubernetes.Err == nil {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		checks.Results = w.cfg.Backend.EvaluateChecks(ctx, w.Cluster, configured.Checks)
	}
	return checks
}

// prepareWithoutPlan returns the input for a cluster that has no plan. It has no mode if AWS could not be read.
func (r *Reconciler) prepareWithoutPlan(ctx context.Context, req Request, result *Result) (reconcileRun, apply.Input) {
	run, in, err := r.readWithoutPlan(ctx, req, result)
	if err != nil && ctx.Err() == nil && !errors.Is(result.Err, lease.ErrHeld) {
		r.cfg.Log.Warn("cannot check or repair the cluster", "cluster", req.Cluster.Name, "error", apply.ReasonOf(err).String())
	}
	return run, in
}

// readWithoutPlan uses only AWS and the settings of the last manifests that were valid and allowed, and adds what it reads to
// result. The input allows no change unless the cluster's account, region and etcd volumes match those on record.
func (r *Reconciler) readWithoutPlan(ctx context.Context, req Request, result *Result) (run reconcileRun, in apply.Input, err error) {
	defer condition.Recover(&err)
	run = reconcileRun{Request: req, cfg: r.cfg}
	cluster, stored, storeErr := r.acceptedCluster(ctx, req.Cluster)
	run.Cluster = cluster
	if run.planner, err = r.cfg.Backend.Planner(ctx, cluster); err != nil {
		return run, in, err
	}

	observed, err := run.planner.ObserveHealth(ctx, cluster)
	if err != nil {
		return run, in, err
	}
	observed.accepted = stored.accepted
	observed.restore = restoreState{log: stored.restores, loaded: storeErr == nil}
	result.Planned.addObservation(observed)

	in = observed.Input(cluster)
	in.Unplanned = true
	in.Confirmations.ConfirmationIDs = nil // confirmations from blocked manifests do not count
	if req.Cluster.Rolling != nil {
		in.Rolling = req.Cluster.Rolling // blocked manifests can still revoke a permission
	}

	in.Cluster = in.WithMode(input.ModePlanOnly)
	if result.Mode == input.ModePlanOnly || storeErr != nil {
		return run, in, storeErr
	}
	if intact, err := run.planner.Identity.Verify(ctx, cluster, observed.State); err != nil || (!intact && !in.Restore.InProgress()) {
		return run, in, err
	}

	if run.applier, err = r.cfg.Backend.Applier(ctx, cluster, req.Commit, req.Lease); err == nil {
		in.Cluster = in.WithMode(result.Mode)
	}
	return run, in, err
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
	stored, err := Planner{Store: r.cfg.Backend.ClusterStore}.loadStored(ctx, given)
	cluster := given
	if stored.accepted.Name != "" {
		cluster = stored.accepted.Cluster()
	}
	cluster.Policy.Paused = stored.pauseReason(cmp.Or(given.Policy.Paused, stored.accepted.Paused))
	return cluster, stored, err
}
