package reconcile

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

// healthFacts caches a cluster's latest health report, and the data that a probe, a health check between reconciles, needs to
// check it again without calling AWS. Cached values are replaced, never modified.
type healthFacts struct {
	report health.Report
	// cluster has only the settings that are needed to connect to it.
	cluster desired.Cluster
	// observed is the last observation that read AWS, compacted.
	observed actual.Observation
	// namespaces are those with system-critical pods. It is empty until all pods have been listed once.
	namespaces []string
	settings   health.Settings
	// launching are the groups that the plan makes launch an instance. The effect shows in the next observation.
	launching []topology.Ref
}

// healthCache stores health facts by cluster name and location, so that a commit with a mistyped region does not overwrite them.
type healthCache struct {
	mu    sync.Mutex
	facts map[healthKey]healthFacts
}

type healthKey struct{ name, region, configBase string }

func keyOf(c desired.Cluster) healthKey { return healthKey{c.Name, c.Region, c.ConfigBase} }

func (h *healthCache) get(c desired.Cluster) healthFacts {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.facts[keyOf(c)]
}

// put stores the facts of a reconcile.
func (h *healthCache) put(c desired.Cluster, facts healthFacts) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.facts[keyOf(c)] = facts
}

// putProbed stores the facts from a probe, unless a reconcile has stored newer ones since the probe read before. It returns the
// report that is now cached.
func (h *healthCache) putProbed(c desired.Cluster, before, facts healthFacts) health.Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.facts[keyOf(c)].report.ObservedAt.Equal(before.report.ObservedAt) {
		h.facts[keyOf(c)] = facts
	}
	return h.facts[keyOf(c)].report
}

// Forget drops the cached health of a cluster that is no longer managed.
func (r *Reconciler) Forget(cluster string) {
	r.health.mu.Lock()
	defer r.health.mu.Unlock()
	maps.DeleteFunc(r.health.facts, func(key healthKey, _ healthFacts) bool { return key.name == cluster })
}

// assessHealth judges the observation in a reconcile's input. result says what the reconcile intends. If too little was observed, it
// returns last and false.
func (p Planner) assessHealth(in apply.Input, result Result, last healthFacts) (facts healthFacts, ok bool) {
	facts = last
	facts.cluster = result.Planned.Cluster.Settings().Cluster()
	facts.observed = in.Compact()
	facts.settings.Rolling = facts.cluster.Rolling
	if result.Planned.compared {
		facts.settings.Pools = karpenter.ReadAddon(result.Planned.State.Topology).Pools()
	}

	intent := &facts.settings.Intent
	if result.Err == nil {
		summary := in.Rollout.Summarize()
		facts.settings.FailingCheck = summary.FailingCheck
		facts.launching = listLaunchingGroups(result)
		intent.Changing = summary.RolloutActive || appliesChange(result)
		intent.Groups = slices.Concat(facts.launching, last.launching)
		intent.Deadline = in.Backstops.Progress.Deadline(in.Cluster)
	}
	if errors.Is(result.Err, lease.ErrHeld) { // another process, such as quorate apply, is changing the cluster
		intent.Changing = true
	}
	if downtime := plannedDowntime(result); downtime.IsSet() || result.Err == nil {
		intent.Downtime = downtime // if planning failed, an earlier stop or deletion still counts
	}

	switch {
	case intent.Downtime.IsSet(), in.ControlPlane != nil:
	case !in.HasControlPlane() && result.Err != nil:
		return last, false // the credentials may be those of another account
	case in.HasControlPlane() && p.CanProbeEtcd:
		return last, false
	}
	return p.withReport(facts, in.Observation), true
}

// withReport returns the facts with the health of a new observation.
func (p Planner) withReport(f healthFacts, seen actual.Observation) healthFacts {
	f.settings.CanProbeEtcd = p.CanProbeEtcd
	f.report = health.Assess(seen, f.settings, f.report)
	if len(seen.Kubernetes.Pods) > 0 {
		f.namespaces = seen.Kubernetes.CriticalNamespaces()
	}
	return f
}

func appliesChange(r Result) bool {
	isNewCommit := r.Planned.Drift != nil && !r.Planned.Drift.PreviouslyApplied
	return r.Mode.AppliesPlan() && (isNewCommit || !r.Planned.Plan.Empty())
}

// listLaunchingGroups returns the groups that lack an instance because of the plan. It leaves out the rollouts that tag their
// group when its turn comes: those of the control plane, and those with a new launch template.
func listLaunchingGroups(r Result) (groups []topology.Ref) {
	if !r.Mode.AppliesPlan() {
		return nil
	}

	for _, change := range r.Planned.Plan.Changes {
		if change.Member != nil {
			groups = append(groups, change.Member.From.Ref(), change.Member.To.Ref())
		}
		if change.Ref.Kind != topology.KindAutoScalingGroup {
			continue
		}

		isResized := change.Effect == diff.Create || change.Has("min") || len(change.Surplus()) > 0
		isTagged := diff.HostsEtcdMember(change.Want) || change.ChangesTemplateVersion()
		if isResized || (change.Effect == diff.Roll && !isTagged) {
			groups = append(groups, change.Ref)
		}
	}
	return groups
}

// plannedDowntime returns why the cluster is expected to be down: a restore, a deletion or a stop. Otherwise it returns zero.
func plannedDowntime(result Result) condition.Condition {
	planned := result.Planned
	deletionStarted := result.Mode == input.ModeTeardown || planned.Identity.DeletionBegan() || planned.IsDeleted()
	switch {
	case planned.Restoring().IsSet():
		return planned.Restoring()
	case planned.Plan.IsTeardown() && deletionStarted:
		return condition.Of(condition.ClusterEnds)
	case planned.Stopped():
		return condition.Of(condition.ClusterStopped)
	case planned.Plan.Stops() && result.Mode.AppliesPlan():
		return condition.Of(condition.ClusterStops)
	}
	return condition.Condition{}
}

// awsFactsMaxAge is how long a probe reuses AWS data while the cluster is unhealthy, or nodes are starting or being replaced.
const awsFactsMaxAge = 2 * time.Minute

// Probe checks the health of a cluster. It needs no Git, kops or lock on the cluster, and uses only the cluster's name, region
// and configBase. While the cluster is healthy and its nodes do not change, it queries only etcd and Kubernetes.
func (r *Reconciler) Probe(ctx context.Context, c desired.Cluster) health.Report {
	last := r.health.get(c)
	facts, err := r.probeHealth(ctx, c, last)
	if err != nil {
		why := condition.Of(condition.ClusterUnreachable, "what", "the cluster", "why", apply.ReasonOf(err))
		return health.Unobserved(why, r.cfg.Now())
	}
	return r.health.putProbed(c, last, facts)
}

// probeHealth refreshes the last facts from etcd and Kubernetes. It reads AWS again only if a health problem may be due to stale
// data.
func (r *Reconciler) probeHealth(ctx context.Context, c desired.Cluster, last healthFacts) (facts healthFacts, err error) {
	defer condition.Recover(&err)
	if last.observed.At.IsZero() {
		return r.probeFirstTime(ctx, c)
	}

	planner, err := r.cfg.Backend.Planner(ctx, last.cluster)
	if err != nil {
		return last, err
	}
	facts = planner.withReport(last, planner.Observer.Refresh(ctx, last.observed, last.namespaces))
	if last.observed.ControlPlane == nil || !needsAWS(last, facts.report, r.cfg.Now()) {
		return facts, nil // a new control plane is only discovered by a reconcile
	}

	observed, err := planner.ObserveHealth(ctx, last.cluster)
	if err != nil {
		return facts, nil // etcd and Kubernetes are still worth reporting while AWS is down
	}
	state := observed.State
	seen := planner.Observer.Observe(ctx, actual.Request{State: state, Want: state.Topology, Namespaces: last.namespaces})
	if seen.ControlPlaneErr != nil {
		return facts, nil
	}

	last.observed = seen.Compact()
	return planner.withReport(last, seen), nil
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
func (r *Reconciler) probeFirstTime(ctx context.Context, c desired.Cluster) (healthFacts, error) {
	result := Result{Mode: input.ModePlanOnly}
	run, in, err := r.readWithoutPlan(ctx, Request{Cluster: c}, &result)
	if in.Mode == "" {
		return healthFacts{}, err
	}

	in = run.observe(ctx, in, nil)
	if facts, ok := run.planner.assessHealth(in, result, healthFacts{}); ok {
		return facts, nil
	}
	return healthFacts{}, errors.Join(errors.New("its control plane cannot be read from AWS"), in.ControlPlaneErr)
}
