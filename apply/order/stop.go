package order

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// orderStop orders a plan that stops the cluster. Alarms are turned off first. The workers stop next,
// while the Kubernetes API is still up, and then all other groups at once. The remaining changes are applied to the stopped
// cluster.
func orderStop(plan diff.Plan, changes []diff.Change) []Step {
	var alarms, workers, others, remaining []diff.Change
	for _, change := range changes {
		group, _ := change.Have.(topology.AutoScalingGroup)
		switch {
		case change.Ref.Kind == topology.KindAlarm && change.Has("enabled"):
			alarms = append(alarms, change)
		case !change.Stops():
			remaining = append(remaining, change)
		case slices.Contains([]topology.Role{topology.ControlPlane, topology.APIServer, topology.Bastion}, group.Role):
			others = append(others, change)
		default:
			workers = append(workers, change)
		}
	}

	steps := afterAll(alarms, nil, "")
	steps = appendAfterAll(steps, workers, "alarms are turned off first")
	steps = appendAfterAll(steps, others, "the workers stop first, while the API is up")

	stopped := finalSteps(steps)
	plan.Changes = remaining
	for _, step := range orderChanges(plan, nil) {
		if len(step.After) == 0 {
			step.After = stopped
			step.OrderReason = "the cluster stops first"
		}
		steps = append(steps, step)
	}
	return steps
}
