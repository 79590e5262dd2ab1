package health

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// checkWorkers adds a finding for each failing worker, and one if no worker is ready. A worker that boots or is being removed
// is excused for a limited time. Nothing excuses the last one.
func (a *assessment) checkWorkers() {
	var down []Failure
	for _, f := range a.failures {
		if f.Pod.Name != "" || f.Instance.Role == topology.ControlPlane {
			continue
		}
		finding := condition.Of(condition.WorkerDown, "why", f.Summary, "remedy", f.Remedy).WithSubject(subject(f.Instance.ID))
		if a.isLeaving(f.Instance, finding) || a.isBooting(f.Instance, finding) {
			a.addPending(finding)
			continue
		}
		down = append(down, f)
		a.addFinding(Degraded, finding)
	}
	switch {
	case a.hasReadyWorker():
	case len(down) > 0:
		a.addFinding(Down, condition.Of(condition.NoWorkerReady, "why", down[0].Summary, "remedy", down[0].Remedy))
	case a.expectsWorker():
		a.addFinding(Down, condition.Of(condition.NoWorkerReady, "why", "new instances have not become ready", "remedy", "kubectl get nodes"))
	}
}

func (a *assessment) hasReadyWorker() bool {
	return slices.ContainsFunc(a.Members(), func(m topology.Instance) bool { return m.Role.RunsWorkloads() && a.Nodes[m.ID].Ready })
}

// expectsWorker reports whether a worker should be ready now. That is not so while an autoscaler scales a cluster up from zero.
func (a *assessment) expectsWorker() bool {
	if a.hasReadyWorker() {
		return true
	}
	return slices.ContainsFunc(a.Groups, func(g topology.AutoScalingGroup) bool {
		stillWanted := a.previous.expectsWorker && a.Desired[g.Ref()] > 0
		return g.Role.RunsWorkloads() && (g.Min > 0 || stillWanted)
	})
}

// checkGroupSizes adds a finding for each group with fewer instances than it wants, except for control-plane and bastion groups.
// A group has a limited time to launch the instances that a change or an autoscaler has asked for.
func (a *assessment) checkGroupSizes() {
	for _, group := range a.Groups {
		count := 0
		for _, m := range a.Members() {
			if m.Group == group.Ref() || m.Detached == group.Ref() {
				count++
			}
		}
		wanted := max(group.Min, a.Desired[group.Ref()])
		if group.Role == topology.ControlPlane || group.Role == topology.Bastion || count >= wanted {
			continue
		}
		finding := condition.Of(condition.WorkersMissing, "group", group.Name, "count", count, "least", wanted).WithSubject(group.Ref())
		mayBeLaunching := a.Intent.Changing || count >= group.Min
		if mayBeLaunching && a.isWithin(a.recoveryLimit(group.Ref()), finding) && !a.wasReported(finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

// isRecentlyLaunched reports whether an instance is still within the time that its group allows for becoming ready.
func (a *assessment) isRecentlyLaunched(m topology.Instance) bool {
	return m.ID != "" && a.At.Sub(m.Launched) < a.recoveryLimit(cmp.Or(m.Group, m.Detached))
}

// isLeaving reports whether Quorate, an autoscaler or a termination handler is removing a node, and the finding about it is
// within its time limit.
func (a *assessment) isLeaving(m topology.Instance, finding condition.Condition) bool {
	node := a.Nodes[m.ID]
	isBeingRemoved := !node.Draining.IsZero() || node.Deleting
	return isBeingRemoved && a.isWithin(a.recoveryLimit(cmp.Or(m.Group, m.Detached)), finding)
}

// isBooting reports whether an instance was launched recently, has never been ready, and was not already reported as failed.
func (a *assessment) isBooting(m topology.Instance, finding condition.Condition) bool {
	if a.Nodes[m.ID].WasReady || m.ReadyAfter > 0 || a.previous.readyInstances[m.ID] {
		return false
	}
	return a.isRecentlyLaunched(m) && findSame(a.previous.Findings, finding).Code == ""
}

// listReadyInstances returns the IDs of the recently launched instances that are ready now or were ready earlier.
func (a *assessment) listReadyInstances() map[string]bool {
	ready := map[string]bool{}
	for _, m := range a.Instances {
		if a.isRecentlyLaunched(m) && (a.Nodes[m.ID].Ready || a.previous.readyInstances[m.ID]) {
			ready[m.ID] = true
		}
	}
	return ready
}
