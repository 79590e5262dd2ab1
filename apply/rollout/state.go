package rollout

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// State is the record of a rollout after one observation, with what decides the replacements that begin in this reconcile. It is not
// safe for concurrent use.
type State struct {
	// Record is to be stored before anything is changed, and again after [State.RecordDrain] and [Record.Finish].
	Record *Record
	// StoreFailure is why the record could not be read or saved.
	StoreFailure condition.Condition

	Removals  *Removals
	Evictions *Evictions

	seen *assessment
	// warnings describes the failures that are in the baseline, and unrelatedFailures the failing pods that no drain answers for.
	warnings, unrelatedFailures []string
	validations                 map[topology.Ref]input.Validation
	// shares is nil until [State.sharePace] has decided.
	shares map[topology.Ref]share
}

// Advance compares the observed nodes, pods and checks with the record of the latest rollout. It returns the input with its validation of
// the machines and the groups. Each call counts one success for every healthy subject, so call it once per reconcile. The caller must
// not use the record again.
func Advance(in input.Cluster, checks Checks, record Record) (input.Cluster, *State) {
	return advance(newView(in, summarizePlan(in), checks), &record)
}

func advance(v *view, record *Record) (input.Cluster, *State) {
	record.syncRollout(v)
	for id := range v.instances {
		if !record.IsValidated(id) && record.Watches[id] == nil {
			record.Watches[id] = &Watch{}
		}
	}

	s := newState(v, record)
	if v.unknown.IsSet() {
		// No worker can join now, so the time does not count. A control-plane node may be the cause, unless that is a full database.
		record.restartTimers(v.in.At, func(id string) bool { return v.isReadOnly() || v.instances[id].Role != topology.ControlPlane })
		s.seen.subjects = assessSubjects(v, record, nil)
	} else {
		s.recordObservation()
	}

	for _, group := range v.plan.groups {
		s.validations[group.Ref] = s.seen.validateGroup(group)
	}

	in := v.in
	in.Machines = s.seen.listMachines()
	in.Validations = s.validations
	return in, s
}

// Untracked returns the state for a cluster whose nodes and pods are not compared with a record. It allows everything, as it must without
// access to Kubernetes. With a storeFailure it lets no replacement begin, because the next reconcile would not know of that.
func Untracked(storeFailure condition.Condition) *State {
	s := newState(&view{unknown: storeFailure}, &Record{})
	s.StoreFailure = storeFailure
	return s
}

// Unrecorded is [Untracked] for a record that cannot be read or saved.
func Unrecorded(err error) *State { return Untracked(ExplainStoreFailure(err)) }

// ExplainStoreFailure returns why the record cannot be read or saved. A damaged or newer one has a remedy of its own.
func ExplainStoreFailure(err error) condition.Condition {
	if failure, ok := errors.AsType[*condition.FailureError](err); ok && failure.Reason.Is(condition.DocumentDamaged, condition.StateTooNew) {
		return failure.Reason
	}
	return condition.Of(condition.StateUnreadable, "why", awscall.Explain(err))
}

func newState(v *view, record *Record) *State {
	ledger := openLedger(v, record)
	seen := &assessment{view: v, record: record, ledger: ledger}
	removals := &Removals{view: v, record: record, ledger: ledger, stranded: map[string]Problem{}}

	return &State{
		Record:      record,
		Removals:    removals,
		Evictions:   &Evictions{assessment: seen, removals: removals, claimed: map[string]bool{}},
		seen:        seen,
		validations: map[topology.Ref]input.Validation{},
	}
}

// IsTracking reports whether the state comes from [Advance], so that its record is to be saved.
func (s *State) IsTracking() bool { return s.seen.instances != nil }

// recordObservation begins with the problems. The time limits follow from them, and the canaries and causes from those.
func (s *State) recordObservation() {
	seen, record := s.seen, s.Record

	// What follows a rollout is for the watch to judge.
	if !record.Active {
		record.Baseline = Baseline{Observed: true}
		seen.subjects = assessSubjects(seen.view, record, nil)
		return
	}

	found := compareWithBaseline(seen.view, record, seen.ledger)
	s.warnings = found.warnings
	s.unrelatedFailures = seen.ledger.ListUnrelatedFailures()

	record.updateWatches(seen.view, found.problems)
	record.advanceLedger(seen.view, seen.ledger)
	seen.subjects = assessSubjects(seen.view, record, found.problems)

	s.Removals.advance()
	record.updateCanaries(seen)
	record.updateCauses(seen)
	record.updateTrials(seen)
	seen.ledger.CloseRecovered(s.Evictions.describeWait)
	record.updateDrainCanaries(seen)
}

// RecordDrain records the workloads on an instance that is about to be drained and replaced. The first instance of a role to be
// drained becomes its canary: no other is drained until its replacement has proven healthy.
func (s *State) RecordDrain(id string) {
	seen, record := s.seen, s.Record
	if !record.Active {
		return
	}

	for workload := range seen.ledger.WorkloadsOn(func(node kube.Node) bool { return node.Instance == id }) {
		evicted := seen.subjects[evictedPrefix+workload]
		seen.ledger.RecordDrain(workload, evicted.isOnSchedule())
		if !evicted.isOnSchedule() {
			continue
		}

		// The later drains of this reconcile must see the new watch too.
		evicted.id = evictedPrefix + workload
		evicted.watch = &Watch{Since: seen.in.At, Inherited: evicted.watch != nil && evicted.watch.Inherited}
		record.Watches[evicted.id] = evicted.watch
		seen.subjects[evicted.id] = evicted
	}

	group := seen.groupOf(id)
	if record.Canaries[group.Role] == nil && group.ReplacesInstances {
		record.Canaries[group.Role] = &Canary{Group: group.Ref, Instance: id}
	}
	if record.DrainCanaries[group.Ref] == nil && group.Role == topology.Worker && seen.node(id).Ready {
		record.DrainCanaries[group.Ref] = &DrainCanary{Instance: id}
	}
}

// A Summary is how a cluster compares with the baseline of its rollout.
type Summary struct {
	// Problem is the worst regression, or the reason why health is unknown. It is zero if there is neither.
	Problem condition.Condition
	// Transient is set if the problem may end by itself: nothing has crashed, and no check is failing.
	Transient bool
	// RolloutActive is set from the first step of a rollout until it is verified.
	RolloutActive bool
	// Warnings name what was failing before the rollout, and still is.
	Warnings []string
	// UnrelatedFailures is a phrase that names the pods which have failed during the rollout for other reasons, or "".
	UnrelatedFailures string
	// Rest is the shortest time until the next observation; see [RestAfter].
	Rest time.Duration
}

// Summarize returns how the cluster compares with its baseline. It ignores new instances that are still booting.
func (s *State) Summarize() Summary {
	seen := s.seen
	if !s.IsTracking() {
		return Summary{}
	}
	if seen.unknown.IsSet() {
		return Summary{Problem: seen.unknown, Transient: true, RolloutActive: s.Record.Active}
	}

	summary := Summary{
		Warnings:      s.warnings,
		RolloutActive: s.Record.Active,
		Rest:          RestAfter(len(seen.in.Kubernetes.Pods)),
	}
	if len(s.unrelatedFailures) > 0 {
		summary.UnrelatedFailures = "failing, but not because of a drain: " + printable.JoinFirst(s.unrelatedFailures, 1, ", ")
	}

	for _, failing := range seen.subjects.list(func(each subject) bool { return each.isFailing }) {
		degraded := condition.Of(condition.Degraded, "why", failing.Long(), "id", failing.IgnoreAs)

		isYoung := !groupstatus.IsLate(seen.instances[failing.id].Launched, seen.groupOf(failing.id).Limit, seen.in.At)
		booting := failing.Starting && isYoung && !s.Record.Baseline.Instances[failing.id]
		transient := failing.Starting || failing.Unknown
		isWorst := !summary.Problem.IsSet() || (summary.Transient && !transient)
		if !booting && isWorst {
			summary.Problem = degraded
			summary.Transient = transient
		}
	}
	return summary
}

// explainWait adds detail to a wait for the first new instance to become healthy, or for room within the group's maxUnavailable:
// it says what the group's new instances still lack. Other waits are returned unchanged.
func (s *State) explainWait(group topology.Ref, wait condition.Condition) condition.Condition {
	if !wait.Is(condition.CanaryFirst, condition.PaceWaits) {
		return wait
	}

	failsAfterJoining := func(each subject) bool {
		return each.group == group && each.isUnvalidated && each.isFailing && !each.Node
	}
	why := s.seen.checkNewInstances(group)
	switch {
	case why.Who.IsPerson(), s.seen.subjects.has(failsAfterJoining): // returned alone: a commit status would truncate a suffix
		return why
	case why.IsSet():
		return wait.Suffix(": "+why.String()).WithPeriod(why.Since, why.Until)
	}
	return wait
}

// WaitReasons returns what keeps a rollout whose plan has been applied from being complete.
func (s *State) WaitReasons() []condition.Condition {
	if !s.Record.Active && !s.StoreFailure.IsSet() {
		return nil
	}
	if s.seen.unknown.IsSet() {
		return []condition.Condition{s.seen.unknown}
	}

	waits := s.seen.subjects.listWaits(func(each subject) bool { return !each.isBootingWorker() })
	for _, group := range s.seen.plan.groups {
		waits = append(waits, s.seen.checkGroupSize(group, group.Min))
	}
	for _, role := range slices.Sorted(maps.Keys(s.Record.Canaries)) {
		waits = append(waits, s.Record.checkBake(s.Record.Canaries[role]))
	}
	return slices.DeleteFunc(waits, func(wait condition.Condition) bool { return !wait.IsSet() })
}

// ListRegressions returns a condition for each problem that has outlasted its time limit, and would block any replacement.
func (s *State) ListRegressions() []condition.Condition {
	blockers := s.seen.listBlockers(subject{}, withoutDrain)
	return slices.DeleteFunc(blockers, func(wait condition.Condition) bool { return !wait.Is(condition.HealthRegressed) })
}
