package apply

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/stop"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// stopCluster applies the plan of a cluster that stops, is stopped, or starts.
func (e *executor) stopCluster(ctx context.Context) Report {
	report := Report{Repairs: e.prepareGroups(ctx), ControlPlane: e.in.Health}
	var repaired repairResult
	if e.in.Health != nil { // the control plane must work while the workers are drained
		repaired = e.repairControlPlane(ctx, withoutPlan(e.in.Cluster))
		report.Repairs = append(report.Repairs, repaired.repairs...)
	}

	// The groups stop in parallel. The first to get there runs the check or takes the snapshots for all.
	var admitted, snapshotted once
	plan := e.newPlanRun(repaired)
	plan.stopGroup = func(ctx context.Context, change diff.Change, out *Outcome) error {
		admit := func() error { return e.execute(ctx, "stop", stop.Admit(e.in.Cluster), out) }
		if err := admitted.Do(admit); err != nil {
			return err
		}

		if group, _ := change.Have.(topology.AutoScalingGroup); !group.Role.RunsWorkloads() {
			snapshot := func() error { return e.snapshotBeforeStop(ctx, out) }
			if err := snapshotted.Do(snapshot); err != nil {
				return err
			}
		}

		stopCtx := e.withPermits(ctx, disruption.Stop, disruption.Finish)
		return e.execute(stopCtx, "stop", stop.Next(e.in.Cluster, change), out)
	}

	report.Outcomes = plan.runSteps(ctx, e.in.Steps)
	return report
}

// snapshotBeforeStop takes the snapshots of etcd that precede the stop of the control plane.
func (e *executor) snapshotBeforeStop(ctx context.Context, out *Outcome) (err error) {
	var current health.ControlPlane
	var snapshots actual.Snapshots
	if stop.HasRunningControlPlane(e.in.Cluster) {
		current, err = e.gate.Observe(ctx)
		if err != nil {
			return fmt.Errorf("prepare the snapshots before the stop: %w", err)
		}
		snapshots, err = e.reader.Snapshots(ctx)
		if err != nil {
			return fmt.Errorf("prepare the snapshots before the stop: %w", err)
		}
	}

	return e.execute(ctx, "stop", stop.BeforeControlPlane(current, snapshots), out)
}
