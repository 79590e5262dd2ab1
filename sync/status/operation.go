package status

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply"
)

func (in Input) describeOperation() Operation {
	operation := Operation{
		Kind:      in.operationKind(),
		InFlight:  in.isInFlight(),
		StepsDone: len(in.Report.CompletedRefs()),
		Steps:     len(in.Report.Outcomes),
		Restore:   in.Restore,
		Halted:    in.Report.Halted() && !in.Report.Superseded,
	}

	if step := in.Plan.UpgradeStep; step != nil {
		operation.UpgradeStep = fmt.Sprintf("upgrade step %d of %d, to %s", step.Number, step.Total, step.Version)
	}
	if operation.Halted {
		operation.Halt = in.Report.Halts[0].Reason
	}
	if in.Irreversible {
		operation.Halt = operation.Halt.WithoutRevert()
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
	case len(in.Rollout.Stages) > 0, in.Report.Rollout.RolloutActive, in.Report.Halted():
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
