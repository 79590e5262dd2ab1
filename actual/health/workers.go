package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkWorkers adds a finding for each failing worker, and one if no worker is ready. A worker that boots or is being removed
// is excused for a limited time. Nothing excuses the last one.
func (a *assessment) checkWorkers() {
	var down []Failure
	for _, failure := range a.failures {
		if !failure.isOfNode() || failure.Instance.Role == topology.ControlPlane {
			continue
		}

		id := failure.Instance.ID
		worker := condition.Case{About: id, Instance: id}
		finding := a.withCase(workerDownFinding(subject(id), failure.Summary, failure.Remedy), worker)
		if a.isLeaving(failure.Instance, finding) || a.isBooting(failure.Instance, finding) {
			a.addPending(finding)
			continue
		}

		// A restart must not give a dead worker its time again.
		if a.previous.ObservedAt.IsZero() {
			worker.Since = a.Nodes[id].Since
			finding = a.withCase(finding, worker)
		}

		down = append(down, failure)
		a.addFinding(Degraded, finding)
	}

	if a.hasReadyWorker() {
		return
	}

	switch {
	case len(down) > 0:
		a.addFinding(Down, condition.Of(condition.NoWorkerReady, "why", down[0].Summary, "remedy", down[0].Remedy))
	case a.lostWorkers.IsSet():
		a.addFinding(Down, condition.Of(condition.NoWorkerReady, "why", a.lostWorkers.Cause(), "remedy", a.lostWorkers.Remedy()))
	case a.expectsWorker():
		a.addFinding(Down, condition.Of(condition.NoWorkerReady,
			"why", "new instances have not become ready",
			"remedy", "kubectl get nodes",
		))
	}
}

// workerDownFinding returns the finding for a worker, or for a group or pool that lacks workers.
func workerDownFinding(about fmt.Stringer, why any, remedy string) condition.Condition {
	return condition.Of(condition.WorkerDown, "why", why, "remedy", remedy).WithSubject(about)
}

func (a *assessment) hasReadyWorker() bool {
	return slices.ContainsFunc(a.workers, func(instance topology.Instance) bool {
		return instance.Role.RunsWorkloads() && a.Nodes[instance.ID].Ready
	})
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

// checkAppliedSizes adds a finding for each group that was deleted or scaled down outside Git. The other checks go by what AWS wants,
// so they would find nothing wrong with a cluster that has no group left.
func (a *assessment) checkAppliedSizes() {
	for _, ref := range slices.SortedFunc(maps.Keys(a.MinSizes), topology.CompareRefs) {
		least := a.MinSizes[ref]
		i := slices.IndexFunc(a.Groups, func(group topology.AutoScalingGroup) bool { return group.Ref() == ref })

		var finding condition.Condition
		switch {
		case i < 0:
			finding = condition.Of(condition.GroupDeleted, "group", ref.Name)
		case isWorkerGroup(a.Groups[i]) && max(a.Groups[i].Min, len(a.owned[ref])) < least:
			finding = condition.Of(condition.GroupScaledDown, "group", ref.Name, "count", len(a.owned[ref]), "least", least)
		default:
			continue
		}

		a.addFinding(Degraded, finding.WithSubject(ref))
		if least > 0 {
			a.lostWorkers = finding
		}
	}
}

// countWanted returns how many instances a group should have. Say a rollout of 16 workers asks for 16 successors, and AWS has only two.
// It goes on with those, and the cluster lacks nothing. A single successor is wanted, because no node goes without it.
func (a *assessment) countWanted(group topology.AutoScalingGroup) int {
	wanted := a.Desired[group.Ref()]
	if surge := a.Surges[group.Ref()]; surge > 1 {
		wanted -= surge
	}
	return max(group.Min, wanted)
}

// checkGroupSizes adds a finding for each group with fewer instances than it wants, except for control-plane and bastion groups.
// A group has a limited time to launch the instances that a change or an autoscaler has asked for.
func (a *assessment) checkGroupSizes() {
	for _, group := range a.Groups {
		ref := group.Ref()
		count := len(a.owned[ref])
		wanted := a.countWanted(group)
		if !isWorkerGroup(group) || count >= wanted {
			continue
		}

		a.missingWorkers += wanted - count
		finding := condition.Of(condition.WorkersMissing, "group", group.Name, "count", count, "least", wanted).WithSubject(ref)
		finding = a.withVacancies(finding, wanted-count, a.countNodes(ref).joined)

		isCauseUnknown := a.Intent.Changing && a.mayBeStarting()
		mayBeLaunching := a.isChanged(ref, finding) || isCauseUnknown || count >= group.Min
		if mayBeLaunching && a.hasTimeToLaunch(ref, finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

// isWorkerGroup reports whether a group's instances are nodes without etcd members.
func isWorkerGroup(group topology.AutoScalingGroup) bool {
	return group.Role != topology.ControlPlane && group.Role != topology.Bastion
}

// countWantedWorkers is valid once the sizes of the groups and pools have been checked.
func (a *assessment) countWantedWorkers() int { return len(a.workers) + a.missingWorkers }

// hasTimeToLaunch reports whether the finding that a group lacks instances is within the group's time limit, and not yet reported.
func (a *assessment) hasTimeToLaunch(group topology.Ref, finding condition.Condition) bool {
	return a.isWithin(a.recoveryLimit(group), finding) && !a.wasReported(finding)
}

// checkPoolSizes adds a finding for each static pool of Karpenter that has too few instances. Karpenter may leave any other empty.
func (a *assessment) checkPoolSizes() {
	for _, pool := range a.Pools {
		// After the revert of its deletion, a pool is wanted again. Karpenter cannot fill it until Quorate has reopened it.
		_, isWanted := a.Rolling[pool.Ref()]
		count := len(a.active[pool.Ref()])
		if !isWanted || pool.Closed || count >= pool.Replicas {
			continue
		}

		a.missingWorkers += pool.Replicas - count
		why := fmt.Sprintf("%s has %d of %d instances, and Karpenter has not launched the rest", pool.Name, count, pool.Replicas)
		finding := workerDownFinding(pool.Ref(), why, "kubectl describe nodepool "+pool.Name)
		finding = a.withVacancies(finding, pool.Replicas-count, a.countNodes(pool.Ref()).joined)

		// Karpenter replaces nodes without telling anyone. Only a single check, which cannot wait for that, reports it at once.
		mayBeLaunching := a.Intent.Changing || !a.previous.ObservedAt.IsZero()
		if mayBeLaunching && a.hasTimeToLaunch(pool.Ref(), finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

// checkReadyCounts adds a finding for each worker group that stays short of Ready nodes. The other checks miss a group whose
// instances are replaced again and again, because each of those is still booting.
func (a *assessment) checkReadyCounts() {
	degraded := a.listDegradedSubjects()
	isDegraded := func(instance topology.Instance) bool { return degraded[instance.ID] }

	for _, group := range a.Groups {
		ref := group.Ref()
		nodes := a.countNodes(ref)
		wanted := a.countWanted(group)
		if !isWorkerGroup(group) || nodes.ready >= wanted {
			continue
		}

		// A group that keeps growing, or in which one node after another fails for a moment, is always short, but it works.
		since := a.findShortSince(ref)
		if nodes.joined > 0 || nodes.recovered > 0 {
			since = a.At
		}
		a.shortSince[ref] = since

		hasFinding := degraded[ref.String()] || slices.ContainsFunc(a.active[ref], isDegraded)
		if a.At.Sub(since) >= a.Rolling[ref].ProgressDeadline() && !hasFinding {
			why := fmt.Sprintf("%s has %d of %d nodes Ready, and its new instances are replaced before they join",
				group.Name, nodes.ready, wanted)
			remedy := "aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name " + group.Name

			finding := workerDownFinding(ref, why, remedy).WithSince(since)
			finding.Cases = slices.Repeat(finding.ListCases(), wanted-nodes.ready)
			a.addFinding(Degraded, finding)
		}
	}
}

// nodeCounts counts the Ready nodes of a group.
type nodeCounts struct {
	ready int
	// joined are Ready for the first time. recovered had failed in the previous report.
	joined, recovered int
}

func (a *assessment) countNodes(group topology.Ref) (counts nodeCounts) {
	for _, instance := range a.owned[group] {
		if !a.Nodes[instance.ID].Ready {
			continue
		}

		counts.ready++
		if a.isRecentlyLaunched(instance) && !a.previous.readyInstances[instance.ID] {
			counts.joined++
		}
		if a.previous.history[findingID{message: condition.WorkerDown, about: instance.ID}].isReported {
			counts.recovered++
		}
	}
	return counts
}

// isRecentlyLaunched reports whether an instance is still within the time that its group allows for becoming ready.
func (a *assessment) isRecentlyLaunched(instance topology.Instance) bool {
	return instance.ID != "" && a.At.Sub(instance.Launched) < a.recoveryLimit(instance.Owner())
}

// isLeaving reports whether Quorate, an autoscaler or a termination handler is removing a node, and the finding about it is
// within its time limit.
func (a *assessment) isLeaving(instance topology.Instance, finding condition.Condition) bool {
	node := a.Nodes[instance.ID]
	isBeingRemoved := !node.Draining.IsZero() || node.Deleting
	return isBeingRemoved && a.isWithin(a.recoveryLimit(instance.Owner()), finding)
}

// isBooting reports whether an instance was launched recently, has never been ready, and was not already reported as failed.
func (a *assessment) isBooting(instance topology.Instance, finding condition.Condition) bool {
	wasReady := a.Nodes[instance.ID].WasReady || instance.ReadyAfter > 0 || a.previous.readyInstances[instance.ID]
	hasFailed := a.recall(finding).isReported
	return a.isRecentlyLaunched(instance) && !wasReady && !hasFailed
}

// listReadyInstances returns the IDs of the recently launched instances that are ready now or were ready earlier.
func (a *assessment) listReadyInstances() map[string]bool {
	ready := map[string]bool{}
	for _, instance := range a.Instances {
		hasBeenReady := a.Nodes[instance.ID].Ready || a.previous.readyInstances[instance.ID]
		if a.isRecentlyLaunched(instance) && hasBeenReady {
			ready[instance.ID] = true
		}
	}
	return ready
}
