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

	in        trackerInput
	instances map[string]topology.Instance // the cluster's member instances, by ID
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

// NeedsAddons reports whether the observation for [Track] must include the installed addons.
func (r Record) NeedsAddons(in input.Cluster) bool {
	tracksAddons := r.Active && len(r.Addons) > 0
	changesAddons := in.Mode.AppliesPlan() && !maps.Equal(diff.AddonHashes(in.Want), diff.AddonHashes(in.Have()))
	return tracksAddons || changesAddons || needsKarpenterAddon(in.Plan)
}

// IsTracking reports whether the tracker comes from [Track], so that its record is to be saved.
func (t *Tracker) IsTracking() bool { return t.instances != nil }

func newTracker(record Record, in trackerInput) *Tracker {
	t := &Tracker{
		Record:    record,
		in:        in,
		instances: map[string]topology.Instance{},
		problems:  map[string]Problem{},
		overdue:   map[topology.Ref]Cause{},
		stranded:  map[string]Problem{},
		evicting:  map[string]bool{},
		claimed:   map[string]bool{},
	}
	for _, m := range in.Members() {
		t.instances[m.ID] = m
	}
	t.workloads = t.indexWorkloads()

	t.syncRollout()
	for id := range t.instances {
		if t.Record.Active && t.isUnvalidated(id) && t.Record.Watches[id] == nil {
			t.Record.Watches[id] = &Watch{}
		}
	}

	if in.Err != nil {
		// No worker can join while the API is down.
		t.restartTimers(func(id string) bool { return t.instances[id].Role != topology.ControlPlane })
		return t
	}

	if !t.Record.Baseline.Observed {
		t.Record.Baseline.recordFailures(in.Cluster, in.Checks)
		t.Record.Baseline.Ready = t.listShortWorkloads()
		t.Record.Baseline.Balancers = t.listHealthyBalancers()
	}

	// The problems come first: the watches follow from them, and the canaries and causes from the watches.
	t.findProblems()
	if t.Record.Active {
		t.recordWaveSizes()
		t.updateWatches()
		t.creditMovedPods()
		t.updateRemoval()
		t.updateCanaries()
		t.findCauses()
	}
	return t
}

// syncRollout starts a new record if a rollout begins, and restarts the attempt after a new commit or a retry. It also records
// the groups and addons that the plan changes.
func (t *Tracker) syncRollout() {
	record := &t.Record
	in := t.in

	appliesChanges := in.AppliesPlan && in.HasChanges
	starts := appliesChanges && (!record.Active || in.CreatesCluster)
	firstSeen := !record.Active && !record.Baseline.Observed
	if starts || firstSeen {
		*record = Record{Active: starts, Digest: in.Digest, Baseline: newBaseline(in.Instances, in.Groups)}
		record.Baseline.Observed = in.CreatesCluster // a new cluster has an empty baseline, so every failure counts
	}

	record.initMaps()
	if !record.Active || !in.AppliesPlan {
		return
	}

	if record.Digest != in.Digest || in.Retries {
		record.Digest = in.Digest
		t.restartTimers(func(id string) bool { return !t.isUnvalidated(id) })
		for _, w := range record.Watches {
			w.Inherited = true
		}
		clear(record.Canaries)
		maps.DeleteFunc(record.Causes, func(group topology.Ref, _ Cause) bool { return !t.findGroup(group).Halted })
	}

	record.Bake = in.Bake
	if t.isIgnored(bakeSubject) {
		record.Bake = 0
	}

	t.recordAddons()
	t.recordGroups()
}

// recordGroups records the groups that the plan changes.
func (t *Tracker) recordGroups() {
	record := &t.Record
	record.TouchesAll = record.TouchesAll || t.in.TouchesAll || t.in.CreatesCluster || len(record.Addons) > 0
	for _, g := range t.in.Groups {
		if g.Changes || g.ReplacesInstances {
			record.Touched[g.Ref] = true
		}
		if _, noted := record.Groups[g.Ref]; g.ReplacesInstances && !noted {
			record.Groups[g.Ref] = len(topology.ActiveInstances(g.Ref, t.in.Instances))
		}
	}
}

// isTouched reports whether a failure of the instance may be due to the rollout. As in kops, the nodes of other worker groups
// do not count. actual/health still reports them.
func (t *Tracker) isTouched(m topology.Instance) bool {
	record := t.Record
	return !record.Active || record.TouchesAll || m.Role != topology.Worker || record.Touched[m.Owner()]
}

// suspend treats health as unknown, and restarts all time limits. It is for a Kubernetes API that answers but rejects writes:
// its data is stale and no node can register, so the time must not count against any instance.
func (t *Tracker) suspend(why error) {
	t.in.Err = why
	clear(t.problems)
	clear(t.overdue)
	t.restartTimers(func(string) bool { return true })
}

// restartTimers restarts the time limits of all drains and of the matching watches. A watch tracks a subject that is new or has
// failed, until it is healthy.
func (t *Tracker) restartTimers(matches func(id string) bool) {
	for id, w := range t.Record.Watches {
		if matches(id) {
			w.Since = t.in.At
			w.Successes = 0
		}
	}
	for _, d := range t.Record.Removal.Drains {
		d.FailingSince = time.Time{}
	}
}

// recordAddons records each addon whose desired manifest has changed, and forgets the addons that are no longer desired.
func (t *Tracker) recordAddons() {
	addons := t.Record.Addons
	in := t.in
	maps.DeleteFunc(addons, func(name string, _ Addon) bool { return in.WantedAddons[name] == "" })

	for name, want := range in.WantedAddons {
		previous := in.StoredAddons[name]
		if recorded, ok := addons[name]; ok {
			previous = recorded.Want
		}

		// Karpenter's entry in the channel changes late, so no plan has both its old and its new hash.
		isAwaited := name == topology.KarpenterAddon && in.NeedsKarpenterAddon && in.InstalledAddons[name] != want
		if previous != want || isAwaited {
			addons[name] = Addon{Before: cmp.Or(in.InstalledAddons[name], in.StoredAddons[name]), Want: want}
		}
	}
}

// findProblems fills in t.problems with the regressions of this observation, and t.warnings with the failures that are in the
// baseline.
func (t *Tracker) findProblems() {
	failures := slices.DeleteFunc(health.Validate(t.in.Cluster), func(failure health.Failure) bool {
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
func (t *Tracker) addProblem(id string, p Problem) {
	if _, has := t.problems[id]; !has && !t.isIgnored(p.IgnoreAs) {
		t.problems[id] = p
	}
}

// isIgnored reports whether quorate.dev/ignore-health lists the subject.
func (t *Tracker) isIgnored(id string) bool { return id != "" && slices.Contains(t.in.Ignore, id) }

// wantsWorkers reports whether the cluster should have any worker. Without workers, pods such as CoreDNS cannot be scheduled.
func (t *Tracker) wantsWorkers() bool {
	return slices.ContainsFunc(t.in.Groups, func(g trackedGroup) bool { return g.Role == topology.Worker && max(g.Min, g.Desired) > 0 }) ||
		slices.ContainsFunc(t.in.Instances, func(m topology.Instance) bool { return m.NodePool != "" && !m.IsGone() })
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
		if t.in.AddonsErr != nil {
			problem.Text = "addon " + name + ": " + t.in.AddonsErr.Error()
			problem.Short = t.in.AddonsErr.Error()
			problem.Unknown = true
		}
		if problem.Unknown || !addon.isApplied(t.in.InstalledAddons[name]) {
			t.addProblem(problem.IgnoreAs, problem)
		}
	}
}

// findCheckProblems records a problem for each user check that is unknown or has started to fail.
func (t *Tracker) findCheckProblems() {
	if !t.in.AppliesPlan { // the checks were not evaluated, so each keeps its last result
		for id, watch := range t.Record.Watches {
			if strings.HasPrefix(id, checkPrefix) {
				t.addProblem(id, watch.Problem)
			}
		}
		return
	}

	for _, check := range t.in.Checks {
		text := "check " + check.Name + ": " + check.Message
		switch {
		case check.State == CheckPassing:
		case check.State == CheckFailing && t.Record.Baseline.Failing[check.id()] > 0:
			t.warnings = append(t.warnings, text)
		default:
			t.addProblem(check.id(), Problem{Text: text, Short: text, IgnoreAs: check.id(), Unknown: check.State == CheckUnknown})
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
	draining := t.workloadsOn(func(n kube.Node) bool { return !n.Draining.IsZero() })
	maps.DeleteFunc(record.Moving, func(workload string, _ bool) bool {
		return record.Watches[evictedPrefix+workload] == nil && !draining[workload]
	})
}

// groupOf returns the group that the instance belongs to or was detached from. For an instance without a group,
// only the default time limit is set.
func (t *Tracker) groupOf(m topology.Instance) trackedGroup {
	return t.findGroup(m.Owner())
}

// findGroup returns the desired group with that reference. If there is none, only the default time limit is set.
func (t *Tracker) findGroup(ref topology.Ref) trackedGroup {
	if i := slices.IndexFunc(t.in.Groups, func(g trackedGroup) bool { return g.Ref == ref }); i >= 0 {
		return t.in.Groups[i]
	}
	return trackedGroup{Limit: topology.DefaultReadyWithin}
}

// updateCanaries counts how long each canary's replacement has been healthy, and resets that time if it is not. The canary
// succeeds once the time reaches the configured bake time.
func (t *Tracker) updateCanaries() {
	if !t.in.AppliesPlan && t.Record.Bake > 0 {
		return // the checks are not evaluated
	}

	for role, canary := range t.Record.Canaries {
		_, exists := t.instances[canary.Instance]
		members := topology.ActiveInstances(canary.Group, t.in.Instances)
		group := t.findGroup(canary.Group)

		// If the old instance was detached before the record began, its replacement is in the baseline and is never validated.
		replaced := !t.awaitGroupSize(group, 0).IsSet() ||
			slices.ContainsFunc(members, func(m topology.Instance) bool { return t.Record.Validated[m.ID] && !t.in.Old[m.ID] })

		switch {
		case canary.Passed:
		case exists && t.in.Nodes[canary.Instance].Draining.IsZero(), group.Desired == 0 && len(members) == 0:
			delete(t.Record.Canaries, role) // its node was returned to service, or its group is gone; the next drain picks a new canary
		case exists || !replaced || len(t.replacementBlockers(topology.Instance{})) > 0:
			canary.HealthySince = time.Time{}
		default:
			canary.HealthySince = cmp.Or(canary.HealthySince, t.in.At)
			canary.Passed = t.in.At.Sub(canary.HealthySince) >= t.Record.Bake
		}
	}
}

// timeLimit returns when the time limit of a watched subject began, and when it ends. Workloads and checks get the longest
// limit among the groups that are rolling.
func (t *Tracker) timeLimit(id string) (since, until time.Time) {
	instance := t.instances[id]
	limit := t.groupOf(instance).Limit
	if !isInstance(id) && len(t.in.Groups) > 0 {
		groups := slices.DeleteFunc(slices.Clone(t.in.Groups), func(g trackedGroup) bool { return !g.RolloutStarted })
		if len(groups) == 0 {
			groups = t.in.Groups
		}
		limit = slices.MaxFunc(groups, func(a, b trackedGroup) int { return cmp.Compare(a.Limit, b.Limit) }).Limit
	}

	since = cmp.Or(t.Record.Watches[id].Since, instance.Launched)
	if g := t.groupOf(instance); t.isUnvalidated(id) && instance.Template == g.Template {
		// The template's time limit is for joining. It never shortens the time of the pods on a node that has joined.
		if start := g.Backstop.ReadySince(since); start.After(since) || t.problems[id].Node {
			since = start
		}
	}
	return since, since.Add(limit)
}

// isOverdue reports whether the subject is failing and has exceeded its time limit. A subject whose state is unknown is never
// overdue.
func (t *Tracker) isOverdue(id string) bool {
	if p, failing := t.problems[id]; !failing || p.Unknown {
		return false
	}

	// An instance is late from the same moment as in [input.Group.IsLate]. Otherwise its group would halt without a cause.
	_, until := t.timeLimit(id)
	return t.in.At.After(until) || (t.problems[id].Node && t.in.At.Equal(until))
}

// findCauses finds, for each rolling group, the evidence against its new nodes that rolls it back. A group that has halted
// keeps its recorded cause.
func (t *Tracker) findCauses() {
	for _, group := range t.in.Groups {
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
		_, failing := t.problems[instance.ID]
		switch {
		case instance.Template != group.Template || t.Record.Baseline.Instances[instance.ID]:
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
func (t *Tracker) isFromEarlierCommit(m topology.Instance) bool {
	b := t.Record.Baseline
	_, failing := t.problems[m.ID]
	isReplacedAgain := t.in.Old[m.ID] && !b.Instances[m.ID]
	return isReplacedAgain && (!b.Templates[m.Template] || failing)
}
