package repair

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Workers holds the facts about one group without etcd members.
type Workers struct {
	Group
	Instances []Worker
	// Needed is how many instances have to be in service.
	Needed int
	// ControlPlaneHealthy is set if the whole control plane works. Otherwise no worker can join, so a failure says nothing about
	// the group.
	ControlPlaneHealthy bool
	// KeepsOldInstances reports that Quorate does not terminate the group's old instances: drainAndTerminate is false.
	KeepsOldInstances bool
}

// A Worker is one instance of such a group, or one that it detached.
type Worker struct {
	ID       string
	Launched time.Time
	// New is set if the instance was launched from the group's current launch template version.
	New bool
	// Ready is set if it is a Ready node or, without access to Kubernetes, if it is in service.
	Ready bool
	// Joined is set if it has been ready at some time.
	Joined bool
	// NotReadyReason says why it is not ready.
	NotReadyReason string
	Detached       bool
	Leaving        bool
	Draining       bool
	// HealthChecks are the results of its health checks. Those outside Kubernetes are only made if [Workers.IsOverdue] is true.
	HealthChecks []HealthCheck
}

// workerRepairRules are applied in order, and the first that returns advice decides.
var workerRepairRules = []repairRule[Workers]{
	Workers.handleHalt,
	Workers.checkLaunches,
	Workers.checkCanary,
	Workers.handleHealthyGroup,
	Workers.skipIfControlPlaneDown,
	Workers.terminateUnjoined,
}

// NextAction returns the next repair action for a worker group.
func (w Workers) NextAction() Advice {
	w.ReadyWithin = w.readyLimit()
	return applyRules(w, w.Group, workerRepairRules)
}

func (w Workers) groupName() string { return w.Ref.String() }

// handleHalt rolls a group whose rollout has failed (halted) back to the last launch template version that worked: first the
// group, then its instances. It stops replacing instances if those of the old version are unhealthy too.
func (w Workers) handleHalt() Advice {
	h := w.Marks.Halt
	if !h.IsSet() {
		return Advice{}
	}
	if h.LastGoodVersion == "" {
		return w.waitWhileHalted(w.groupName(), "some of its instances stay on that version, because there is none to roll back to")
	}
	if w.Pinned != h.LastGoodVersion {
		return w.rollBackGroup(w.groupName())
	}
	needsRollback := func(m Worker) bool { return !m.Leaving && (!m.New || m.Detached) }
	if w.Health.Instance != "" && !slices.ContainsFunc(w.Instances, func(m Worker) bool { return needsRollback(m) && m.Draining }) {
		return w.waitWhileHalted(w.groupName(), "new instances of version "+h.LastGoodVersion+" are not healthy either, so no more are replaced: "+w.Health.Overdue)
	}
	if slices.ContainsFunc(w.Instances, needsRollback) {
		reason := condition.Of(condition.GroupStepsBack, "story", w.describeHalt(w.groupName()), "group", w.Ref, "version", h.LastGoodVersion)
		return Advice{Verb: RollBackInstances, Reason: reason.WithSince(h.At)}
	}
	return w.waitWhileHalted(w.groupName(), "the group runs version "+h.LastGoodVersion+" again")
}

// checkLaunches reports failed launches of a group that is below its desired capacity. They can halt the rollout of a new launch
// template, but only if the control plane works and no instance of that template is ready.
func (w Workers) checkLaunches() Advice {
	if w.Launch.Failure == "" || len(w.activeInstances()) >= max(w.Desired, 1) {
		return Advice{}
	}
	if w.isTemplateUnproven() && w.hasReadyNewInstance() && !w.checkCanary().IsEmpty() {
		return Advice{}
	}
	if !w.ControlPlaneHealthy || w.hasReadyNewInstance() { // during an outage, or after one has succeeded, failed launches say nothing about a new template
		w.Marks.RolledFrom = Mark{}
	}
	return w.handleLaunchFailure(w.groupName())
}

// checkCanary watches the rollout of a new launch template. It halts the rollout if a node, pod or check stays unhealthy for too
// long, or if no new instance becomes ready in time. When the rollout is complete it removes the marks, the group's tags that
// record rollouts and repairs.
func (w Workers) checkCanary() Advice {
	if !w.isTemplateUnproven() {
		return Advice{}
	}
	attached := w.activeInstances()
	if len(attached) == 0 && w.Desired == 0 {
		return Advice{Verb: ClearMarks} // an empty group cannot test the template
	}
	if w.Health.Overdue != "" && w.ControlPlaneHealthy {
		return w.haltRollout(Instance{ID: w.Health.Instance, Version: w.Pinned}, w.groupName(), w.Health.Since, w.Health.Overdue)
	}
	if w.hasReadyNewInstance() && w.isComplete() {
		return Advice{Verb: ClearMarks}
	}
	if w.hasReadyNewInstance() {
		return Advice{}
	}
	for _, m := range attached {
		if m.New && w.ControlPlaneHealthy && w.Now.Sub(m.Launched) > w.ReadyWithin {
			return w.haltRollout(Instance{ID: m.ID, Version: w.Pinned}, w.groupName(), m.Launched, "instance "+m.ID+" "+m.NotReadyReason)
		}
	}
	return Advice{Verb: noAction}
}

// isComplete reports whether the rollout has proven healthy, and all old instances are gone or are left for the user to
// terminate. The rollback version is kept until then, because a problem can show on any node, not only on the first.
func (w Workers) isComplete() bool {
	old := func(m Worker) bool { return !m.New && !m.Leaving }
	return !w.Health.Unvalidated && (w.KeepsOldInstances || !slices.ContainsFunc(w.Instances, old))
}

// hasReadyNewInstance reports whether an instance of the group's current launch template version is ready.
func (w Workers) hasReadyNewInstance() bool {
	return slices.ContainsFunc(w.activeInstances(), func(m Worker) bool { return m.New && m.Ready })
}

// activeInstances returns the instances that are neither detached nor terminating.
func (w Workers) activeInstances() []Worker {
	return slices.DeleteFunc(slices.Clone(w.Instances), func(m Worker) bool { return m.Detached || m.Leaving })
}

// handleHealthyGroup handles a group that has enough instances, all of which have joined. It removes the marks unless a rollout
// is pending or in progress.
func (w Workers) handleHealthyGroup() Advice {
	attached := w.activeInstances()
	if len(attached) < w.Needed || slices.ContainsFunc(attached, func(m Worker) bool { return !m.Joined }) {
		return Advice{}
	}
	if len(w.Marks.TagKeys) > 0 && !w.RolloutPending && !w.isTemplateUnproven() {
		return Advice{Verb: ClearMarks}
	}
	return Advice{Verb: noAction}
}

func (w Workers) skipIfControlPlaneDown() Advice { return noActionIf(!w.ControlPlaneHealthy) }

// establishedAgeFactor times the time limit for becoming ready is the age from which an instance has probably joined at some
// time. It may then have pods that cannot be drained.
const establishedAgeFactor = 4

// IsOverdue reports whether an instance has failed to join in time, so that it is terminated if the health checks confirm that it
// is broken. A much older instance is exempt, unless its termination has already begun.
func (w Workers) IsOverdue(m Worker) bool {
	age := w.Now.Sub(m.Launched)
	isOverdue := !m.Joined && age > w.readyLimit()
	isExempt := age > establishedAgeFactor*w.readyLimit() && w.Marks.Terminated.Instance != m.ID
	return w.ControlPlaneHealthy && isOverdue && !isExempt
}

// exceedsTerminationLimit reports whether terminating the instance would be one too many in a row.
func (w Workers) exceedsTerminationLimit(m Worker) bool {
	return w.Marks.Terminated.Count >= maxConsecutiveTerminations && w.Marks.Terminated.Instance != m.ID
}

// terminateUnjoined advises terminating the oldest instance that never joined the cluster, fails at least two health checks, and
// succeeds in none. It does so only while no other instance is booting. After maxConsecutiveTerminations it waits for an
// operator: more instances do not fix a problem that keeps every new one from joining.
func (w Workers) terminateUnjoined() Advice {
	var late []Worker
	fallback := Advice{Verb: noAction}
	for _, m := range w.activeInstances() {
		switch {
		case m.Joined, w.RolloutPending && !m.New: // the rollout replaces broken old instances first
		case w.Now.Sub(m.Launched) <= w.ReadyWithin:
			return Advice{Verb: noAction} // still booting: wait to see whether it joins
		case w.IsOverdue(m) && IsConfirmedBroken(m.HealthChecks), w.exceedsTerminationLimit(m):
			late = append(late, m)
		default:
			fallback = Advice{
				Verb:     Wait,
				Instance: m.ID,
				Advisory: true,
				Reason:   condition.Of(condition.WorkerNotReady, "instance", m.ID, "group", w.Ref, "why", m.NotReadyReason, "doubt", describeDoubt(m.HealthChecks)),
			}
		}
	}
	if len(late) == 0 {
		return fallback
	}
	m := slices.MinFunc(late, func(a, b Worker) int { return a.Launched.Compare(b.Launched) })
	if w.exceedsTerminationLimit(m) {
		failures := fmt.Sprintf("instance %s of %s never joined (%s), nor did %d before it", m.ID, w.Ref, m.NotReadyReason, w.Marks.Terminated.Count)
		reason := condition.Of(condition.ReplacementsFailing, "failures", failures)
		return Advice{Verb: Wait, Instance: m.ID, Reason: reason.WithSince(m.Launched)}
	}
	failure := fmt.Sprintf("instance %s of %s did not join within %s (%s)", m.ID, w.Ref, printable.Duration(w.ReadyWithin), m.NotReadyReason)
	reason := condition.Of(condition.NodeEnded, "failure", failure, "group", w.Ref)
	return Advice{Verb: Terminate, Instance: m.ID, Reason: reason.WithSince(m.Launched)}
}
