package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

// listHealthyBalancers returns [Baseline.Balancers]. A load balancer in which only some nodes are healthy says nothing about a
// new node: its service may run on only some of them.
func (t *Tracker) listHealthyBalancers() map[topology.Ref][]topology.Ref {
	healthy := map[topology.Ref][]topology.Ref{}
	for _, group := range t.plan.groups {
		ready := slices.DeleteFunc(topology.ActiveInstances(group.Ref, t.in.Instances), func(instance topology.Instance) bool {
			return !t.node(instance.ID).Ready
		})

		for _, ref := range group.Balancers {
			states := t.in.WorkerTargets[ref]
			isHealthy := func(instance topology.Instance) bool { return states[instance.ID] == actual.TargetHealthy }
			isUnhealthy := func(instance topology.Instance) bool { return states[instance.ID] == actual.TargetUnhealthy }
			if slices.ContainsFunc(ready, isHealthy) && !slices.ContainsFunc(ready, isUnhealthy) {
				healthy[group.Ref] = append(healthy[group.Ref], ref)
			}
		}
	}
	return healthy
}

// findTargetProblems records a problem for each new worker that is not healthy in a load balancer in which the old ones were.
func (t *Tracker) findTargetProblems() {
	for id, instance := range t.instances {
		if !t.isUnvalidated(id) || !t.isTouched(instance) || t.isIgnored(id) {
			continue
		}

		for _, ref := range t.Record.Baseline.Balancers[instance.Group] {
			targets, wasRead := t.in.WorkerTargets[ref]
			if targets[id] == actual.TargetHealthy || !slices.Contains(t.groupOf(instance).Balancers, ref) {
				continue
			}

			name := balancerName(ref)
			text := "instance " + id + " is not a healthy target of " + name
			if !wasRead {
				text = "the target health of " + name + " cannot be read"
			}

			short := text
			if err := t.in.WorkerTargetErrs[ref]; err != nil && !wasRead {
				text += ": " + err.Error()
			}
			t.addProblem(id, Problem{
				Text:     text,
				Short:    short,
				IgnoreAs: balancerPrefix + name,
				Unknown:  !wasRead,
				Starting: true,
			})
		}
	}
}

// balancerName shortens the ARN of a target group, which ends in targetgroup/NAME/ID, to its name.
func balancerName(ref topology.Ref) string {
	if parts := strings.Split(ref.Name, "/"); len(parts) == 3 {
		return parts[1]
	}
	return ref.Name
}
