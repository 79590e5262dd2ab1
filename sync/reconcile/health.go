package reconcile

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state/lease"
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
	// storedJoins is what the state store had of the report's FailedJoins when it was last read.
	storedJoins health.FailedJoinsByGroup
	// foreign are the target groups that the change in progress need not read again.
	foreign foreignTargetGroups
	watch   watchFacts
	// reconciledAt is when a reconcile last observed the cluster.
	reconciledAt time.Time
}

// assess returns the facts with the health of the observation in a reconcile's input. result says what the reconcile intends. If too
// little was observed, it returns false.
func (f healthFacts) assess(in apply.Input, result Result, canProbeEtcd bool) (healthFacts, bool) {
	next := f
	next.cluster = result.Planned.Cluster.Settings().Cluster()
	next.observed = in.Compact()
	next.reconciledAt = in.At
	next.settings.Rolling = next.cluster.Rolling
	if result.Planned.Compared {
		next.settings.Pools = karpenter.ReadAddon(result.Planned.State.Topology).Pools()
		next.settings.HasReadPools = true
		next.settings.BootRevisions = listBootRevisions(result.Planned.State.Topology)
		next.settings.EtcdVersion = topology.EtcdVersion(result.Planned.State.Topology)
	}

	if sizes := nextMinSizes(result); sizes != nil { // they are nil while the state store cannot be read
		next.settings.MinSizes = sizes
	}

	// If planning failed, the intent of the last plan still counts.
	intent := &next.settings.Intent
	if result.Err == nil {
		summary := in.Rollout.Summarize()
		next.launching = listLaunchingGroups(result)
		isNewCommit := result.Planned.Drift != nil && !result.Planned.Drift.PreviouslyApplied
		appliesChange := result.Mode.AppliesPlan() && (isNewCommit || !result.Planned.Plan.Empty())
		intent.Changing = summary.RolloutActive || appliesChange
		intent.Groups = slices.Concat(next.launching, f.launching)
		intent.Irreversible = result.Planned.IsIrreversible()
		intent.Deadline = in.Backstops.Progress.Deadline(in.Cluster)
	}
	if errors.Is(result.Err, lease.ErrHeld) { // another process, such as quorate apply, is changing the cluster
		intent.Changing = true
	}

	// A restore also ends while the manifests are invalid. Its record says so, and it must not excuse a later failure.
	knowsDowntime := result.Err == nil || (intent.Downtime.Code == condition.CodeRestoreProgress && result.Planned.Restore.Loaded)
	if downtime := plannedDowntime(result); downtime.IsSet() || knowsDowntime {
		intent.Downtime = downtime
	}

	if in.ControlPlane == nil && !intent.Downtime.IsSet() {
		mayBeOtherAccount := !in.HasControlPlane() && result.Err != nil
		readFailed := in.HasControlPlane() && canProbeEtcd
		if mayBeOtherAccount || readFailed {
			return healthFacts{}, false
		}
	}
	return next.withReport(in.Observation, canProbeEtcd), true
}

func listBootRevisions(have topology.Topology) map[topology.Ref]string {
	revisions := map[topology.Ref]string{}
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		revisions[group.Ref()] = revision.Boot(have, group) + " " + group.LaunchSettings().Digest()
	}
	return revisions
}

// withReport returns the facts with the health of a new observation.
func (f healthFacts) withReport(seen actual.Observation, canProbeEtcd bool) healthFacts {
	f.settings.CanProbeEtcd = canProbeEtcd
	f.settings.Outcome = f.watch.outcome()
	f.report = health.Assess(seen, f.settings, f.report)

	var controlPlane []health.Node
	if seen.ControlPlane != nil {
		controlPlane = health.AssessControlPlane(*seen.ControlPlane, f.settings.Rolling).Nodes
	}
	f.report.Census = health.TakeCensus(seen.State, f.observed.At, seen.Kubernetes.Nodes, controlPlane)

	if len(seen.Kubernetes.Pods) > 0 {
		f.namespaces = seen.Kubernetes.CriticalNamespaces()
	}
	return f
}

// listLaunchingGroups returns the groups that lack an instance because of the plan. It leaves out the rollouts that tag their
// group when its turn comes: those of the control plane, and those with a new launch template.
func listLaunchingGroups(result Result) (groups []topology.Ref) {
	if !result.Mode.AppliesPlan() {
		return nil
	}

	for _, change := range result.Planned.Plan.Changes {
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
	deletionStarted := result.Mode == input.ModeTeardown || planned.Identity.DeletionBegan()
	switch {
	case planned.Restore.Running().IsSet():
		return planned.Restore.Running()
	case planned.IsDeleted():
		return condition.Of(condition.ClusterDeleted,
			"left", describeRemains(planned.State.Leftovers),
			"store", planned.Cluster.ConfigBase,
		)
	case planned.Plan.IsTeardown() && deletionStarted:
		return condition.Of(condition.ClusterEnds)
	case planned.Stopped():
		return condition.Of(condition.ClusterStopped)
	case planned.Plan.Stops() && result.Mode.AppliesPlan():
		return condition.Of(condition.ClusterStops)
	}
	return condition.Condition{}
}

// withStoredJoins returns the facts with what the record knows of instances that never joined.
func (f healthFacts) withStoredJoins(stored records.Rollout) healthFacts {
	// Probes count failed joins too, and store nothing. So the record is only where a process begins.
	f.storedJoins = stored.FailedJoins
	if f.report.FailedJoins == nil {
		f.report.FailedJoins = stored.FailedJoins
	}
	return f
}

// saveFailedJoins stores the failed joins of the health report for the next process, and for quorate check. A failure is only
// logged, and the next reconcile tries again.
func (run reconcileRun) saveFailedJoins(ctx context.Context, mode input.Mode, facts healthFacts) {
	failed := facts.report.FailedJoins
	if mode == input.ModePlanOnly || cmp.Equal(failed, facts.storedJoins, cmpopts.EquateEmpty()) {
		return
	}

	if err := run.planner.Store.SaveFailedJoins(ctx, run.Cluster, failed); err != nil {
		run.cfg.Log.Warn("a restart may forget which instances did not join", "cluster", run.Cluster.Name, "error", err)
	}
}

// healthCache stores health facts by cluster name and location, so that a commit with a mistyped region does not overwrite them.
type healthCache struct {
	mu    sync.Mutex
	facts map[healthKey]healthFacts
}

type healthKey struct{ name, region, configBase string }

func keyOf(c desired.Cluster) healthKey {
	return healthKey{name: c.Name, region: c.Region, configBase: c.ConfigBase}
}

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

	key := keyOf(c)
	if h.facts[key].report.ObservedAt.Equal(before.report.ObservedAt) {
		h.facts[key] = facts
	}
	return h.facts[key].report
}

// forget drops the facts of a cluster at all its locations.
func (h *healthCache) forget(cluster string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.facts, func(key healthKey, _ healthFacts) bool { return key.name == cluster })
}

// Forget drops the cached health of a cluster that is no longer managed.
func (r *Reconciler) Forget(cluster string) { r.health.forget(cluster) }

// rememberHealth caches the facts of a reconcile that has ended.
func (r *Reconciler) rememberHealth(cluster desired.Cluster, result Result, facts healthFacts) {
	if result.Status.Reconcile.Finished {
		facts.settings.Intent.Changing = false
	}
	r.health.put(cluster, facts)
}
