package rollout

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A Summary is how a cluster compares with its baseline.
type Summary struct {
	// Observed is false if Kubernetes was not asked, or did not answer.
	Observed bool
	// Problem is the worst regression, or the reason why health is unknown. It is zero if there is neither.
	Problem condition.Condition
	// Transient is set if the problem may end by itself: nothing has crashed, and no check is failing.
	Transient bool
	// FailingCheck is a check of quorate.yaml that passed before the latest rollout, and fails after it.
	FailingCheck condition.Condition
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
		Observed:      true,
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

		isFailingCheck := strings.HasPrefix(failing.id, checkPrefix) && !failing.Unknown
		if isFailingCheck && !s.Record.Active { // a rollout reports it by halting
			summary.FailingCheck = degraded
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
