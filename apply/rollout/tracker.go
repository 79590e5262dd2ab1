package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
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
	// overdue has, by group, the problem that has exceeded its time limit.
	overdue map[topology.Ref]Cause
	// stranded says what has not recovered, for each affected instance in [Removal.Drains].
	stranded map[string]Problem
	// workloads has the movable pods of this observation.
	workloads map[string]*workload
	// evicting has the names of the pods that this reconcile evicts, and claimed the IDs of the instances that it begins to drain.
	evicting, claimed map[string]bool
}

// Prefixes of the keys under which the health of checks, addons and evicted pods is tracked. Instances and workloads have none.
const (
	checkPrefix    = "check/"
	addonPrefix    = "addon/"
	balancerPrefix = "load-balancer/"
	evictedPrefix  = "evicted/"
)

// NeedsAddons reports whether the observation for [Track] must include the installed addons.
func (r Record) NeedsAddons(in input.Cluster) bool {
	tracksAddons := r.Active && len(r.Addons) > 0
	changesAddons := in.Mode.AppliesPlan() && !maps.Equal(diff.AddonHashes(in.Want), diff.AddonHashes(in.Have()))
	return tracksAddons || changesAddons || needsKarpenterAddon(in.Plan)
}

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

// isTouched reports whether a failure of the instance may be due to the rollout. As in kops, the nodes of other worker groups
// do not count. actual/health still reports them.
func (t *Tracker) isTouched(instance topology.Instance) bool {
	if !t.Record.Active || t.Record.TouchesAll {
		return true
	}
	return instance.Role != topology.Worker || t.Record.Touched[instance.Owner()]
}

// restartTimers restarts the time limits of all drains and of the matching watches. A watch tracks a subject that is new or has
// failed, until it is healthy.
func (t *Tracker) restartTimers(matches func(id string) bool) {
	for id, watch := range t.Record.Watches {
		if matches(id) {
			watch.Since = t.in.At
			watch.Successes = 0
		}
	}
	for _, drain := range t.Record.Removal.Drains {
		drain.FailingSince = time.Time{}
	}
}

// findProblems fills in t.problems with the regressions of this observation, and t.warnings with the failures that are in the
// baseline.
func (t *Tracker) findProblems() {
	failures := slices.DeleteFunc(health.Validate(t.cluster()), func(failure health.Failure) bool {
		ignored := t.isIgnored(failure.Instance.ID) || t.isIgnored(failure.Pod.Workload)
		unschedulableByDesign := failure.Instance.ID == "" && !t.wantsWorkers()
		return ignored || unschedulableByDesign
	})
	regressions, known := t.Record.Baseline.splitFailures(failures)

	for _, failure := range known {
		t.warnings = append(t.warnings, failure.Summary.Short)
	}
	for _, failure := range regressions {
		isNodeSpecific := failure.Instance.ID != "" && (failure.Pod.Name == "" || failure.Pod.PerNode)
		switch {
		case !isNodeSpecific:
			t.addProblem(failure.Pod.Workload, newProblem(failure))
		case t.isTouched(failure.Instance):
			t.addProblem(failure.Instance.ID, newProblem(failure))
		}
	}

	if t.Record.Active {
		t.findTargetProblems()
	}
	t.findEvictedProblems()
	t.findAddonProblems()
	t.findCheckProblems()
}

func newProblem(failure health.Failure) Problem {
	return Problem{
		Text:     failure.Summary.Whole,
		Short:    failure.Summary.Short,
		IgnoreAs: cmp.Or(failure.Pod.Workload, failure.Instance.ID),
		Node:     failure.Pod.Name == "",
		Starting: !failure.Pod.IsCrashing(),
	}
}

// addProblem records a problem, unless the subject already has one or the problem is ignored.
func (t *Tracker) addProblem(id string, problem Problem) {
	if _, has := t.problems[id]; !has && !t.isIgnored(problem.IgnoreAs) {
		t.problems[id] = problem
	}
}

// isIgnored reports whether quorate.dev/ignore-health lists the subject.
func (t *Tracker) isIgnored(id string) bool { return id != "" && slices.Contains(t.plan.ignored, id) }

// wantsWorkers reports whether the cluster should have any worker. Without workers, pods such as CoreDNS cannot be scheduled.
func (t *Tracker) wantsWorkers() bool {
	hasWorkers := func(group trackedGroup) bool {
		return group.Role == topology.Worker && max(group.Min, group.Desired) > 0
	}
	isKarpenterNode := func(instance topology.Instance) bool { return instance.NodePool != "" && !instance.IsGone() }
	return slices.ContainsFunc(t.plan.groups, hasWorkers) || slices.ContainsFunc(t.in.Instances, isKarpenterNode)
}

// findAddonProblems records a problem for each changed addon that the control plane has not applied yet.
func (t *Tracker) findAddonProblems() {
	if !t.wantsWorkers() {
		return // kops records an addon only when its pods run
	}

	for name, addon := range t.Record.Addons {
		problem := Problem{
			Text:     "addon " + name + " has not been applied by the control plane",
			Short:    "addon " + name + " is not applied",
			IgnoreAs: addonPrefix + name,
		}
		if err := t.in.Kubernetes.AddonsErr; err != nil {
			problem.Text = "addon " + name + ": " + err.Error()
			problem.Short = err.Error()
			problem.Unknown = true
		}
		if problem.Unknown || !addon.isApplied(t.in.Kubernetes.Addons[name]) {
			t.addProblem(problem.IgnoreAs, problem)
		}
	}
}

// isUnvalidated reports whether an instance was launched during the rollout, and has not yet been seen healthy
// [requiredSuccesses] times in a row.
func (t *Tracker) isUnvalidated(id string) bool {
	_, exists := t.instances[id]
	return exists && !t.Record.Baseline.Instances[id] && !t.Record.Validated[id]
}

// isInstance reports whether a subject is an instance ID. All other subjects contain a slash.
func isInstance(id string) bool { return !strings.Contains(id, "/") }

// watchStart returns when the time limit of a newly failing subject begins. For an instance that has just launched, that is
// its launch time. Repairs also count from the launch, and would otherwise halt the rollout before the cause is recorded.
func (t *Tracker) watchStart(id string) time.Time {
	launched := t.instances[id].Launched
	if t.isUnvalidated(id) && t.in.At.Sub(launched) < time.Minute {
		return launched
	}
	return t.in.At
}

// updateWatches resets the watch of each failing subject, and counts a success for every other watch. It ends the watches that
// have enough successes or whose instance is gone.
func (t *Tracker) updateWatches() {
	record := &t.Record
	for id, problem := range t.problems {
		watch := record.Watches[id]
		switch {
		case watch == nil:
			watch = &Watch{Since: t.watchStart(id)}
		case watch.Problem.Unknown != problem.Unknown: // the time in which it was unknown does not count against it
			watch = &Watch{Since: t.in.At}
		}
		watch.Successes = 0
		watch.Problem = problem
		record.Watches[id] = watch
	}

	for id, watch := range record.Watches {
		if _, failing := t.problems[id]; !failing {
			watch.Successes++
		}
		if watch.Successes >= requiredSuccesses && t.isUnvalidated(id) {
			record.Validated[id] = true
		}

		_, exists := t.instances[id]
		instanceGone := isInstance(id) && !exists
		if watch.Successes >= requiredSuccesses || instanceGone {
			delete(record.Watches, id)
		}
	}

	maps.DeleteFunc(record.Validated, func(id string, _ bool) bool { return t.instances[id].ID == "" })

	// A workload has finished moving once it has recovered, and none of its pods is left to evict.
	draining := t.workloadsOn(func(node kube.Node) bool { return !node.Draining.IsZero() })
	maps.DeleteFunc(record.Moving, func(workload string, _ bool) bool {
		return record.Watches[evictedPrefix+workload] == nil && !draining[workload]
	})
}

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

// timeLimit returns when the time limit of a watched subject began, and when it ends. Workloads and checks get the longest
// limit among the groups that are rolling.
func (t *Tracker) timeLimit(id string) (since, until time.Time) {
	instance := t.instances[id]
	group := t.groupOf(instance)

	limit := group.Limit
	if !isInstance(id) && len(t.plan.groups) > 0 {
		limit = longestLimit(t.plan.groups)
	}

	// Outside a rollout, a failing subject has no watch.
	since = instance.Launched
	if watch := t.Record.Watches[id]; watch != nil && !watch.Since.IsZero() {
		since = watch.Since
	}

	if t.isUnvalidated(id) && instance.Template == group.Template {
		// The template's time limit is for joining. It never shortens the time of the pods on a node that has joined.
		if start := group.Backstop.ReadySince(since); start.After(since) || t.problems[id].Node {
			since = start
		}
	}
	return since, since.Add(limit)
}

// longestLimit returns the longest time limit among the groups that are rolling, or among all if none is. groups must not be empty.
func longestLimit(groups []trackedGroup) time.Duration {
	rolling := slices.DeleteFunc(slices.Clone(groups), func(group trackedGroup) bool { return !group.RolloutStarted })
	if len(rolling) > 0 {
		groups = rolling
	}
	return slices.MaxFunc(groups, func(a, b trackedGroup) int { return cmp.Compare(a.Limit, b.Limit) }).Limit
}

// isOverdue reports whether the subject is failing and has exceeded its time limit. A subject whose state is unknown is never
// overdue.
func (t *Tracker) isOverdue(id string) bool {
	problem, failing := t.problems[id]
	if !failing || problem.Unknown {
		return false
	}

	// An instance is late from the same moment as in [input.Group.IsLate]. Otherwise its group would halt without a cause.
	_, until := t.timeLimit(id)
	return t.in.At.After(until) || (problem.Node && t.in.At.Equal(until))
}

// findCauses finds, for each rolling group, the evidence against its new nodes that rolls it back. A group that has halted
// keeps its recorded cause.
func (t *Tracker) findCauses() {
	for _, group := range t.plan.groups {
		if !group.RolloutStarted {
			continue
		}

		cause := t.findInstanceCause(group)
		t.overdue[group.Ref] = cause
		if !group.Halted {
			t.Record.Causes[group.Ref] = cause
		}
	}

	maps.DeleteFunc(t.Record.Causes, func(_ topology.Ref, c Cause) bool { return !c.Exists() })
}

// findInstanceCause returns a cause if more of the group's new instances are overdue than healthy, which points to the launch
// template. One bad instance beside a good one is more likely bad hardware.
func (t *Tracker) findInstanceCause(group trackedGroup) Cause {
	var overdue []string
	healthy := 0
	for _, instance := range topology.ActiveInstances(group.Ref, t.in.Instances) {
		isNew := instance.Template == group.Template && !t.Record.Baseline.Instances[instance.ID]
		if !isNew {
			continue
		}

		_, failing := t.problems[instance.ID]
		switch {
		case t.isOverdue(instance.ID):
			overdue = append(overdue, instance.ID)
		case t.Record.Validated[instance.ID] && !failing:
			healthy++
		}
	}
	if len(overdue) <= healthy {
		return Cause{}
	}

	id := slices.Min(overdue)
	since, _ := t.timeLimit(id)
	return Cause{Problem: t.problems[id], Instance: id, Since: since}
}

// isFromEarlierCommit reports whether an earlier commit of this rollout launched the instance, and the plan replaces it again.
// An instance with a launch template from the baseline counts only if it is failing.
func (t *Tracker) isFromEarlierCommit(instance topology.Instance) bool {
	baseline := t.Record.Baseline
	_, failing := t.problems[instance.ID]
	isReplacedAgain := t.plan.old[instance.ID] && !baseline.Instances[instance.ID]
	return isReplacedAgain && (!baseline.Templates[instance.Template] || failing)
}
