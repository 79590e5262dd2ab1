package reconcile

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// awsFactsMaxAge is how long a probe reuses AWS data while the cluster is unhealthy, or nodes are starting or being replaced.
const awsFactsMaxAge = 2 * time.Minute

// Probe checks the health of a cluster. It needs no Git, kops or lock on the cluster, and uses only the cluster's name, region
// and configBase. While the cluster is healthy and its nodes do not change, it queries only etcd and Kubernetes, and for
// an hour after a write what the watch needs.
//
// changesVerdict is set if the watch now judges the latest commit otherwise. Only a reconcile can report that.
func (r *Reconciler) Probe(ctx context.Context, cluster desired.Cluster) (_ health.Report, changesVerdict bool) {
	last := r.health.get(cluster)
	facts, err := r.probeHealth(ctx, cluster, last)
	if err != nil {
		why := condition.Of(condition.ClusterUnreachable, "what", "the cluster", "why", apply.ReasonOf(err))
		return health.Unobserved(why, r.cfg.Now()), false
	}

	before, now := last.watch.result, facts.watch.result
	changesVerdict = (now.Objects() && !before.Objects()) || len(now.Damage) != len(before.Damage)
	return r.health.putProbed(cluster, last, facts), changesVerdict
}

// probeHealth refreshes the last facts from etcd and Kubernetes. It reads AWS again only if a health problem may be due to stale
// data. A panic becomes its error.
func (r *Reconciler) probeHealth(ctx context.Context, cluster desired.Cluster, last healthFacts) (_ healthFacts, err error) {
	defer condition.Recover(&err)

	if last.observed.At.IsZero() {
		return r.probeFirstTime(ctx, cluster)
	}

	planner, err := r.cfg.Backend.Planner(ctx, last.cluster)
	if err != nil {
		return healthFacts{}, err
	}

	began := planner.Now()
	seen := planner.Observer.Refresh(ctx, last.observed, last.newProbeRequest(began))
	refreshed := r.advanceWatch(ctx, last, began, seen).withReport(seen, planner.CanProbeEtcd)
	if last.observed.ControlPlane == nil || !needsAWS(last, refreshed.report, r.cfg.Now()) {
		return refreshed, nil // a new control plane is only discovered by a reconcile
	}

	reread, err := r.rereadAWS(ctx, planner, last)
	if err != nil {
		// etcd and Kubernetes are still worth reporting while AWS is down. The next reconcile reports the outage itself.
		r.cfg.Log.Debug("cannot read AWS for a health probe; using the last observation", "cluster", cluster.Name, "error", err)
		return last.withoutAWS(seen, refreshed, err), nil
	}
	return reread, nil
}

// withoutAWS returns the refreshed facts, unless a node has joined since AWS was last read. The instances of that read may all have
// been replaced then, for example by another replica, and the cluster would seem to have lost them.
func (f healthFacts) withoutAWS(seen actual.Observation, refreshed healthFacts, awsErr error) healthFacts {
	unknown := maps.Clone(seen.Kubernetes.Nodes.ByInstance)
	for _, instance := range f.observed.Instances {
		delete(unknown, instance.ID)
	}

	for _, node := range unknown {
		if node.Ready && node.Since.After(f.observed.At) {
			why := condition.Of(condition.ClusterUnreachable, "what", "AWS", "why", apply.ReasonOf(awsErr))
			f.report = f.report.WithUnknown(why, seen.At)
			return f
		}
	}
	return refreshed
}

// newProbeRequest asks for no more pods than health and the watch assess.
func (f healthFacts) newProbeRequest(now time.Time) actual.Request {
	if f.isRolling(now) {
		return actual.Request{Namespaces: f.namespaces}
	}
	return actual.Request{Namespaces: f.namespaces, Watched: f.watch.record.ListReads()}
}

// rereadAWS returns the facts with a whole new observation.
func (r *Reconciler) rereadAWS(ctx context.Context, planner planning.Planner, last healthFacts) (healthFacts, error) {
	state, err := planner.Observe.ForHealth(ctx, last.cluster)
	if err != nil {
		return healthFacts{}, err
	}

	began := planner.Now()
	request := last.newProbeRequest(began)
	request.State = state
	request.Want = state.Topology

	seen := planner.Observer.Observe(ctx, request)
	if seen.ControlPlaneErr != nil {
		return healthFacts{}, seen.ControlPlaneErr
	}

	last.observed = seen.Compact()
	return r.advanceWatch(ctx, last, began, seen).withReport(seen, planner.CanProbeEtcd), nil
}

// needsAWS reports whether a health problem may be due to stale AWS data, such as an instance that an autoscaler has since
// terminated.
func needsAWS(last healthFacts, report health.Report, now time.Time) bool {
	switch {
	case report.IsSteady() && !report.HasNewNodes:
		return false
	case !report.HasSameFindings(last.report):
		return true
	}
	return now.Sub(last.observed.At) > awsFactsMaxAge
}

// probeFirstTime observes a cluster that this process has not reconciled yet, using the stored settings of the last manifests
// that were allowed to proceed.
func (r *Reconciler) probeFirstTime(ctx context.Context, cluster desired.Cluster) (healthFacts, error) {
	read, err := r.readWithoutPlan(ctx, Request{Cluster: cluster})
	if err != nil {
		return healthFacts{}, err
	}

	result := Result{Mode: input.ModePlanOnly}
	result.addObservation(read.observed)
	in, recorded := read.run.observe(ctx, read.input, healthFacts{})

	facts, ok := recorded.assess(in, result, read.run.planner.CanProbeEtcd)
	if !ok {
		return healthFacts{}, errors.Join(errors.New("its control plane cannot be read from AWS"), in.ControlPlaneErr)
	}
	return facts, nil
}
