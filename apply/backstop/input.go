package backstop

import (
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Input is what one reconcile has observed and planned.
type Input struct {
	input.Cluster

	// RestorePhase is the phase of the etcd restore in progress, or empty.
	RestorePhase string
}

// listUpToDate returns the active instances of a group that the plan keeps.
func listUpToDate(in input.Cluster, group topology.Ref) []topology.Instance {
	old := in.Proposed.Plan.Change(group).Old
	return slices.DeleteFunc(topology.ActiveInstances(group, in.Instances), func(instance topology.Instance) bool {
		return diff.ContainsInstance(old, instance)
	})
}

// expectsProgress reports whether the reconcile may do the work that its status shows.
func (in Input) expectsProgress() bool {
	// Restores and repairs continue in a pause. With an empty plan, they are all that the status can show.
	onlyRepairs := in.Mode == input.ModeFinishInFlight && in.HasUsablePlan() && in.Proposed.Plan.Empty()
	return in.Mode.AppliesPlan() || in.RestorePhase != "" || onlyRepairs
}

// countWorking counts the validated, Ready nodes of the launch template that the group launches.
func (in Input) countWorking(group topology.AutoScalingGroup) (count int) {
	for _, member := range groupstatus.ListCandidates(in.ListMembers(group.Ref()), group.Template) {
		if member.Readiness == groupstatus.Validated {
			count++
		}
	}
	return count
}
