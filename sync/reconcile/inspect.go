package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// An Inspection is the first steps of a reconcile, for quorate check and quorate status. It changes nothing.
type Inspection struct {
	Processes
	// Planned has the observed state, and the plan if planning succeeded.
	Planned planning.Planned
	// PlanFailure is why the cluster could only be observed, and not compared with its manifests.
	PlanFailure condition.Condition
	// Input is what the operations would get, and Repairs is what they would do first.
	Input   apply.Input
	Repairs []apply.Repair
	Drains  []actual.Drain
	Status  status.Status

	// recorded has the damage that is on record.
	recorded healthFacts
}

// Processes are those that work on a cluster.
type Processes struct {
	Holder    Holder
	HolderErr error
	// Service is what the cluster's service has stored, with the current state of that service.
	Service status.Stored
}

func (p Processes) isServiceRunning() bool { return p.Service.Status.Service.IsRunning() }

// A Holder is the process that has the cluster's lease. It is zero if there is none.
type Holder struct {
	Text string
	// ByCommand is set if the holder is quorate apply rather than the service.
	ByCommand bool
}

// Inspect plans, observes the cluster, and builds its status. findProcesses is called after the observation. It fails only if
// AWS cannot be read, or if there is neither a plan nor a cluster.
func Inspect(ctx context.Context, planner planning.Planner, cluster desired.Cluster, findProcesses func() Processes) (Inspection, error) {
	inspection, err := planOrObserve(ctx, planner, cluster)
	if err != nil {
		return Inspection{}, err
	}

	run := reconcileRun{Request: Request{Cluster: cluster}, planner: planner, inspects: true}
	in := inputOf(inspection.Planned, cluster)
	in.Cluster = in.WithMode(input.ModePlanOnly)
	in, inspection.recorded = run.observe(ctx, in, healthFacts{})
	if reason := findNewerState(in); reason.IsSet() {
		inspection.PlanFailure = reason
	}

	inspection.Input = in
	inspection.Repairs = apply.PredictRepairs(in)
	if api, ok := planner.Observer.Kubernetes.(actual.DrainInspector); ok {
		inspection.Drains = actual.ReadDrains(ctx, api, in.Observation, in.Rolling)
	}
	inspection.Processes = findProcesses()

	predicted := inspection.predictResult(planner)
	inspection.Status = inspection.withServiceStatus(status.Build(predicted.StatusInput()))
	return inspection, nil
}

// planOrObserve starts an inspection with a plan. If planning fails, it still reads AWS, and sets PlanFailure. A cluster that was
// built from stored settings has no manifests, and is only observed.
func planOrObserve(ctx context.Context, planner planning.Planner, cluster desired.Cluster) (Inspection, error) {
	var planned planning.Planned
	planErr := errors.New("no valid manifests were given")
	if cluster.File != "" {
		planned, planErr = planner.PlanWith(ctx, cluster, planning.Options{})
	}

	mayHaveEndedEarly := planErr != nil || len(planned.Plan.Forbidden()) > 0
	if mayHaveEndedEarly && planned.State.Topology.Len() == 0 {
		observed, err := observeAWS(ctx, planner, cluster)
		if err != nil {
			return Inspection{}, err
		}

		// The command also reads the cluster's lease from the state store, and reports a failure then.
		stored, _ := planner.Store.Load(ctx, cluster, planner.Identity)
		observed.Plan = planned.Plan
		observed.Accepted = stored.Accepted
		observed.Restore.Log = stored.Restores
		observed.Cluster.Policy.Paused, observed.Cluster.Policy.PausedBy = findPause(cluster, stored)
		planned = observed
	}

	if planErr == nil {
		return Inspection{Planned: planned}, nil
	}
	if !planned.State.HasControlPlane() {
		return Inspection{}, planErr // there is no cluster to report on
	}

	failure := apply.ReasonOf(planErr)
	if !failure.Is(condition.StateTooNew, condition.DocumentDamaged, condition.TagDamaged) {
		failure = condition.Of(condition.PlanFailed, "why", failure)
	}
	return Inspection{Planned: planned, PlanFailure: failure}, nil
}

// withServiceStatus takes the sync state from a running service if that is current, because only the service knows its rules,
// its failures and its Git host. The commit is the service's in any case.
func (i Inspection) withServiceStatus(own status.Status) status.Status {
	if i.isServiceCurrent() {
		service := i.Service.Status
		service.Health = own.Health
		service.Layout = own.Layout
		if i.Planned.Compared {
			service.Upkeep = own.Upkeep
		}

		hasValidManifests := i.Planned.Cluster.File != ""
		service.Provisional = hasValidManifests && !i.isHeld() && i.Planned.Cluster.Digest != i.Service.Digest
		return service
	}

	own.Provisional = true
	own.Service = i.Service.Status.Service
	if own.Service.Manages() {
		own.Commit = i.Service.Status.Commit
		own.Service.HasOtherManifests = i.Service.Digest != "" && i.Service.Digest != i.Planned.Cluster.Digest
	}

	for _, notice := range i.Service.Status.Notices {
		if notice.Is(condition.DocumentKeptAside) { // a command does not read the service's own documents
			own.Notices = append(own.Notices, notice)
		}
	}

	if own.Service.State == status.ServiceStopped && !i.unattendedReason().Is(condition.ServiceNotRunning) {
		own.Notices = append(own.Notices, condition.Of(condition.ServiceNotRunning, "what", "its service has stopped"))
	}
	return own
}

// isServiceCurrent reports whether the service's stored sync state applies to the manifests that this command sees. It is
// false if the service found nothing to do, because this command's plan is then more recent.
func (i Inspection) isServiceCurrent() bool {
	service := i.Service
	switch {
	case !i.isServiceRunning(), service.Status.Sync == status.Synced && !i.isOnlyObserved(), i.Holder.ByCommand:
		return false
	case i.PlanFailure.Is(condition.StateTooNew):
		return false // a service of this release no longer stores its status
	case service.Paused != i.Planned.Pause().IsSet():
		return false
	}

	cannotCompare := i.isOnlyObserved() || service.Digest == ""
	staysBehind := i.isHeld() || service.HeadRefused
	return cannotCompare || staysBehind || service.Digest == i.Planned.Cluster.Digest
}

// isHeld reports whether the service stays at earlier manifests for lack of approvals. A current clone then differs from those.
func (i Inspection) isHeld() bool {
	return slices.ContainsFunc(i.Service.Status.Conditions, func(why condition.Condition) bool { return why.Code == condition.CodeNotApproved })
}

// isOnlyObserved reports whether the command had no manifests to plan with. Nothing has failed then.
func (i Inspection) isOnlyObserved() bool {
	return i.Planned.Cluster.File == "" && i.PlanFailure.Is(condition.PlanFailed)
}

// predictResult returns the result that a reconcile would have before changing anything.
func (i Inspection) predictResult(planner planning.Planner) Result {
	result := Result{
		Planned: i.Planned,
		Report:  i.predictReport(),
		Watch:   i.Input.Watch,
		Verdict: requireConfirmation(Operator{}, i.Planned),
		nodes:   i.Input.Kubernetes.Nodes,
		damaged: listDamagedState(i.Input),
	}
	if i.isOnlyObserved() {
		result.Verdict = &rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.OnlyObserved)}
	} else if i.PlanFailure.IsSet() {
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
	if changes == "" || i.Planned.Pause().IsSet() || i.Planned.MissingConfirmation().IsSet() {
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
