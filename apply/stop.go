package apply

import (
	"context"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/stop"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// stopCluster applies the plan of a cluster that stops, is stopped, or starts.
func (e *executor) stopCluster(ctx context.Context) Report {
	report := Report{Repairs: e.prepareGroups(ctx), ControlPlane: e.in.Health}
	var repaired repairResult
	if e.in.Health != nil { // the control plane must work while the workers are drained
		repaired = e.repairControlPlane(ctx, withoutPlan(e.in.Cluster))
		report.Repairs = append(report.Repairs, repaired.repairs...)
	}

	var admitted, snapshotted once
	plan := e.newPlanRun(repaired)
	plan.stopGroup = func(ctx context.Context, change diff.Change, out *Outcome) error {
		if err := admitted.Do(func() error { return e.execute(ctx, "stop", stop.Admit(e.in.Cluster), out) }); err != nil {
			return err
		}
		if group, _ := change.Have.(topology.AutoScalingGroup); !group.Role.RunsWorkloads() {
			if err := snapshotted.Do(func() error { return e.snapshotBeforeStop(ctx, out) }); err != nil {
				return err
			}
		}
		return e.execute(e.withPermits(ctx, disruption.Stop, disruption.Finish), "stop", stop.Next(e.in.Cluster, change), out)
	}

	report.Outcomes = plan.runSteps(ctx, e.in.Steps)
	return report
}

func (e *executor) snapshotBeforeStop(ctx context.Context, out *Outcome) (err error) {
	var current health.ControlPlane
	var snapshots actual.Snapshots
	if stop.HasRunningControlPlane(e.in.Cluster) {
		if current, err = e.gate.Observe(ctx); err != nil {
			return err
		}
		if snapshots, err = e.reader.Snapshots(ctx); err != nil {
			return err
		}
	}
	return e.execute(ctx, "stop", stop.BeforeControlPlane(current, snapshots), out)
}
