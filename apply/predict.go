package apply

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// PredictRepairs returns what is wrong with the cluster's groups, and what a reconcile would do about it. It is a pure function.
func PredictRepairs(in Input) (all []Repair) {
	if in.Health == nil {
		return nil
	}

	state := cmp.Or(in.Rollout, rollout.Untracked(condition.Condition{}))
	add := func(group input.Group, remediation action.Remediation) {
		if group.Err != nil {
			remediation.Reason = remediation.Reason.Suffix(": " + ReasonOf(group.Err).String())
		}
		if remediation.Verb == action.VerbRecordUnhealthy { // the start of a problem is unknown until it is recorded
			remediation.Reason = remediation.Reason.WithPeriod(time.Time{}, time.Time{})
		}
		if !isSilent(remediation) {
			all = append(all, Repair{Remediation: remediation})
		}
	}

	all = reportDeadNodes(in.Cluster)
	for _, group := range in.ControlPlaneGroups() {
		const isTerminatingAnother = false
		add(group.Group, repair.ApplyGate(*in.Health, remediateControlPlane(group), isTerminatingAnother))
	}
	for _, group := range in.WorkerGroups() {
		add(group.Group, remediateWorkers(group, in.Admit(admission.Repair, group.Ref).IsSet()))
	}

	if state.IsTracking() && len(all) == 0 && in.Health.Ready() {
		all = listRegressions(state)
	}

	for _, report := range in.Health.Etcd {
		if len(report.NoSpace) > 0 {
			all = append(all, newWait(in.Maintenance.DiagnoseNoSpace(report)))
		}
	}
	return all
}

// listRegressions returns a wait for each thing that has got worse during the rollout.
func listRegressions(state *rollout.State) (all []Repair) {
	for _, wait := range state.WaitReasons() {
		// GroupShort is reported separately, and Validating is not a fault.
		if !wait.Is(condition.GroupShort, condition.Validating) {
			all = append(all, newWait(wait))
		}
	}
	return all
}

// PredictWaits returns what a reconcile would wait for, apart from the given repairs. It is a pure function.
func PredictWaits(in input.Cluster, repairs []Repair, drains []actual.Drain) (all []condition.Condition) {
	if in.ControlPlaneErr != nil {
		all = append(all, condition.Of(condition.ControlPlaneNoAnswer, "why", ReasonOf(in.ControlPlaneErr)))
	}
	if in.Health != nil {
		observable := *in.Health
		observable.Nodes = slices.DeleteFunc(slices.Clone(observable.Nodes), health.Node.IsUnobservable)
		all = append(all, observable.NotReadyConditions()...)
		if i := slices.IndexFunc(in.Health.Nodes, health.Node.IsUnobservable); i >= 0 {
			all = append(all, condition.Of(condition.ControlPlaneNoAnswer, "why", in.Health.Nodes[i].NotReady[0]))
		}
	}

	for _, drain := range drains {
		all = append(all, drain.Describe())
	}
	all = append(all, rollout.ListShortGroups(in)...)

	// A missing group is reported as a pending change, and one under repair as that repair.
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		_, exists := in.Have().Get(group.Ref())
		isUnderRepair := slices.ContainsFunc(repairs, func(r Repair) bool { return r.Group == group.Ref() })
		if !exists || isUnderRepair {
			all = slices.DeleteFunc(all, func(c condition.Condition) bool { return c.About == group.Ref().String() })
		}
	}

	for _, ref := range slices.SortedFunc(maps.Keys(in.Limits.Stopped), topology.CompareRefs) {
		all = append(all, in.Limits.Stopped[ref])
	}
	all = append(all, rollout.DescribeProgress(in)...)

	isOnlyBlocked := in.Plan.Empty() && len(in.Plan.Blocked) > 0
	if in.Plan.UpgradeStep != nil && !isOnlyBlocked {
		all = append(all, condition.Of(condition.UpgradeSteps, "step", in.Plan.UpgradeStep))
	}
	return all
}
