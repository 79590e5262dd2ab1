package rollout

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// Prefixes of the keys under which the health of checks, addons, evicted pods and relabeled nodes is tracked.
// Instances and workloads have none.
const (
	checkPrefix   = "check/"
	addonPrefix   = "addon/"
	evictedPrefix = "evicted/"
	labelsPrefix  = "labels/"
)

// isInstance reports whether a subject is an instance ID. All other subjects contain a slash.
func isInstance(id string) bool { return !strings.Contains(id, "/") }

// A subject is an instance, a workload, an addon or a check, as the rollout assesses it. The zero value is healthy.
type subject struct {
	id string
	// Problem is set if isFailing is. A subject whose state is unknown is failing, but never overdue.
	Problem
	isFailing, isOverdue bool
	// watch is nil for a healthy subject, and outside a rollout. since and until are its time limit.
	watch        *Watch
	since, until time.Time

	// The other fields are for instances. isUnvalidated is [Record.needsValidation].
	group         topology.Ref
	role          topology.Role
	isUnvalidated bool
	// isUnchanged is set for an old worker on which the rollout has changed nothing, not even an addon.
	isUnchanged bool
	// isFromEarlierCommit is set if an earlier commit of this rollout launched it, and the plan replaces it again. One with a
	// launch template from the baseline counts only if it has failed.
	isFromEarlierCommit bool
}

// assessSubject is the only function that says whether a subject of a rollout has failed.
func assessSubject(v *view, record *Record, problems map[string]Problem, id string) subject {
	instance := v.instances[id]
	group := v.groupOf(id)
	s := subject{
		id:            id,
		watch:         record.Watches[id],
		group:         instance.Owner(),
		role:          instance.Role,
		isUnvalidated: record.needsValidation(v, id),
	}
	s.Problem, s.isFailing = problems[id]

	s.since = instance.Launched
	if s.watch != nil {
		s.since = cmp.Or(s.watch.Since, s.since)
	}

	// The template's time limit is for joining. It never shortens the time of the pods on a node that has joined.
	isCanary := s.isUnvalidated && instance.Template == group.Template
	if start := group.BootCanary.ReadySince(s.since); isCanary && (start.After(s.since) || s.Node) {
		s.since = start
	}

	limit := group.Limit
	if !isInstance(id) {
		limit = longestLimit(v.plan.groups)
	}
	s.until = s.since.Add(limit)
	s.isOverdue = s.isFailing && !s.Unknown && groupstatus.IsLate(s.since, limit, v.in.At)

	// Say an autoscaler adds a node to a group that waits for its turn. If that counted as damage while it boots, each drain that waits
	// for a wave would make way for its fix, and another node would be cordoned instead.
	isOnlyBooting := s.isBootingWorker() && s.Starting
	if v.in.Dispositions[id].IsOld() && record.Baseline.Instances[id] {
		s.isUnchanged = instance.Role == topology.Worker && len(record.Addons) == 0
	} else if v.in.Dispositions[id].IsOld() {
		s.isFromEarlierCommit = !record.Baseline.Templates[instance.Template] || (s.isFailing && !isOnlyBooting)
	}
	return s
}

// longestLimit returns the time limit of workloads and checks: the longest among the groups that are rolling, or among all if none is.
func longestLimit(groups []trackedGroup) time.Duration {
	var ofRolling, ofAll time.Duration
	for _, group := range groups {
		ofAll = max(ofAll, group.Limit)
		if group.RolloutStarted {
			ofRolling = max(ofRolling, group.Limit)
		}
	}
	return cmp.Or(ofRolling, ofAll, topology.DefaultReadyWithin)
}

// isBootingWorker reports whether it is a new worker within its time limit. On a cluster with an autoscaler there always is one, so
// it must not block a rollout.
func (s subject) isBootingWorker() bool {
	return s.isUnvalidated && s.role == topology.Worker && !s.isOverdue
}

// hasRegressed reports whether it has a problem that time alone will not solve.
func (s subject) hasRegressed() bool {
	return s.isFailing && s.watch != nil && (!s.Starting || s.isOverdue)
}

// isOnSchedule reports whether the pods of an evicted workload run, or are only starting. After a crash, it must be validated again first.
func (s subject) isOnSchedule() bool {
	if s.isFailing {
		return s.OnSchedule && !s.isOverdue
	}
	return s.watch == nil || s.watch.Problem == Problem{} || s.watch.Problem.Starting
}

// name returns the subject as a message names it.
func (s subject) name() string {
	if instance, isRelabeled := strings.CutPrefix(s.id, labelsPrefix); isRelabeled {
		return "relabeled node " + instance
	}
	return strings.TrimPrefix(s.id, evictedPrefix)
}

// describe returns the state of a subject that is failing or watched.
func (s subject) describe() condition.Condition {
	switch {
	case !s.isFailing:
		return condition.Of(condition.Validating,
			"what", s.name(),
			"count", s.watch.Successes,
			"needed", requiredSuccesses,
		)
	case s.Unknown:
		return condition.Of(condition.CheckUnknown, "why", s.Long(), "id", s.IgnoreAs).WithSince(s.since)
	case s.isOverdue:
		return condition.Of(condition.HealthRegressed, "why", s.Long(), "id", s.IgnoreAs).WithSince(s.since)
	}
	return condition.Of(condition.HealthPending, "why", s.Long()).WithPeriod(s.since, s.until)
}

// subjects has every member instance, and whatever else is failing or watched, by ID.
type subjects map[string]subject

func assessSubjects(v *view, record *Record, problems map[string]Problem) subjects {
	all := subjects{}
	for _, ids := range []iter.Seq[string]{maps.Keys(v.instances), maps.Keys(problems), maps.Keys(record.Watches)} {
		for id := range ids {
			all[id] = assessSubject(v, record, problems, id)
		}
	}
	return all
}

// list returns the matching subjects, sorted by ID.
func (all subjects) list(matches func(subject) bool) (found []subject) {
	for _, s := range all {
		if matches(s) {
			found = append(found, s)
		}
	}
	slices.SortFunc(found, func(a, b subject) int { return cmp.Compare(a.id, b.id) })
	return found
}

func (all subjects) has(matches func(subject) bool) bool { return len(all.list(matches)) > 0 }

// listWaits returns a condition for each watched subject that matches, most urgent first.
func (all subjects) listWaits(matches func(subject) bool) (waits []condition.Condition) {
	for _, s := range all.list(func(s subject) bool { return s.watch != nil && matches(s) }) {
		waits = append(waits, s.describe())
	}
	return sortByUrgency(waits)
}

func sortByUrgency(waits []condition.Condition) []condition.Condition {
	urgency := []condition.MessageID{condition.HealthRegressed, condition.CheckUnknown, condition.HealthPending, condition.Validating}
	slices.SortStableFunc(waits, func(a, b condition.Condition) int {
		return cmp.Compare(slices.Index(urgency, a.MessageID), slices.Index(urgency, b.MessageID))
	})
	return waits
}

// An assessment is an observation with the health of each subject. Its methods only read.
type assessment struct {
	*view
	record   *Record
	ledger   *eviction.Ledger
	subjects subjects
}

// listMachines returns [input.Cluster.Machines] with the validation of this reconcile.
func (a *assessment) listMachines() map[string]groupstatus.Machine {
	machines := map[string]groupstatus.Machine{}
	maps.Copy(machines, a.in.Machines)

	for id := range a.instances {
		machine := machines[id]
		machine.IsUnvalidated = !a.record.IsValidated(id)
		machine.IsWatched = a.subjects[id].watch != nil
		machine.RunsFailingPod = slices.ContainsFunc(a.ledger.PodsOn(a.node(id).Name), (*kube.Pod).IsCrashing)
		machines[id] = machine
	}
	return machines
}

// validateGroup says whether a group's rollout has proven healthy, what speaks against it, and which workers need not wait for their turn.
func (a *assessment) validateGroup(group trackedGroup) input.Validation {
	overdue := a.findInstanceCause(group)
	halt := a.record.Causes[group.Ref]
	validation := input.Validation{
		Unvalidated: a.record.Active && !a.isGroupValidated(group),
		Overdue:     overdue.Text,
		Instance:    overdue.Instance,
		Since:       overdue.Since,
		HaltCause:   halt.Long(),
		RollsBack:   a.subjects[halt.Instance].watch != nil,
	}

	if halt.Instance == "" && halt.IgnoreAs != "" {
		validation.Workload = halt.IgnoreAs
		validation.HasRecovered = a.hasWorkloadRecovered(group, halt.IgnoreAs)
	}

	if group.Role == topology.Worker && !group.Halted && !a.unknown.IsSet() {
		validation.Superseded = a.listHoldingUpRemoval(group)
		if len(validation.Superseded) == 0 {
			validation.Superseded = a.listSupersededWorkers(group)
		}
		if len(validation.Superseded) == 0 {
			validation.Superseded = a.listBlockingWorkers(group)
		}
		validation.Failed, validation.HasFailingTemplate = a.listFailedWorkers(group)
		validation.SharedHalt = a.findSharedHalt(group)
	}
	return validation
}

// isGroupValidated reports whether a group's new launch template is known to work, so that the version to roll back to may be
// forgotten.
func (a *assessment) isGroupValidated(group trackedGroup) bool {
	if canary := a.record.Canaries[group.Role]; canary != nil && canary.Group == group.Ref && !canary.Passed {
		return false
	}
	return !a.unknown.IsSet() && !a.isAnyReplacementBlocked() && !a.checkGroupSize(group, 0).IsSet()
}

// checkGroupSize returns a wait until the group has at least minimum validated instances. A group that was rolled also needs
// as many as it had before the rollout, or its desired capacity if an autoscaler has lowered that since.
func (a *assessment) checkGroupSize(group trackedGroup, minimum int) condition.Condition {
	members := topology.ActiveInstances(group.Ref, a.in.Instances)
	validated := slices.DeleteFunc(members, func(instance topology.Instance) bool { return a.subjects[instance.ID].isUnvalidated })

	have := len(validated)
	needed := max(minimum, min(group.Desired, a.record.Groups[group.Ref]))
	if have >= needed || group.Role == topology.Bastion {
		return condition.Condition{}
	}

	if wait := a.checkNewInstances(group.Ref); wait.IsSet() {
		return wait
	}
	return describeShortGroup(group.Ref, have, needed)
}

// checkNewInstances returns what the new instances of a group still lack, or zero if all of them are validated.
func (a *assessment) checkNewInstances(group topology.Ref) condition.Condition {
	waits := a.subjects.listWaits(func(s subject) bool { return s.isUnvalidated && s.group == group })
	if a.unknown.IsSet() || len(waits) == 0 {
		return a.unknown
	}
	return waits[0].WithSubject(group)
}
