package rollout

import (
	"cmp"
	"maps"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/topology"
)

// syncRollout starts a new record if a rollout begins, and restarts the attempt after a new commit or a retry. It also records
// the groups and addons that the plan changes.
func (r *Record) syncRollout(v *view) {
	appliesPlan := v.in.Mode.AppliesPlan()

	appliesChanges := appliesPlan && v.plan.hasChanges
	starts := appliesChanges && (!r.Active || v.plan.createsCluster)
	firstSeen := !r.Active && !r.Baseline.Observed
	if starts || firstSeen {
		*r = Record{
			Active:    starts,
			Digest:    v.plan.digest,
			Baseline:  newBaseline(v.in.Instances, v.plan.groups),
			Workloads: eviction.FromDamage(r.Workloads.Damage()),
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

// startNewAttempt gives a later commit, or a retry, its own time limits and canaries. The baseline stays.
func (r *Record) startNewAttempt(v *view) {
	r.Digest = v.plan.digest

	r.restartTimers(v.in.At, func(id string) bool { return !r.needsValidation(v, id) })
	for _, watch := range r.Watches {
		watch.Inherited = true
	}

	clear(r.Canaries)
	clear(r.DrainCanaries)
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

// Finish marks the rollout as complete, and keeps only its hash, its baseline and the workloads that it has damaged. Call
// it when the plan is empty and there is nothing to wait for.
func (r *Record) Finish() {
	*r = Record{Digest: r.Digest, Baseline: r.Baseline, Workloads: eviction.FromDamage(r.Workloads.Damage())}
}
