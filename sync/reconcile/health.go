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
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

// healthFacts caches a cluster's latest health report, and the data that a probe, a health check between reconciles, needs to
// check it again without calling AWS. Cached values are replaced, never modified.
type healthFacts struct {
	report health.Report
	// cluster has only the settings that are needed to connect to it.
	cluster desired.Cluster
	// awsReadAt is when instances, groups and controlPlane were read. controlPlane is nil if there is nothing to probe.
	awsReadAt    time.Time
	instances    []topology.Instance
	groups       []topology.AutoScalingGroup
	desired      map[topology.Ref]int
	controlPlane *controlplane.Status
	// podNamespaces are the namespaces with system-critical pods. It is empty until all pods have been listed once.
	podNamespaces []string
	failingCheck  condition.Condition
	intent        health.Intent
	// changesControlPlane is set if the plan removes or adds a control-plane node. The effect shows in the next observation.
	changesControlPlane bool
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

// assessResult computes the cluster's health from what a reconcile has already observed. If that is not enough, it returns last
// and false.
func (p Planner) assessResult(ctx context.Context, r Result, last healthFacts) (facts healthFacts, ok bool) {
	planned := r.Planned
	facts = last.withAWS(planned.Cluster, planned.State, r.Report.Status, planned.At)
	if r.Err == nil {
		facts.failingCheck = r.Report.Health.FailingCheck
		facts.intent = health.Intent{Changing: isChanging(r)}
		facts.changesControlPlane = r.Mode.AppliesPlan() && slices.ContainsFunc(planned.Plan.Changes, changesControlPlane)
		facts.intent.ReplacesControlPlane = facts.changesControlPlane || last.changesControlPlane
	}
	if errors.Is(r.Err, lease.ErrHeld) { // another process, such as quorate apply, is changing the cluster
		facts.intent.Changing = true
	}
	if downtime := plannedDowntime(r); downtime.Code != "" || r.Err == nil {
		facts.intent.Downtime = downtime // if planning failed, an earlier stop or deletion still counts
	}
	facts.intent = withRolloutMarks(facts.intent, planned.State)

	hasControlPlane := len(topology.ControlPlaneGroups(planned.State.Topology)) > 0
	switch {
	case planned.State.Bindings == nil:
		return last, false // AWS was not observed
	case facts.intent.Downtime.Code != "", facts.controlPlane != nil:
	case !hasControlPlane && r.Err != nil:
		return last, false // the credentials may be those of another account
	case hasControlPlane && p.CanProbeEtcd:
		return last, false
	}
	return p.assessHealth(ctx, facts, r.Report.Status, r.Report.Pods), true
}

// isChanging reports whether a change is being applied, or has not been verified yet.
func isChanging(r Result) bool {
	if r.Report.Health.RolloutActive {
		return true
	}
	isNewCommit := r.Planned.Drift != nil && !r.Planned.Drift.PreviouslyApplied
	return r.Mode.AppliesPlan() && (isNewCommit || !r.Planned.Plan.Empty())
}

func changesControlPlane(c diff.Change) bool {
	group, isGroup := c.Want.(topology.AutoScalingGroup)
	switch {
	case c.Member != nil:
		return true
	case !isGroup || group.Role != topology.ControlPlane:
		return false
	}
	return c.Effect == diff.Create || c.Effect == diff.Roll
}

// plannedDowntime returns why the cluster is expected to be down: a restore, a deletion or a stop. Otherwise it returns zero.
func plannedDowntime(r Result) condition.Condition {
	p := r.Planned
	deletionStarted := r.Mode == Teardown || p.Identity.DeletionBegan() || p.IsDeleted()
	switch {
	case p.Restoring().Code != "":
		return p.Restoring()
	case p.Plan.IsTeardown() && deletionStarted:
		return condition.Of(condition.ClusterEnds)
	case p.Stopped():
		return condition.Of(condition.ClusterStopped)
	case p.Plan.Stops() && r.Mode.AppliesPlan():
		return condition.Of(condition.ClusterStops)
	}
	return condition.Condition{}
}

// withRolloutMarks adds to intent, which describes the disruption that Quorate causes on purpose, the active rollouts that are
// recorded in Auto Scaling group tags, whichever process started them.
func withRolloutMarks(intent health.Intent, state actual.State) health.Intent {
	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		marks := repair.ParseMarks(state.Facts.Marks[group.Ref()])
		if !marks.RolledFrom.IsSet() || marks.Halt.IsSet() {
			continue
		}
		intent.Changing = true
		if group.Role == topology.ControlPlane {
			intent.ReplacesControlPlane = true
		}
	}
	return intent
}

// withAWS returns the facts with a new observation of AWS. seen is the control plane's status, and may be nil.
func (f healthFacts) withAWS(c desired.Cluster, state actual.State, seen *controlplane.Status, at time.Time) healthFacts {
	f.cluster = c.Settings().Cluster()
	f.awsReadAt = at
	f.instances = state.Instances
	f.desired = state.Facts.Desired
	f.groups = nil
	for _, g := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		f.groups = append(f.groups, topology.AutoScalingGroup{Name: g.Name, Role: g.Role, Min: g.Min})
	}
	f.controlPlane = nil
	if seen != nil && len(seen.Nodes) > 0 && f.hasControlPlane() {
		f.controlPlane = new(seen.Compact())
	}
	return f
}

func (f healthFacts) hasControlPlane() bool {
	return slices.ContainsFunc(f.groups, func(g topology.AutoScalingGroup) bool { return g.Role == topology.ControlPlane })
}

// assessHealth returns the facts with a new health report. seen is the control plane's status with the Kubernetes nodes, and may
// be nil if f has no control plane. If pods is nil, they are listed from Kubernetes.
func (p Planner) assessHealth(ctx context.Context, f healthFacts, seen *controlplane.Status, pods []kube.Pod) healthFacts {
	o := health.Observation{Cluster: health.Cluster{At: p.Now()}, NoEtcdAccess: true}
	if f.controlPlane != nil {
		o = seen.Observation()
		o.At = p.Now()
		o.NoEtcdAccess = !p.CanProbeEtcd && !seen.HasHealthyMember()
	}
	o.Instances = f.instances
	o.Groups = f.groups
	o.Desired = f.desired
	o.Rolling = f.cluster.Rolling
	o.FailingCheck = f.failingCheck
	o.Intent = f.intent
	o.NoKubernetesAccess = !p.Watcher.HasKubernetes()
	if o.Nodes != nil && o.KubernetesError == "" {
		var err error
		o.Pods, o.Workloads, err = p.readSystemPods(ctx, f.podNamespaces, pods)
		if err != nil {
			o.KubernetesError = err.Error()
		}
	}
	if len(o.Pods) > 0 {
		f.podNamespaces = listCriticalNamespaces(o.Pods, o.Workloads)
	}
	f.report = health.Assess(o, f.report)
	return f
}

// readSystemPods returns the pods and the critical workloads of the namespaces, or of all if there are none. It lists the pods
// only if known is nil.
func (p Planner) readSystemPods(ctx context.Context, namespaces []string, known []kube.Pod) ([]kube.Pod, []kube.Workload, error) {
	workloads, err := p.Watcher.ListCriticalWorkloads(ctx, namespaces...)
	if err != nil || known != nil {
		return known, workloads, err
	}
	pods, err := p.Watcher.ListPods(ctx, namespaces...)
	return pods, workloads, err
}

// listCriticalNamespaces returns kube-system and the namespaces that have or want system-critical pods. Later probes list only
// those.
func listCriticalNamespaces(pods []kube.Pod, workloads []kube.Workload) []string {
	namespaces := map[string]bool{"kube-system": true}
	for _, w := range workloads {
		namespaces[w.Namespace] = true
	}
	for _, pod := range pods {
		if pod.Critical {
			namespaces[pod.Namespace()] = true
		}
	}
	return slices.Sorted(maps.Keys(namespaces))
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
	if last.awsReadAt.IsZero() {
		return r.probeFirstTime(ctx, c)
	}
	planner, err := r.cfg.Backend.Planner(ctx, last.cluster)
	if err != nil {
		return last, err
	}
	if last.controlPlane == nil {
		return planner.assessHealth(ctx, last, nil, nil), nil // a new control plane is only discovered by a reconcile
	}
	seen := planner.Watcher.Refresh(ctx, *last.controlPlane)
	facts = planner.assessHealth(ctx, last, &seen, nil)
	if !needsAWS(last, facts.report, r.cfg.Now()) {
		return facts, nil
	}
	observed, err := planner.ObserveHealth(ctx, last.cluster)
	if err != nil {
		return facts, nil // etcd and Kubernetes are still worth reporting while AWS is down
	}
	fresh := planner.observeControlPlane(ctx, observed).Status
	if fresh == nil && len(topology.ControlPlaneGroups(observed.State.Topology)) > 0 {
		return facts, nil
	}
	last.intent = withRolloutMarks(last.intent, observed.State)
	return planner.assessHealth(ctx, last.withAWS(last.cluster, observed.State, fresh, observed.At), fresh, nil), nil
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
	return now.Sub(last.awsReadAt) > awsFactsMaxAge
}

// probeFirstTime observes a cluster that this process has not reconciled yet, using the stored settings of the last manifests
// that were allowed to proceed.
func (r *Reconciler) probeFirstTime(ctx context.Context, c desired.Cluster) (healthFacts, error) {
	result := Result{Mode: PlanOnly}
	planner, err := r.runWithoutPlan(ctx, Request{Cluster: c}, &result)
	if facts, ok := planner.assessResult(ctx, result, healthFacts{}); ok {
		return facts, nil
	}
	if err == nil {
		err = errors.New("its control plane cannot be read from AWS")
	}
	return healthFacts{}, err
}
