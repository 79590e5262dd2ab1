package rollout

import (
	"cmp"
	"maps"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Record is the persistent state of a cluster's latest rollout. It is stored as JSON. The zero value means that there has
// been no rollout.
type Record struct {
	// Active is set from the first change until the cluster matches the manifests and nothing is less healthy than before. A
	// failure or another commit does not clear it, so the damage of a failed rollout never becomes part of a baseline, the state
	// that later health is compared with.
	Active bool `json:"active,omitempty"`
	// Digest is the hash of the launch templates and addons that the rollout currently installs.
	Digest string `json:"digest,omitempty"`
	// Baseline has only [Baseline.Observed] between rollouts, which tells the record from a lost one.
	Baseline Baseline `json:"baseline"`

	// Validated has the IDs of the new instances that have been healthy for [requiredSuccesses] observations in a row.
	Validated map[string]bool `json:"validated,omitempty"`
	// Watches is keyed by subject: an instance ID, a workload, evicted/WORKLOAD, addon/NAME or check/NAME.
	Watches map[string]*Watch `json:"watches,omitempty"`

	// Workloads is the ledger of all drains.
	Workloads eviction.Entries `json:"workloads,omitempty"`

	// Touched has the worker groups that the rollout changes. TouchesAll is set if it changes something that all nodes use.
	Touched    map[topology.Ref]bool `json:"touched,omitempty"`
	TouchesAll bool                  `json:"touchesAll,omitempty"`
	// Addons has the addons that the rollout changes, by name.
	Addons map[string]Addon `json:"addons,omitempty"`
	// Groups has the size that each rolled group had before its instances were replaced.
	Groups map[topology.Ref]int `json:"groups,omitempty"`

	CanaryStatus
	// Trials has an entry for each group that the rollout replaces at no pace of the user's.
	Trials map[topology.Ref]TrialRecord `json:"trials,omitempty"`

	// Attempts says, by group, since when the rollout has been working towards the group's present launch template.
	Attempts map[topology.Ref]Attempt `json:"attempts,omitempty"`

	// Removal tracks the nodes that are removed other than by a rollout of their group.
	Removal Removal `json:"removal,omitzero"`
	// Causes has the reason why each group whose rollout has failed (halted) rolls back.
	Causes map[topology.Ref]Cause `json:"causes,omitempty"`
}

// An Attempt is one group's way to one launch template.
type Attempt struct {
	Template string    `json:"template,omitempty"`
	Since    time.Time `json:"since"`
}

// IsValidated reports whether an instance predates the rollout, or has been validated since.
func (r Record) IsValidated(id string) bool {
	return !r.Active || r.Baseline.Instances[id] || r.Validated[id]
}

// A Watch tracks a subject that is new or has failed, until it has been healthy for [requiredSuccesses] observations in a row.
type Watch struct {
	// Since is when its time limit began. It is zero for a new instance, whose limit begins with its launch.
	Since     time.Time `json:"since,omitzero"`
	Successes int       `json:"successes,omitempty"`
	// Problem is the subject's latest failure.
	Problem Problem `json:"problem,omitzero"`
	// Inherited is set if the watch already existed under an earlier commit or attempt of this rollout.
	Inherited bool `json:"inherited,omitempty"`
}

// requiredSuccesses is the number of healthy observations in a row that validate a subject. One is not enough: a node is Ready
// before its DaemonSets have pods, and a pod runs before it crashes. It is one more than the default of kops rolling-update
// --validate-count, because reconciles follow each other faster than kops's validations.
const requiredSuccesses = 3

// A Problem is what is wrong with a subject.
type Problem struct {
	// Text is the full description. Short is the version for a commit status.
	Text  string `json:"text"`
	Short string `json:"short"`
	// IgnoreAs is what to write in quorate.dev/ignore-health.
	IgnoreAs string `json:"ignoreAs"`
	// Node is set if a node is not ready, and Unknown if the subject could not be evaluated.
	Node    bool `json:"node,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
	// Starting is set for a node or pod that has not crashed, and may only need time.
	Starting bool `json:"starting,omitempty"`
	// Target is set for a node that works, and only is no healthy target of a load balancer.
	Target bool `json:"target,omitempty"`
	// OnSchedule is set for an evicted workload whose missing pods are all [kube.Pod.Starting].
	OnSchedule bool `json:"-"`
}

// Long returns both forms of the text.
func (p Problem) Long() condition.Long { return condition.Long{Whole: p.Text, Short: p.Short} }

// An Addon is an addon whose manifest the rollout changes. Both fields are manifest hashes. Before is empty for a new addon.
type Addon struct {
	Before string `json:"before,omitempty"`
	Want   string `json:"want"`
}

// isApplied reports whether the installed hash shows that the addon was updated. It accepts any new hash, not only Want: if an
// addon contains Cilium's IPsec keys, the plan does not know the real hash.
func (a Addon) isApplied(installed string) bool {
	return installed == a.Want || (installed != a.Before && installed != "")
}

// A Cause is a problem of a new instance, or of a workload on one, that has exceeded its time limit, and so rolls its group back.
type Cause struct {
	Problem
	// Instance is the new instance that has the problem. It is empty for a workload.
	Instance string    `json:"instance,omitempty"`
	Since    time.Time `json:"since,omitzero"`
}

// Exists reports whether the cause is set.
func (c Cause) Exists() bool { return c.Text != "" }

// initMaps allocates the maps that are nil after decoding, because JSON omits empty ones.
func (r *Record) initMaps() {
	initMap(&r.Validated)
	initMap(&r.Watches)
	initMap(&r.Workloads)
	initMap(&r.Touched)
	initMap(&r.Addons)
	initMap(&r.Groups)
	initMap(&r.Canaries)
	initMap(&r.LabelCanaries)
	initMap(&r.DrainCanaries)
	initMap(&r.Causes)
	initMap(&r.Trials)
	initMap(&r.Attempts)
}

func initMap[M ~map[K]V, K comparable, V any](m *M) {
	if *m == nil {
		*m = M{}
	}
}

// syncRollout starts a new record if a rollout begins, and restarts the attempt after a new commit or a retry. It also records
// the groups and addons that the plan changes.
func (r *Record) syncRollout(v *view) {
	appliesPlan := v.in.Mode.AppliesPlan()

	appliesChanges := appliesPlan && v.plan.hasChanges
	starts := appliesChanges && (!r.Active || v.plan.createsCluster)
	firstSeen := !r.Active && !r.Baseline.Observed
	if starts || firstSeen {
		*r = Record{
			Active:   starts,
			Digest:   v.plan.digest,
			Baseline: newBaseline(v.in.Instances, v.plan.groups),
		}
		r.Baseline.Observed = v.plan.createsCluster // a new cluster has an empty baseline, so every failure counts
	}

	r.initMaps()
	if firstSeen {
		r.rebuild(v)
	}
	if !r.Active || !appliesPlan {
		return
	}

	if r.Digest != v.plan.digest || len(v.in.EndedHalts) > 0 {
		r.startNewAttempt(v)
	}

	r.Bake = v.checks.Bake
	if v.isIgnored(bakeSubject) {
		r.Bake = 0
	}

	r.recordAddons(v)
	r.recordGroups(v)
}

// startNewAttempt gives a later commit, or a retry, its own time limits and canaries. The baseline stays, and so do the drains
// that a trial has counted. Otherwise each commit, even one for another group, would let another quarter of the nodes lose their pods.
func (r *Record) startNewAttempt(v *view) {
	r.Digest = v.plan.digest

	r.restartTimers(v.in.At, func(id string) bool { return !r.needsValidation(v, id) })
	for _, watch := range r.Watches {
		watch.Inherited = true
	}

	clear(r.Canaries)
	clear(r.DrainCanaries)
	for _, trial := range r.Trials {
		clear(trial.FirstMoved) // the pods on nodes that are still up to date give it back
	}
	maps.DeleteFunc(r.Causes, func(group topology.Ref, _ Cause) bool { return !v.findGroup(group).Halted })
}

// recordGroups records the groups that the plan changes.
func (r *Record) recordGroups(v *view) {
	if v.plan.touchesAll || v.plan.createsCluster || len(r.Addons) > 0 {
		r.TouchesAll = true
	}

	for _, group := range v.plan.groups {
		if group.Changes || group.ReplacesInstances {
			r.Touched[group.Ref] = true
		}
		if attempt, isKnown := r.Attempts[group.Ref]; !isKnown || attempt.Template != group.WantedTemplate || len(v.in.EndedHalts) > 0 {
			r.Attempts[group.Ref] = Attempt{Template: group.WantedTemplate, Since: v.in.At}
		}
		if _, hasSize := r.Groups[group.Ref]; group.ReplacesInstances && !hasSize {
			r.Groups[group.Ref] = len(topology.ActiveInstances(group.Ref, v.in.Instances))
		}
	}
}

// recordAddons records each addon whose desired manifest has changed, and forgets the addons that are no longer desired.
func (r *Record) recordAddons(v *view) {
	addons := r.Addons
	installed := v.in.Kubernetes.Addons
	maps.DeleteFunc(addons, func(name string, _ Addon) bool { return v.plan.wantedAddons[name] == "" })

	for name, want := range v.plan.wantedAddons {
		stored := v.plan.storedAddons[name]
		previous := stored
		if recorded, ok := addons[name]; ok {
			previous = recorded.Want
		}

		// Karpenter's entry in the channel changes late, so no plan has both its old and its new hash.
		isAwaited := name == topology.KarpenterAddon && needsKarpenterAddon(v.in.Plan) && installed[name] != want
		if previous != want || isAwaited {
			addons[name] = Addon{Before: cmp.Or(installed[name], stored), Want: want}
		}
	}
}

// needsValidation reports whether a subject is an instance that is newer than the baseline, and has not yet been seen healthy
// [requiredSuccesses] times in a row.
func (r *Record) needsValidation(v *view, id string) bool {
	_, exists := v.instances[id]
	return exists && !r.Baseline.Instances[id] && !r.Validated[id]
}

// updateWatches resets the watch of each failing subject, and counts a success for every other watch. It ends the watches that
// have enough successes or whose instance is gone.
func (r *Record) updateWatches(v *view, problems map[string]Problem) {
	for id, problem := range problems {
		watch := r.Watches[id]
		if watch == nil || watch.Problem.Unknown != problem.Unknown { // the time in which it was unknown does not count against it
			watch = &Watch{Since: v.in.At}
		}

		// A target needs minutes to become healthy. Its node proves itself meanwhile, and then lacks only one success.
		if problem.Target && r.needsValidation(v, id) {
			watch.Successes = min(watch.Successes+weighObservation(v.in), requiredSuccesses-1)
		} else {
			watch.Successes = 0
		}
		watch.Problem = problem
		r.Watches[id] = watch
	}

	for id, watch := range r.Watches {
		if _, failing := problems[id]; !failing {
			watch.Successes += weighObservation(v.in)
		}
		if watch.Successes >= requiredSuccesses && r.needsValidation(v, id) {
			r.Validated[id] = true
		}

		_, exists := v.instances[id]
		instanceGone := isInstance(id) && !exists
		if watch.Successes >= requiredSuccesses || instanceGone {
			delete(r.Watches, id)
		}
	}

	maps.DeleteFunc(r.Validated, func(id string, _ bool) bool { return v.instances[id].ID == "" })
}

// restartTimers restarts the time limits of all drains and of the matching watches.
func (r *Record) restartTimers(now time.Time, matches func(id string) bool) {
	for id, watch := range r.Watches {
		if matches(id) {
			watch.Since = now
			watch.Successes = 0
		}
	}
	for _, drain := range r.Removal.Drains {
		drain.FailingSince = time.Time{}
	}
}

// Finish marks the rollout as complete. Call it when the plan is empty and there is nothing to wait for.
func (r *Record) Finish() {
	*r = Record{Digest: r.Digest, Baseline: Baseline{Observed: r.Baseline.Observed}}
}

// rebuild corrects a new record if the groups' tags show that the rollout has begun already. The attempt is halted, but
// its nodes are still assessed: they may have to be rolled back, and a revert replaces them first.
func (r *Record) rebuild(v *view) {
	for _, group := range v.plan.groups {
		began := findRolloutStart(v.in, group.Ref)
		if began.IsZero() || (group.Desired == 0 && IsEmpty(v.in, group.Ref)) {
			continue
		}

		r.Active = true
		r.Baseline.Rebuilt = true
		r.Touched[group.Ref] = true

		// The new nodes are validated again, and the bake time begins again.
		for _, instance := range v.in.InstancesOf(group.Ref) {
			if instance.Launched.Before(began) {
				continue
			}

			delete(r.Baseline.Instances, instance.ID)
			if v.checks.Bake > 0 {
				r.Canaries[group.Role] = &Canary{Group: group.Ref}
			}
		}

		original := v.in.ContentOf(group.Ref, v.in.MarksOf(group.Ref).RolledFrom.Version)
		if group.RolloutStarted && group.Template != original {
			delete(r.Baseline.Templates, group.Template)
		}
	}
}

// findRolloutStart returns when the unfinished rollout of a group began according to its tags, or zero.
func findRolloutStart(in input.Cluster, group topology.Ref) time.Time {
	marks := in.MarksOf(group)
	switch {
	case in.HasUnfinishedRollout(group):
		return marks.RolledFrom.At
	case marks.Round.IsSet():
		return marks.Round.At
	}
	return time.Time{}
}
