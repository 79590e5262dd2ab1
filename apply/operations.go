package apply

import (
	"context"

	"github.com/quorate/quorate/apply/operation/maintenance"
	"github.com/quorate/quorate/apply/operation/member"
	"github.com/quorate/quorate/apply/operation/repair"
	"github.com/quorate/quorate/apply/operation/restore"
	"github.com/quorate/quorate/apply/operation/rollout"
	"github.com/quorate/quorate/apply/operation/stop"
	"github.com/quorate/quorate/apply/operation/teardown"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
)

// An Operation is a kind of work that can span several reconciles, such as a rollout or a restore.
type Operation interface {
	// Run does the work that is due now, and adds it to the report. If it returns true, no later operation runs.
	Run(ctx context.Context, report *Report) (exclusive bool)
}

// A StepHandler is an operation that applies steps of the plan. Each step goes to the first operation that handles it.
type StepHandler interface {
	Handles(c diff.Change) bool
	// RunStep returns nil if the step is done, a [*condition.WaitError], or a failure. It is called from several goroutines.
	RunStep(ctx context.Context, s order.Step, out *Outcome) error
}

// runOperations runs the operations in their order of precedence, until one is exclusive. It then undoes the cordons, taints and
// suspensions that none of them needed.
func runOperations(ctx context.Context, s *scope.Scope) (report Report) {
	rolloutOperation := &rollout.Operation{Scope: s}
	operations := []Operation{
		teardown.Operation{Scope: s},
		restore.Operation{Scope: s},
		&stop.Operation{Scope: s},
		repair.Operation{Scope: s},
		member.Operation{Scope: s},
		maintenance.Operation{Scope: s},
		rolloutOperation,
	}
	s.Runner.ApplyEarly = rolloutOperation.RunEarly
	s.Runner.Apply = func(ctx context.Context, next order.Step, out *Outcome) error {
		if err := s.AdmitStep(next.Change); err != nil {
			return err
		}
		return findHandler(operations, next.Change).RunStep(ctx, next, out)
	}
	ctx = awsapi.WithoutPermit(ctx)
	for _, operation := range operations {
		if operation.Run(ctx, &report) {
			break
		}
	}
	report.Repairs = append(report.Repairs, s.ReleaseUnused(ctx, report)...)
	report.Pods = s.Health.Pods()
	return report
}

// findHandler returns the first operation that handles the change. It never returns nil, because the last operation handles
// every change.
func findHandler(operations []Operation, c diff.Change) StepHandler {
	for _, operation := range operations {
		if handler, ok := operation.(StepHandler); ok && handler.Handles(c) {
			return handler
		}
	}
	return nil
}
