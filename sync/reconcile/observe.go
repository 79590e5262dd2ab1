package reconcile

import (
	"context"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/watch"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/rules"
)

// checksTimeout limits the queries of CloudWatch and Prometheus in one reconcile.
const checksTimeout = time.Minute

// observe adds the observation of the running cluster to the input, and compares it with the records of the watch and of the latest
// rollout. last are the cluster's cached facts, or zero. They are returned with the watch.
func (run reconcileRun) observe(ctx context.Context, in apply.Input, last healthFacts) (apply.Input, healthFacts) {
	planner := run.planner
	planner.Observer.Nodes = in.Kubernetes.Nodes

	// A reconcile that neither runs nor predicts operations needs only what health is assessed from.
	onlyMonitors := in.Mode == input.ModePlanOnly && !run.inspects
	request := actual.Request{
		State:      in.State,
		Want:       in.Expected(),
		Rolling:    in.Rolling,
		Namespaces: last.namespaces,
		Recent:     in.ControlPlane,
		Groups:     !onlyMonitors,
	}
	in.Observation = actual.Observation{At: planner.Now(), State: in.State}
	in.Kubernetes.Nodes.HasAccess = planner.Observer.Kubernetes != nil

	// The record comes before the observation, because it says how much to observe.
	stored, loadErr := planner.Store.LoadLatestRollout(ctx, run.Cluster)
	facts := last.withStoredJoins(stored)
	facts.watch = facts.watch.withStored(planner.Store.LoadWatch(ctx, run.Cluster, stored.Watch))
	facts.watch.copiedSerial = stored.Watch.Serial
	request.Watched = facts.watch.record.ListReads()

	// Monitoring needs nothing else of the record, and goes on without it.
	if onlyMonitors {
		stored = records.Rollout{}
		loadErr = nil
	}
	if predatesRollout(stored, in) {
		stored = records.Rollout{}
	}
	writer := planner.Store.NewRolloutWriter(run.Cluster, stored, loadErr, planner.Now)
	in.SaveRollout = writer.SaveRecord
	in.SaveBackstops = writer.SaveBackstops

	record := stored.Record
	tracksRollout := in.NeedsRollout() && !onlyMonitors
	if tracksRollout {
		request.AllPods = record.NeedsAllPods(in.Cluster, planner.Observer.Nodes)
		request.Addons = record.NeedsAddons(in.Cluster)
	}
	isChanging := record.Active || !in.Plan.Empty() || rollout.HasStarted(in.Cluster)
	request.Rollout = !onlyMonitors && (isChanging || facts.watch.record.NeedsBaseline(in.At))

	if !request.Rollout || facts.foreign.digest != in.Digest {
		facts.foreign = foreignTargetGroups{digest: in.Digest}
	}
	request.State = facts.foreign.omitFrom(request.State)

	// Without a client certificate no etcd member responds, which an alert would mistake for lost quorum.
	if in.NeedsObservation() && (planner.CanProbeEtcd || !onlyMonitors) {
		seen := planner.Observer.Observe(ctx, request)
		facts.foreign = facts.foreign.withSearch(seen, stored.Backstops.Owed)
		seen.State = facts.foreign.omitFrom(seen.State)
		in.Cluster = in.WithObservation(seen)
	}

	var checks rollout.Checks
	if tracksRollout {
		checks, facts.watch.checks = run.evaluateChecks(ctx, in, facts.watch.checks)
	}

	// A stop, a restore and a teardown are confirmed, and take everything down. What was damaged before must still recover.
	if isDownOnPurpose := !in.NeedsObservation() && in.Mode != input.ModePlanOnly; isDownOnPurpose || in.Stopped {
		facts.watch.record, facts.watch.result = facts.watch.record.OnlyDamage(), watch.Result{}
	} else {
		told := newWatchInput(in, request, record.Removal)
		told.Checks, told.HasChecks = checks.Results, checks.AreEvaluated
		facts.watch = facts.watch.advance(told, in.Rolling)
	}
	in.Watch = facts.watch.result

	// The rollout is tracked within the statuses and the limits, so they come first.
	in.Cluster = in.WithStatuses(input.Stored{
		Statuses:     stored.Statuses,
		IsLost:       loadErr == nil && !onlyMonitors && stored.IsEmpty(),
		IsValidated:  stored.IsValidated,
		IsCanaryLost: stored.Backstops.IsCanaryLost,
	})
	in = withBackstops(in, stored)

	switch {
	case format.IsTooNew(loadErr), format.IsDamaged(loadErr), tracksRollout && loadErr != nil:
		in.Rollout = rollout.Unrecorded(loadErr)
	case tracksRollout && (record.Active || !run.inspects):
		in.Cluster, in.Rollout = rollout.Advance(in.Cluster, checks, record)
	default:
		in.Rollout = rollout.Untracked(condition.Condition{})
	}
	return in, facts
}

// withBackstops compares the observation with the record of the backstops, and adds the resulting limits to the input.
func withBackstops(in apply.Input, stored records.Rollout) apply.Input {
	observed := backstop.Input{Cluster: in.Cluster}
	if in.Restore.InProgress() {
		observed.RestorePhase = string(in.Restore.Phase)
	}

	in.Backstops = stored.Backstops
	in.Backstops.Observe(observed)
	in.Cluster = in.Backstops.Enforce(in.Cluster)
	return in
}

// evaluateChecks queries the CloudWatch and Prometheus checks that quorate.yaml sets for the cluster. It also returns those checks, or
// the last ones if they are unknown.
func (run reconcileRun) evaluateChecks(ctx context.Context, in apply.Input, last []rules.Check) (rollout.Checks, []rules.Check) {
	// Other clusters go by the checks, also while this one's plan is blocked.
	if in.Mode == input.ModePlanOnly {
		return rollout.Checks{}, last
	}

	configured, err := run.Source.HealthChecks(run.Cluster)
	switch {
	case in.Unplanned && err != nil:
		return rollout.Checks{}, last
	case in.Unplanned: // the probes evaluate them, and know none after a restart
		return rollout.Checks{}, configured.Checks
	case err != nil:
		// An unknown result keeps a typo in the file from cutting short the time for which a rollout watches its first new node.
		return rollout.Checks{Results: []actual.CheckResult{{Name: rules.File, Message: err.Error()}}, AreEvaluated: true}, last
	}

	checks := rollout.Checks{Bake: configured.Bake}
	if in.NeedsObservation() && in.Kubernetes.Err == nil {
		ctx, cancel := context.WithTimeout(ctx, checksTimeout)
		defer cancel()
		checks.Results, checks.AreEvaluated = run.cfg.Backend.EvaluateChecks(ctx, run.Cluster, configured.Checks), true
	}
	return checks, configured.Checks
}
