package rollout

import (
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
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
func Unrecorded(err error) *State {
	return Untracked(condition.Of(condition.StateUnreadable, "why", awscall.Explain(err)))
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

	found := compareWithBaseline(seen.view, record, seen.ledger)
	s.warnings = found.warnings
	s.unrelatedFailures = seen.ledger.ListUnrelatedFailures()

	if record.Active {
		record.updateWatches(seen.view, found.problems)
		record.advanceLedger(seen.view, seen.ledger)
	}
	seen.subjects = assessSubjects(seen.view, record, found.problems)

	if record.Active {
		s.Removals.advance()
		record.updateCanaries(seen)
		record.updateCauses(seen)
	}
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
