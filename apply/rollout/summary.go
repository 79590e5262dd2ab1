package rollout

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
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
	// Strays is a phrase that names the pods which have failed during the rollout for other reasons, or "".
	Strays string
	// Rest is the shortest time until the next observation; see [RestAfter].
	Rest time.Duration
}

// Summarize returns how the cluster compares with its baseline. It ignores new instances that are still booting.
func (t *Tracker) Summarize() Summary {
	if t.healthErr != nil {
		return Summary{Problem: t.healthUnknown(), Transient: true, RolloutActive: t.Record.Active}
	}

	summary := Summary{
		Observed:      t.IsTracking(),
		Warnings:      t.warnings,
		RolloutActive: t.Record.Active,
		Strays:        t.DescribeStrays(),
		Rest:          RestAfter(len(t.in.Kubernetes.Pods)),
	}
	for _, id := range slices.Sorted(maps.Keys(t.problems)) {
		problem := t.problems[id]
		degraded := condition.Of(condition.Degraded, "why", problem.Long(), "id", problem.IgnoreAs)

		booting := problem.Starting && t.isRecentlyLaunched(id)
		transient := problem.Starting || problem.Unknown
		isWorst := !summary.Problem.IsSet() || (summary.Transient && !transient)
		if !booting && isWorst {
			summary.Problem = degraded
			summary.Transient = transient
		}

		isFailingCheck := strings.HasPrefix(id, checkPrefix) && !problem.Unknown
		if isFailingCheck && !t.Record.Active { // a rollout reports it by halting
			summary.FailingCheck = degraded
		}
	}
	return summary
}

// isRecentlyLaunched reports whether id is an instance that is newer than the baseline, and younger than its group's time limit.
func (t *Tracker) isRecentlyLaunched(id string) bool {
	instance := t.instances[id]
	isNew := instance.ID != "" && !t.Record.Baseline.Instances[id]
	return isNew && t.in.At.Sub(instance.Launched) < t.groupOf(instance).Limit
}
