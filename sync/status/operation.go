package status

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
)

func (in Input) describeOperation(s Status) Operation {
	operation := Operation{
		Kind:      in.operationKind(),
		InFlight:  in.isInFlight(),
		StepsDone: len(in.Report.CompletedRefs()),
		Steps:     len(in.Report.Outcomes),
		Restore:   in.Restore,
		Halted:    in.Report.Halted && !in.Report.Superseded,
	}

	if step := in.Plan.UpgradeStep; step != nil {
		operation.UpgradeStep = fmt.Sprintf("upgrade step %d of %d, to %s", step.Number, step.Total, step.Version)
	}
	if operation.Halted {
		operation.Halt = in.describeHalt(s.Conditions)
	}
	return operation
}

// operationKind returns the first kind that applies, in order of precedence.
func (in Input) operationKind() OperationKind {
	switch {
	case in.Plan.IsTeardown() && !in.Deleted:
		return Teardown
	case in.Restore.IsSet():
		return Restore
	case in.Plan.Stops():
		return Stop
	case in.Drift.Correcting:
		return DriftCorrection
	case len(in.Rollout.Stages) > 0, in.Report.Rollout.RolloutActive, in.Report.Halted:
		return Rollout
	case !in.Plan.Empty():
		return Update
	case slices.ContainsFunc(in.Report.Repairs, isActiveRepair):
		return Repair
	}
	return ""
}

// isActiveRepair reports whether Quorate or AWS is working on the repair. It is false for a repair that only tells a user what
// to do.
func isActiveRepair(r apply.Repair) bool { return r.Acted || !r.Reason.Who.IsPerson() }

// explainsHalt reports whether a condition gives the cause and the remedy of a halted rollout.
func explainsHalt(c condition.Condition) bool {
	return c.Is(condition.RollHalted, condition.HealthRegressed, condition.RemovalHalted)
}

// describeHalt returns the condition that explains a halt. During a rollback it builds one, because the rollback's own
// conditions have no remedy.
func (in Input) describeHalt(conditions []condition.Condition) condition.Condition {
	for _, c := range conditions {
		if explainsHalt(c) {
			return c
		}
	}

	// Other groups may be under repair at the same time.
	i := slices.IndexFunc(in.Report.Repairs, func(r apply.Repair) bool { return r.GroupHalted })
	if i < 0 {
		return condition.Condition{}
	}

	// Without a plan there is no retry to offer, but a rollback that is stuck must still be told.
	rollback := in.Report.Repairs[i].Reason
	if in.RetryID == "" && in.hasFailure() && !in.Report.Repairs[i].Acted {
		return rollback
	}
	if in.RetryID == "" {
		return condition.Condition{}
	}

	halt := condition.Of(condition.RollHalted,
		"story", rollback,
		"state", "", // the rollback's reason already says what happens to the group
		"confirm", in.RetryID,
	)
	return halt.WithSince(rollback.Since)
}
