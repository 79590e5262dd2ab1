package reconcile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
)

// predictResult returns the result that a reconcile would have before changing anything.
func (i Inspection) predictResult(planner planning.Planner) Result {
	result := Result{
		Planned: i.Planned,
		Report:  i.predictReport(),
		Verdict: requireConfirmation(Operator{}, i.Planned),
		nodes:   i.Input.Kubernetes.Nodes,
	}
	if i.PlanFailure.IsSet() {
		result.Err = condition.Fail(i.PlanFailure)
	}
	if why := condition.First(i.Planned.UnconfirmedFirstPlan(), i.unattendedReason()); result.Verdict == nil && why.IsSet() {
		result.Verdict = &rules.Verdict{Answer: rules.Wait, Reason: why}
	}

	const mayWrite = true // the prediction is for the process that holds the lease
	result.Mode, result.Blocker = decideMode(result, mayWrite)
	if result.Blocker.Is(condition.Paused) {
		result.Report.Paused = result.Blocker
	}

	result.Health = i.assessHealth(planner, result)
	return result
}

// assessHealth assesses the observed cluster as a reconcile with the given result would.
func (i Inspection) assessHealth(planner planning.Planner, result Result) health.Report {
	last := i.recorded
	if i.isServiceRunning() {
		last.report = i.Service.Status.Health // it has the start time of each problem
		last.report.FailedJoins = i.recorded.report.FailedJoins
	}

	facts, ok := last.assess(i.Input, result, planner.CanProbeEtcd)
	if !ok {
		why := condition.Of(condition.ClusterUnreachable, "what", "the control plane", "why", "it cannot be read from AWS")
		return health.Unobserved(why, planner.Now())
	}
	return facts.report
}

// predictReport lists what a reconcile would wait for: first what is down, then what is in progress, then what has not started.
func (i Inspection) predictReport() apply.Report {
	report := apply.Report{ControlPlane: i.Input.Health}
	report.Repairs = slices.DeleteFunc(slices.Clone(i.Repairs), func(r apply.Repair) bool { return r.Reason.IsUnobservable() })

	var leaseWaits []condition.Condition
	if i.HolderErr != nil {
		why := printable.WithoutDialErrors(apply.ReasonOf(i.HolderErr).String())
		leaseWaits = append(leaseWaits, condition.Of(condition.LeaseUnreadable, "why", why))
	}

	switch restoring := i.Planned.Restore.Running(); {
	case restoring.IsSet():
		report.NotReady = append([]condition.Condition{restoring}, leaseWaits...)
	case i.Planned.Plan.IsTeardown():
		report.NotReady = slices.Concat(leaseWaits, i.deletionWaits(), i.pendingChangeWaits())
	default:
		inProgress := apply.PredictWaits(i.Input.Cluster, report.Repairs, i.Drains)
		report.NotReady = slices.Concat(leaseWaits, inProgress, i.pendingChangeWaits())
	}

	report.Halts = apply.ListHalts(i.Input.Cluster, cmp.Or(i.Input.Rollout, rollout.Untracked(condition.Condition{})), report)
	return report
}

// deletionWaits returns a condition for each resource outside Quorate's control that blocks the deletion of the cluster.
func (i Inspection) deletionWaits() (all []condition.Condition) {
	for _, leftover := range i.Planned.State.Leftovers {
		if leftover.BlocksDeletion && !i.Planned.Plan.Empty() {
			all = append(all, condition.Of(condition.DeletionBlocked,
				"leftovers", string(leftover.Kind)+" "+leftover.ID+": "+leftover.Reason,
			))
		}
	}
	return all
}

// pendingChangeWaits returns a condition that says which process will apply the pending changes. It returns nil if no process
// will, or if the changes wait for a pause to end or for a user's confirmation.
func (i Inspection) pendingChangeWaits() []condition.Condition {
	changes := i.describeSteps()
	if changes == "" || i.Planned.Pause().IsSet() || i.Planned.AwaitsConfirmation().IsSet() {
		return nil
	}

	switch {
	case i.Holder.Text != "":
		return []condition.Condition{condition.Of(condition.ChangesAtWork, "changes", changes, "holder", i.Holder.Text)}
	case i.isServiceRunning():
		return []condition.Condition{condition.Of(condition.ChangesToCome, "changes", changes)}
	}
	return nil
}

// describeSteps summarizes the pending steps, except for rollouts that a halt blocks. It returns "" if there are none.
func (i Inspection) describeSteps() string {
	steps := i.Planned.Steps
	if i.Input.Halt().IsSet() {
		steps = slices.DeleteFunc(slices.Clone(steps), func(s order.Step) bool { return s.Change.Effect == diff.Roll })
	}

	switch len(steps) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("1 change is to be made: %s", steps[0].Change.Ref)
	}
	return fmt.Sprintf("%d changes are to be made, first %s", len(steps), steps[0].Change.Ref)
}

// unattendedReason returns what the cluster waits for while no process is working on it, so that it is not shown as
// progressing. It is zero if a process is active, the cluster is paused, or a user must act anyway.
func (i Inspection) unattendedReason() condition.Condition {
	if i.isServiceRunning() || i.Holder.Text != "" || i.Planned.Pause().IsSet() {
		return condition.Condition{}
	}
	waits := i.predictReport().WaitReasons()
	if slices.ContainsFunc(waits, condition.Condition.NeedsPerson) {
		return condition.Condition{}
	}

	if changes := i.describeSteps(); changes != "" {
		return condition.Of(condition.ServiceNotRunning, "what", changes)
	}
	for _, wait := range waits {
		if wait.Who == condition.Service && !wait.IsUnobservable() {
			return condition.Of(condition.ServiceNotRunning, "what", wait)
		}
	}
	if len(waits) > 0 {
		return waits[0]
	}
	return condition.Condition{}
}
