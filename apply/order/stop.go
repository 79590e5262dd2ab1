package order

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// orderStop orders a plan that stops the cluster. Alarms are turned off first. The workers stop next,
// while the Kubernetes API is still up, and then all other groups at once. The remaining changes are applied to the stopped
// cluster.
func orderStop(plan diff.Plan, changes []diff.Change) []Step {
	var alarms, workers, others []diff.Change
	plan.Changes = nil
	for _, c := range changes {
		group, _ := c.Have.(topology.AutoScalingGroup)
		switch {
		case c.Ref.Kind == topology.KindAlarm && c.Has("enabled"):
			alarms = append(alarms, c)
		case !c.Stops():
			plan.Changes = append(plan.Changes, c)
		case slices.Contains([]topology.Role{topology.ControlPlane, topology.APIServer, topology.Bastion}, group.Role):
			others = append(others, c)
		default:
			workers = append(workers, c)
		}
	}
	steps := afterAll(alarms, nil, "")
	steps = append(steps, afterAll(workers, steps, "alarms are turned off first")...)
	steps = append(steps, afterAll(others, steps, "the workers stop first, while the API is up")...)
	stopped := finalSteps(steps)
	for _, s := range orderChanges(plan, nil) {
		if len(s.After) == 0 {
			s.After = stopped
			s.OrderReason = "the cluster stops first"
		}
		steps = append(steps, s)
	}
	return steps
}
