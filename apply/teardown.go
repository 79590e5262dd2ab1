package apply

import (
	"context"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/teardown"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// kindInstance is the kind of an instance in an outcome. Plans have no changes for single instances, so package topology defines
// no kind for them.
const kindInstance topology.Kind = "instance"

// tearDown deletes the cluster's resources, and terminates the instances that belong to none of its groups.
func (e *executor) tearDown(ctx context.Context) (report Report) {
	plan := e.in.Plan
	ctx = e.withPermits(ctx, disruption.Teardown, disruption.Start)

	steps := e.newRunner()
	steps.Apply = func(ctx context.Context, s order.Step, out *Outcome) error {
		return e.execute(ctx, "teardown", teardown.Next(plan, s.Change), out)
	}
	report.Outcomes = steps.Run(ctx, order.Steps(plan, nil))
	e.resources.FinishCreations(ctx)

	for _, orphan := range teardown.TerminateOrphans(plan) {
		terminate := func(ctx context.Context, out *Outcome) error {
			return e.execute(ctx, "teardown", action.Do(orphan), out)
		}
		ref := topology.Ref{Kind: kindInstance, Name: orphan.Instance}
		outcome := steps.RunOne(ctx, ref, diff.Delete, terminate)
		report.Outcomes = append(report.Outcomes, outcome)
	}

	if report.State() == Done && len(plan.Instances) > 0 {
		report.NotReady = append(report.NotReady, teardown.DescribeRemaining(plan.Instances))
	}
	if stale := e.in.StaleRead(e.in.Created); stale.IsSet() {
		report.NotReady = append(report.NotReady, stale)
	}
	return report
}
