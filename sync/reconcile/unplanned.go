package reconcile

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state/lease"
)

// An unplannedRead is a cluster that was read from AWS without its manifests. That is enough to assess its health and to repair it.
type unplannedRead struct {
	// run is for the cluster as the last manifests that were allowed to proceed describe it.
	run      reconcileRun
	observed planning.Planned
	// input allows no change until allowChanges is called.
	input apply.Input
	// storeErr is why the cluster's stored records are unknown, or nil.
	storeErr error
}

// prepareWithoutPlan returns the input of the operations for a cluster that has no plan, and adds what it reads to result. It fails
// only if AWS cannot be read. After any other failure the input allows no change. Both are logged.
func (r *Reconciler) prepareWithoutPlan(ctx context.Context, req Request, result *Result) (reconcileRun, apply.Input, error) {
	logFailure := func(err error) {
		if ctx.Err() == nil && !errors.Is(result.Err, lease.ErrHeld) {
			r.cfg.Log.Warn("cannot check or repair the cluster", "cluster", req.Cluster.Name, "error", apply.ReasonOf(err).String())
		}
	}

	read, err := r.readWithoutPlan(ctx, req)
	if err != nil {
		logFailure(err)
		return reconcileRun{}, apply.Input{}, err
	}
	result.addObservation(read.observed)

	if err := read.allowChanges(ctx, result.Mode); err != nil {
		logFailure(err)
	}

	if len(result.growth) > 0 {
		ids := maps.Clone(result.growthIDs)
		maps.Copy(ids, read.input.Bindings)
		read.input.Bindings = ids
		read.input.Growth = result.growth
		read.input.CheckGrowthPause = read.run.checkKnownPause
	}
	return read.run, read.input, nil
}

// readWithoutPlan reads a cluster from AWS, with the settings of the last manifests that were valid and allowed. A panic becomes its
// error.
func (r *Reconciler) readWithoutPlan(ctx context.Context, req Request) (_ unplannedRead, err error) {
	defer condition.Recover(&err)

	// The accepted settings were checked for conflicts with other clusters when they were stored.
	stored, storeErr := records.Store(r.cfg.Backend.ClusterStore).Load(ctx, req.Cluster, nil)
	cluster := req.Cluster
	if stored.Accepted.Name != "" {
		cluster = stored.Accepted.Cluster()
	}
	cluster.Policy.Paused, cluster.Policy.PausedBy = findPause(req.Cluster, stored)

	run := reconcileRun{Request: req, cfg: r.cfg}
	if storeErr == nil {
		run.copyPause(ctx, stored.Pauses)
	}
	run.Cluster = cluster
	if run.planner, err = r.cfg.Backend.Planner(ctx, cluster); err != nil {
		return unplannedRead{}, err
	}

	observed, err := observeAWS(ctx, run.planner, cluster)
	if err != nil {
		return unplannedRead{}, err
	}
	observed.Accepted = stored.Accepted
	observed.Restore = restore.State{Log: stored.Restores, Loaded: storeErr == nil}

	// Manifests that are blocked confirm nothing, but they can still revoke a permission.
	in := inputOf(observed, cluster)
	in.Unplanned = true
	in.Confirmations.ConfirmationIDs = nil
	if req.Cluster.Rolling != nil {
		in.Rolling = req.Cluster.Rolling
	}
	in.Cluster = in.WithMode(input.ModePlanOnly)

	return unplannedRead{
		run:      run,
		observed: observed,
		input:    in,
		storeErr: storeErr,
	}, nil
}

// allowChanges gives the input the mode, and the run its applier. It does neither unless the cluster's account, region and etcd
// volumes match those on record. A panic becomes its error.
func (read *unplannedRead) allowChanges(ctx context.Context, mode input.Mode) (err error) {
	defer condition.Recover(&err)

	// A damaged record stops the plan. For a repair it counts as lost, which may delay work and destroys nothing.
	if read.storeErr != nil && !format.IsDamaged(read.storeErr) {
		return read.storeErr
	}
	if mode == input.ModePlanOnly {
		return nil
	}

	run := &read.run
	intact, err := run.planner.Identity.Verify(ctx, run.Cluster, read.observed.State)
	if err != nil {
		return err
	}
	if !intact && !read.input.Restore.InProgress() { // a restore takes the volumes away on purpose
		return nil
	}

	if run.applier, err = run.cfg.Backend.Applier(ctx, run.Cluster, run.Commit, run.Lease); err != nil {
		return err
	}
	read.input.Cluster = read.input.WithMode(mode)
	return nil
}

// observeAWS reads what health checks and repairs need. The result has an empty plan, and its desired topology is the observed one.
func observeAWS(ctx context.Context, planner planning.Planner, cluster desired.Cluster) (planning.Planned, error) {
	startedAt := planner.Now()
	state, err := planner.Observe.ForHealth(ctx, cluster)
	if err != nil {
		return planning.Planned{}, err
	}

	cluster.Topology = state.Topology
	return planning.Planned{
		Cluster: cluster,
		State:   state,
		At:      startedAt,
		Plan:    diff.Plan{Cluster: cluster.Name, Region: cluster.Region},
	}, nil
}

// findPause returns why a cluster without a plan is paused, or "". Its manifests may be invalid, so the annotation of the accepted
// ones counts too.
func findPause(given desired.Cluster, stored records.Stored) (string, condition.PauseSource) {
	annotation := cmp.Or(given.Policy.Paused, stored.Accepted.Paused)
	return stored.JoinPauses(annotation)
}
