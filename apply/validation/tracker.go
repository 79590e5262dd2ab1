package validation

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Tracker is a [Record] brought up to date with one observation. It is not safe for concurrent use.
type Tracker struct {
	// Record is to be stored before anything is changed, and again after [Tracker.RecordDrain] and [Tracker.Finish].
	Record Record

	in        Input
	instances map[string]topology.Instance // the members, by id
	// problems are the regressions of this observation by subject, and warnings what was failing before.
	problems map[string]Problem
	warnings []string
	overdue  map[topology.Ref]Cause
	// stranded has, by instance in [Removal.Drains], one evicted pod that is not running again.
	stranded map[string]kube.Pod
}

// NeedsAddons reports whether [Input.InstalledAddons] must be read for this input.
func (r Record) NeedsAddons(in Input) bool {
	return r.Active && len(r.Addons) > 0 || in.Proceeds && !maps.Equal(in.WantedAddons, in.StoredAddons)
}

// Observe takes over the record, which the caller must not use again. It counts one success for everything that is healthy,
// so it is called once in a reconcile.
func Observe(r Record, in Input) *Tracker {
	t := &Tracker{Record: r, in: in, instances: map[string]topology.Instance{}, problems: map[string]Problem{}, overdue: map[topology.Ref]Cause{}, stranded: map[string]kube.Pod{}}
	for _, m := range in.Members() {
		t.instances[m.ID] = m
	}
	t.begin()
	for id := range t.instances {
		if t.Record.Active && t.isStarting(id) && t.Record.Watches[id] == nil {
			t.Record.Watches[id] = &Watch{}
		}
	}
	if in.Err != nil {
		t.restartTimers(func(id string) bool { return t.instances[id].Role != topology.ControlPlane }) // no worker can join now
		return t
	}
	if !t.Record.Baseline.Observed {
		t.Record.Baseline.recordFailures(in.Cluster, in.Checks)
	}
	t.findProblems()
	if t.Record.Active {
		t.updateWatches()
		t.updateRemoval()
		t.updateCanaries()
		t.findCauses()
	}
	return t
}

// begin starts a rollout if one is due, and notes what the plan adds to it.
func (t *Tracker) begin() {
	r := &t.Record
	in := t.in
	starts := in.Proceeds && in.Changes && (!r.Active || in.Creates)
	if firstSeen := !r.Active && !r.Baseline.Observed; starts || firstSeen {
		*r = Record{Active: starts, Digest: in.Digest, Baseline: newBaseline(in.Instances, in.Groups)}
		r.Baseline.Observed = in.Creates // nothing of a new cluster may fail
	}
	r.allocate()
	if !r.Active || !in.Proceeds {
		return
	}
	halted := slices.ContainsFunc(in.Groups, func(g Group) bool { return g.Halted })
	if (r.Digest != in.Digest || in.Retries) && !halted {
		r.Digest = in.Digest
		t.restartTimers(func(id string) bool { return !t.isStarting(id) })
		for _, w := range r.Watches {
			w.Inherited = true
		}
		clear(r.Canaries)
		clear(r.Causes)
	}
	if r.Bake = in.Bake; t.ignores(bakeSubject) {
		r.Bake = 0
	}
	for _, g := range in.Groups {
		if _, noted := r.Groups[g.Ref]; g.Replaces && !noted {
			r.Groups[g.Ref] = len(topology.Members(g.Ref, in.Instances))
		}
	}
	t.noteAddons()
}

// Suspend is for an API that answers but rejects writes. What it says is stale then and no node can register, so health
// is unknown, and the time counts against no instance.
func (t *Tracker) Suspend(why error) {
	t.in.Err = why
	clear(t.problems)
	clear(t.overdue)
	t.restartTimers(func(string) bool { return true })
}

func (t *Tracker) restartTimers(of func(id string) bool) {
	for id, w := range t.Record.Watches {
		if of(id) {
			w.Since = t.in.At
			w.Successes = 0
		}
	}
	for _, d := range t.Record.Removal.Drains {
		d.FailingSince = time.Time{}
	}
}

func (t *Tracker) noteAddons() {
	addons := t.Record.Addons
	in := t.in
	maps.DeleteFunc(addons, func(name string, _ Addon) bool { return in.WantedAddons[name] == "" })
	for name, want := range in.WantedAddons {
		noted, changed := addons[name]
		if changed && noted.Want != want || !changed && in.StoredAddons[name] != want {
			addons[name] = Addon{Before: cmp.Or(in.InstalledAddons[name], in.StoredAddons[name]), Want: want}
		}
	}
}

func (t *Tracker) findProblems() {
	failures := slices.DeleteFunc(health.Validate(t.in.Cluster), func(f health.Failure) bool {
		return t.ignores(f.Instance.ID) || t.ignores(f.Pod.Workload) || f.Instance.ID == "" && !t.wantsWorkers()
	})
	regressions, known := t.Record.Baseline.split(failures)
	for _, f := range known {
		t.warnings = append(t.warnings, f.Summary.Short)
	}
	for _, f := range regressions {
		// A pod that could run anywhere counts against a new node only while nothing else speaks for that node.
		if f.Instance.ID != "" && (f.Pod.Name == "" || f.Pod.PerNode || t.isStarting(f.Instance.ID)) {
			t.addProblem(f.Instance.ID, problemOf(f))
		} else {
			t.addProblem(f.Pod.Workload, problemOf(f))
		}
	}
	if t.Record.Active {
		t.findPlacementProblems()
	}
	t.findEvictedProblems()
	t.findAddonProblems()
	t.findCheckProblems()
}

func problemOf(f health.Failure) Problem {
	return Problem{
		Text: f.Summary.Whole, Short: f.Summary.Short, IgnoreAs: cmp.Or(f.Pod.Workload, f.Instance.ID),
		Node: f.Pod.Name == "", Starting: !f.Pod.IsCrashing(),
	}
}

// addProblem keeps the first of a subject.
func (t *Tracker) addProblem(id string, p Problem) {
	if _, has := t.problems[id]; !has && !t.ignores(p.IgnoreAs) {
		t.problems[id] = p
	}
}

func (t *Tracker) ignores(id string) bool { return id != "" && slices.Contains(t.in.Ignore, id) }

// wantsWorkers is false for a cluster that is scaled to zero, where pods such as CoreDNS cannot be scheduled.
func (t *Tracker) wantsWorkers() bool {
	return slices.ContainsFunc(t.in.Groups, func(g Group) bool { return g.Role == topology.Worker && max(g.Min, g.Desired) > 0 }) ||
		slices.ContainsFunc(t.in.Instances, func(m topology.Instance) bool { return m.NodePool != "" && !m.Gone() })
}

// findEvictedProblems reports controllers that have fewer ready pods than before the drain, and a pod that does not work.
// One without such a pod has been scaled down.
func (t *Tracker) findEvictedProblems() {
	ready := t.countReadyPods()
	for _, pod := range t.in.Pods {
		if ready[pod.Controller] < t.Record.Evicted[pod.Controller] && pod.Problem != "" {
			p := problemOf(health.PodFailure(pod, topology.Instance{}))
			p.Text = "an evicted pod is not running again: " + p.Text
			t.addProblem(evictedPrefix+pod.Controller, p)
		}
	}
}

func (t *Tracker) countReadyPods() map[string]int {
	ready := map[string]int{}
	for _, pod := range t.in.Pods {
		if pod.Ready && pod.Controller != "" {
			ready[pod.Controller]++
		}
	}
	return ready
}

func (t *Tracker) findAddonProblems() {
	if !t.wantsWorkers() {
		return // kops records an addon only when its pods run
	}
	for name, addon := range t.Record.Addons {
		p := Problem{Text: "addon " + name + " has not been applied by the control plane", Short: "addon " + name + " is not applied", IgnoreAs: addonPrefix + name}
		if t.in.AddonsErr != nil {
			p.Text, p.Short, p.Unknown = "addon "+name+": "+t.in.AddonsErr.Error(), t.in.AddonsErr.Error(), true
		}
		if p.Unknown || !addon.isApplied(t.in.InstalledAddons[name]) {
			t.addProblem(p.IgnoreAs, p)
		}
	}
}

func (t *Tracker) findCheckProblems() {
	if !t.in.Proceeds { // the rules are not known, so each check stays as it was
		for id, w := range t.Record.Watches {
			if strings.HasPrefix(id, checkPrefix) {
				t.addProblem(id, w.Problem)
			}
		}
		return
	}
	for _, c := range t.in.Checks {
		text := "check " + c.Name + ": " + c.Message
		switch {
		case c.State == Passing:
		case c.State == Failing && t.Record.Baseline.Failing[c.id()] > 0:
			t.warnings = append(t.warnings, text)
		default:
			t.addProblem(c.id(), Problem{Text: text, Short: text, IgnoreAs: c.id(), Unknown: c.State == Unknown})
		}
	}
}

// isStarting reports whether an instance was launched during the rollout, and has not passed yet.
func (t *Tracker) isStarting(id string) bool {
	_, exists := t.instances[id]
	return exists && !t.Record.Baseline.Instances[id] && !t.Record.Validated[id]
}

func isInstance(id string) bool { return !strings.Contains(id, "/") }

// watchStart returns when the time limit of a newly failing subject begins. For an instance that has just launched, that is
// its launch. Repairs count from there too, and would otherwise halt the rollout before its cause is on record.
func (t *Tracker) watchStart(id string) time.Time {
	launched := t.instances[id].Launched
	if t.isStarting(id) && t.in.At.Sub(launched) < time.Minute {
		return launched
	}
	return t.in.At
}

func (t *Tracker) updateWatches() {
	r := &t.Record
	for id, p := range t.problems {
		w := r.Watches[id]
		switch {
		case w == nil:
			w = &Watch{Since: t.watchStart(id)}
		case w.Problem.Unknown != p.Unknown: // the time in which it was unknown does not count against it
			w = &Watch{Since: t.in.At}
		}
		w.Successes, w.Problem, r.Watches[id] = 0, p, w
	}
	for id, w := range r.Watches {
		if _, failing := t.problems[id]; !failing {
			w.Successes++
		}
		if w.Successes >= requiredSuccesses && t.isStarting(id) {
			r.Validated[id] = true
		}
		if _, exists := t.instances[id]; w.Successes >= requiredSuccesses || isInstance(id) && !exists {
			delete(r.Watches, id)
		}
	}
	maps.DeleteFunc(r.Validated, func(id string, _ bool) bool { return t.instances[id].ID == "" })
	draining := t.controllersOn(func(n kube.Node) bool { return !n.Draining.IsZero() })
	maps.DeleteFunc(r.Evicted, func(controller string, _ int) bool {
		return r.Watches[evictedPrefix+controller] == nil && !draining[controller]
	})
}

// controllersOn returns the controllers that have a pod on such a node.
func (t *Tracker) controllersOn(matches func(kube.Node) bool) map[string]bool {
	nodes := map[string]bool{}
	controllers := map[string]bool{}
	for _, node := range t.in.Nodes {
		nodes[node.Name] = matches(node)
	}
	for _, pod := range t.in.Pods {
		if nodes[pod.Node] && pod.Controller != "" {
			controllers[pod.Controller] = true
		}
	}
	return controllers
}

// RecordDrain notes what runs on an instance that is about to be drained and replaced.
func (t *Tracker) RecordDrain(id string) {
	r := &t.Record
	m := t.instances[id]
	if !r.Active {
		return
	}
	ready := t.countReadyPods()
	for controller := range t.controllersOn(func(n kube.Node) bool { return n.Instance == id }) {
		r.Evicted[controller] = max(r.Evicted[controller], ready[controller])
		if r.Watches[evictedPrefix+controller] == nil {
			r.Watches[evictedPrefix+controller] = &Watch{Since: t.in.At}
		}
	}
	if g := t.groupOf(m); r.Canaries[g.Role] == nil && g.Replaces {
		r.Canaries[g.Role] = &Canary{Group: g.Ref, Instance: id}
	}
}

// groupOf is zero but for the limit if the instance has no group, as those of Karpenter.
func (t *Tracker) groupOf(m topology.Instance) Group { return t.group(cmp.Or(m.Group, m.Detached)) }

func (t *Tracker) group(ref topology.Ref) Group {
	if i := slices.IndexFunc(t.in.Groups, func(g Group) bool { return g.Ref == ref }); i >= 0 {
		return t.in.Groups[i]
	}
	return Group{Limit: topology.DefaultReadyWithin}
}

func (t *Tracker) updateCanaries() {
	if !t.in.Proceeds && t.Record.Bake > 0 {
		return // the checks are not evaluated
	}
	for role, c := range t.Record.Canaries {
		_, exists := t.instances[c.Instance]
		members := topology.Members(c.Group, t.in.Instances)
		g := t.group(c.Group)
		// An instance that was detached before the record began has a successor that the record does not know as new.
		replaced := t.shortage(g, 0).Code == "" ||
			slices.ContainsFunc(members, func(m topology.Instance) bool { return t.Record.Validated[m.ID] && !t.in.Old[m.ID] })
		switch {
		case c.Passed:
		case exists && t.in.Nodes[c.Instance].Draining.IsZero(), g.Desired == 0 && len(members) == 0:
			delete(t.Record.Canaries, role) // its node was returned to service, or its group is gone: another takes its place
		case exists || !replaced || len(t.blockers(topology.Instance{})) > 0:
			c.HealthySince = time.Time{}
		default:
			c.HealthySince = cmp.Or(c.HealthySince, t.in.At)
			c.Passed = t.in.At.Sub(c.HealthySince) >= t.Record.Bake
		}
	}
}

// deadline returns when the time limit of a subject began, and when it ends. Workloads and checks get the longest limit of the
// groups that roll.
func (t *Tracker) deadline(id string) (since, until time.Time) {
	m := t.instances[id]
	limit := t.groupOf(m).Limit
	if !isInstance(id) && len(t.in.Groups) > 0 {
		groups := slices.DeleteFunc(slices.Clone(t.in.Groups), func(g Group) bool { return !g.Begun })
		if len(groups) == 0 {
			groups = t.in.Groups
		}
		limit = slices.MaxFunc(groups, func(a, b Group) int { return cmp.Compare(a.Limit, b.Limit) }).Limit
	}
	since = cmp.Or(t.Record.Watches[id].Since, m.Launched)
	return since, since.Add(limit)
}

func (t *Tracker) isOverdue(id string) bool {
	if p, failing := t.problems[id]; !failing || p.Unknown {
		return false
	}
	_, until := t.deadline(id)
	return t.in.At.After(until)
}

func (t *Tracker) findCauses() {
	for _, g := range t.in.Groups {
		if !g.Begun {
			continue
		}
		cause := t.instanceCause(g)
		if !cause.Exists() && t.hasTouchedNodes(g) && t.in.Proceeds {
			cause = t.clusterCause()
		}
		if t.overdue[g.Ref] = cause; !g.Halted {
			t.Record.Causes[g.Ref] = cause
		}
	}
	maps.DeleteFunc(t.Record.Causes, func(_ topology.Ref, c Cause) bool { return !c.Exists() })
}

// hasTouchedNodes reports whether the group's roll has launched or drained a node. Until then, it has not broken anything.
func (t *Tracker) hasTouchedNodes(g Group) bool {
	_, rolls := t.Record.Groups[g.Ref]
	return rolls && slices.ContainsFunc(t.in.Instances, func(m topology.Instance) bool {
		return t.groupOf(m).Ref == g.Ref && (m.Gone() || !t.Record.Baseline.Instances[m.ID] || !t.in.Nodes[m.ID].Draining.IsZero())
	})
}

// instanceCause blames the group's template if more of its new instances are overdue than healthy. One bad instance beside a
// good one is more likely bad hardware.
func (t *Tracker) instanceCause(g Group) Cause {
	var overdue []string
	healthy := 0
	for _, m := range topology.Members(g.Ref, t.in.Instances) {
		_, failing := t.problems[m.ID]
		switch {
		case m.Template != g.Template || t.Record.Baseline.Instances[m.ID]:
		case t.isOverdue(m.ID):
			overdue = append(overdue, m.ID)
		case t.Record.Validated[m.ID] && !failing:
			healthy++
		}
	}
	if len(overdue) <= healthy {
		return Cause{}
	}
	id := slices.Min(overdue)
	since, _ := t.deadline(id)
	return Cause{Problem: t.problems[id], Instance: id, Since: since}
}

// clusterCause is a workload or a check that is overdue. Addons are changed before any instance, so rolling back would not
// help them.
func (t *Tracker) clusterCause() Cause {
	undoing := slices.ContainsFunc(t.in.Members(), t.isLeftover)
	for _, id := range slices.Sorted(maps.Keys(t.problems)) {
		if !isInstance(id) && !strings.HasPrefix(id, addonPrefix) && t.isOverdue(id) && (!undoing || !t.Record.Watches[id].Inherited) {
			return Cause{Problem: t.problems[id], Since: t.Record.Watches[id].Since}
		}
	}
	return Cause{}
}

// isLeftover reports whether an earlier commit of this rollout launched the instance, and the plan replaces it again.
func (t *Tracker) isLeftover(m topology.Instance) bool {
	b := t.Record.Baseline
	_, failing := t.problems[m.ID]
	return t.in.Old[m.ID] && !b.Instances[m.ID] && (!b.Templates[m.Template] || failing)
}
