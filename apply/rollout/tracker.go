package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A Tracker is the stored state of a rollout, updated with one observation of the cluster. It tracks subjects: instances,
// workloads, addons and checks. It is not safe for concurrent use. The zero value, for a cluster without access to Kubernetes,
// allows everything.
type Tracker struct {
	// Record is to be stored before anything is changed, and again after [Tracker.RecordDrain] and [Tracker.Finish].
	Record Record
	// StoreFailure is why the record could not be read or saved.
	StoreFailure condition.Condition

	in     input.Cluster
	plan   planSummary
	checks Checks
	// healthErr is why the health of the nodes and pods is unknown.
	healthErr error

	// instances has the cluster's member instances, by ID.
	instances map[string]topology.Instance
	// problems has the regressions of this observation, by subject: the failures that did not exist before the rollout.
	problems map[string]Problem
	// warnings describes the failures that are in the baseline, the state of the cluster before the rollout.
	warnings []string
	// strays describes the failing pods of evicted workloads that no drain answers for.
	strays []string
	// overdue has, by group, the problem that has exceeded its time limit.
	overdue map[topology.Ref]Cause
	// stranded says what has not recovered, for each affected instance in [Removal.Drains].
	stranded map[string]Problem
	// ledger compares [Record.Workloads] with the pods.
	ledger eviction.Ledger
	// claimed has the IDs of the instances that this reconcile begins to drain.
	claimed map[string]bool
}

// Prefixes of the keys under which the health of checks, addons, evicted pods and relabeled nodes is tracked. Instances and
// workloads have none.
const (
	checkPrefix    = "check/"
	addonPrefix    = "addon/"
	balancerPrefix = "load-balancer/"
	evictedPrefix  = "evicted/"
	labelsPrefix   = "labels/"
)

// IsTracking reports whether the tracker comes from [Track], so that its record is to be saved.
func (t *Tracker) IsTracking() bool { return t.instances != nil }

// cluster returns the observed instances, nodes and pods.
func (t *Tracker) cluster() health.Cluster { return health.ClusterOf(t.in.Observation) }

// nodes returns the observed nodes, by instance ID.
func (t *Tracker) nodes() map[string]kube.Node { return t.in.Kubernetes.Nodes.ByInstance }

// node returns the node of an instance, or zero if it has none.
func (t *Tracker) node(id string) kube.Node { return t.nodes()[id] }

// isDraining reports whether the drain of an instance has begun.
func (t *Tracker) isDraining(id string) bool { return !t.node(id).Draining.IsZero() }

// isIgnored reports whether quorate.dev/ignore-health lists the subject.
func (t *Tracker) isIgnored(id string) bool { return id != "" && slices.Contains(t.plan.ignored, id) }

// isInstance reports whether a subject is an instance ID. All other subjects contain a slash.
func isInstance(id string) bool { return !strings.Contains(id, "/") }

// groupOf returns the group that the instance belongs to or was detached from. For an instance without a group,
// only the default time limit is set.
func (t *Tracker) groupOf(instance topology.Instance) trackedGroup {
	return t.findGroup(instance.Owner())
}

// findGroup returns the desired group with that reference. If there is none, only the default time limit is set.
func (t *Tracker) findGroup(ref topology.Ref) trackedGroup {
	if i := slices.IndexFunc(t.plan.groups, func(g trackedGroup) bool { return g.Ref == ref }); i >= 0 {
		return t.plan.groups[i]
	}
	return trackedGroup{Limit: topology.DefaultReadyWithin}
}

// isFromEarlierCommit reports whether an earlier commit of this rollout launched the instance, and the plan replaces it again.
// An instance with a launch template from the baseline counts only if it is failing.
func (t *Tracker) isFromEarlierCommit(instance topology.Instance) bool {
	baseline := t.Record.Baseline
	_, failing := t.problems[instance.ID]
	isReplacedAgain := t.plan.old[instance.ID] && !baseline.Instances[instance.ID]
	return isReplacedAgain && (!baseline.Templates[instance.Template] || failing)
}

// healthUnknown returns the condition for a Kubernetes API that could not be read. t.healthErr must be set.
func (t *Tracker) healthUnknown() condition.Condition {
	return condition.Of(condition.HealthUnknown, "why", printable.WithoutDialErrors(t.healthErr.Error()))
}
