package rollout

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A share is one group's part of the cluster's pace. It holds only for the removal that it was decided for.
type share struct {
	remove action.RemoveWorkers
	pace.Part
}

// listSharedRemovals returns what the steps of this reconcile will remove from the groups whose manifests set no pace. While one of
// them is being fixed, the others yield.
func listSharedRemovals(in input.Cluster) []action.RemoveWorkers {
	var rolls, fixes []action.RemoveWorkers
	for _, step := range in.Steps {
		change := in.Plan.Change(step.Change.Ref)
		group, _ := change.Want.(topology.AutoScalingGroup)
		if !in.Rolling[change.Ref].SlowStart || len(change.Old) == 0 || step.Skipped {
			continue
		}

		isBehind := slices.ContainsFunc(step.After, func(other topology.Ref) bool { return len(in.Proposed.Plan.Change(other).Old) > 0 })
		switch {
		case isBeingFixed(in, step):
			fixes = append(fixes, removeOld(change, group, in.Validations[change.Ref].Superseded, condition.Condition{}))
		case !isBehind:
			rolls = append(rolls, removeOld(change, group, nil, in.Admit(admission.TakeOut, change.Ref)))
		}
	}

	if len(fixes) > 0 {
		rolls = fixes
	}
	return slices.DeleteFunc(rolls, func(remove action.RemoveWorkers) bool { return remove.Reason != action.ForRollout })
}

// sharePace decides the cluster's pace once for each reconcile, before any group acts on it. The steps run in parallel, so the first to
// ask would otherwise win.
func (s *State) sharePace(in input.Cluster) map[topology.Ref]share {
	// Without the pods, nothing would show that more than one node at a time is safe.
	if s.shares != nil || !s.IsTracking() {
		return s.shares
	}

	s.shares = map[topology.Ref]share{}
	removals := listSharedRemovals(in)
	if len(removals) == 0 {
		return s.shares
	}

	seen := s.seen
	kinds := seen.listKinds()
	cluster := pace.Cluster{Now: in.At, Cohorts: seen.listCohorts(kinds)}
	cluster.Sets = seen.listSets(kinds, cluster.Cohorts)

	// A pod that fits on no new node needs the old ones.
	needsOldNodes := func(each subject) bool {
		workload, wasEvicted := strings.CutPrefix(each.id, evictedPrefix)
		return (each.isOverdue && !isInstance(each.id)) || (wasEvicted && each.isFailing && seen.ledger.HasUnscheduledPod(workload))
	}
	cluster.IsStuck = in.Limits.Stalled || seen.subjects.has(needsOldNodes)

	for _, remove := range removals {
		member := s.describeMember(in, remove)
		member.Kind = kinds[member.Ref]
		cluster.Members = append(cluster.Members, member)
		s.shares[member.Ref] = share{remove: remove, Part: pace.Part{Group: member.Group}}
	}

	cluster.Check = func(id string, evicts bool) condition.Condition {
		own := s.shares[seen.instances[id].Owner()]
		wait := s.checkDrainStart(in, own.remove, findInstance(own.Group, id), evicts)
		if wait.IsSet() || seen.isDraining(id) {
			return wait
		}
		return availability.Allow(seen.workers, in.Limits.Owed, []string{id})
	}

	for ref, part := range pace.Share(cluster) {
		s.shares[ref] = share{remove: s.shares[ref].remove, Part: part}
	}
	return s.shares
}

// describeMember returns a group as the cluster's pace sees it, without its kind.
func (s *State) describeMember(in input.Cluster, remove action.RemoveWorkers) pace.Member {
	seen := s.seen
	ref := remove.Group.Ref()
	member := pace.Member{Group: describePace(in, remove), Ref: ref, Room: in.SurgeRoom[ref], IsStopped: remove.Blocker.IsSet()}

	group, _ := remove.Group.(topology.AutoScalingGroup)
	if len(group.Zones) == 1 && in.Rolling[ref].ParallelGroups <= 1 {
		member.Zone = group.Zones[0]
	}

	hasLastingNode := false
	idle := seen.listIdle()
	for i := range member.Instances {
		instance := &member.Instances[i]
		node := seen.node(instance.ID)

		instance.Idle = idle[instance.ID]
		instance.Failing = !instance.Old && seen.subjects[instance.ID].isFailing
		instance.Evicting = seen.isEvicting(instance.ID)
		instance.NeedsTrial = seen.needsTrial(instance.ID)

		instance.Pods = map[string]int{}
		for _, pod := range seen.ledger.PodsOn(node.Name) {
			instance.Pods[pod.Workload]++
		}
		for _, balancer := range in.Balancers {
			_, isTarget := balancer.Targets[instance.ID]
			instance.IsAttached = instance.IsAttached || (isTarget && !balancer.IsOfService() && !balancer.TargetsPods)
		}
		for _, balancer := range seen.workers.Balancers {
			isLocal := balancer.FollowsPods() && (balancer.Hosts[instance.ID] || balancer.CountHealthy(instance.ID) > 0)
			instance.HasLocalTarget = instance.HasLocalTarget || isLocal
		}

		serves := !instance.Old && instance.Ready && !instance.Validating && !instance.Failing && instance.Targets > 0
		hasLastingNode = hasLastingNode || (serves && in.At.Sub(node.Since) >= pace.TrialTime)
	}

	// drain-force-after counts from the cordon. The gate does not guard a load balancer in ignore-health.
	isGuarded := len(seen.workers.Balancers) == len(in.Balancers)
	member.MayRunAhead = hasLastingNode && isGuarded && in.Rolling[ref].ForceAfter == 0
	return member
}

// listIdle returns the IDs of the instances that the rollout has launched, and that run only the pods which every node has.
func (a *assessment) listIdle() map[string]bool {
	if a.CheckPodsKnown().IsSet() || !a.record.Active {
		return nil
	}

	isUsed := map[string]bool{}
	for _, pod := range a.in.Kubernetes.Pods {
		isUsed[pod.Node] = isUsed[pod.Node] || (!pod.PerNode && pod.Node != "")
	}

	idle := map[string]bool{}
	for id := range a.instances {
		idle[id] = !a.record.Baseline.Instances[id] && !isUsed[a.node(id).Name]
	}
	return idle
}

// waitAmongShared returns the turn of a group that the plan rolls beside others, if their pace cannot be shared. They then go one after
// another.
func waitAmongShared(in input.Cluster, step order.Step, turn Turn) Turn {
	if turn.Scope != ScopeAll || !in.Plan.SharesPace(step.Change) || len(step.Change.Old) == 0 {
		return turn
	}

	for _, other := range in.Steps {
		if other.Change.Ref == step.Change.Ref {
			break
		}
		if in.Plan.SharesPace(other.Change) && len(other.Change.Old) > 0 && !other.Skipped {
			return turnBehind(other.Change.Ref)
		}
	}
	return turn
}

// GiveBackIdle returns the removals of the successors that have booted ahead for a rollout which now stands still. A pause or a halt can
// last for days, and the cluster may be twice its size. isHalted is set for a halt of any kind.
func (s *State) GiveBackIdle(in input.Cluster, isHalted bool) (removals []action.RemoveWorkers) {
	// A reconcile without a plan may be a passing error, and a lost record gives nothing up.
	isHeld := in.Paused.IsSet() && in.HasUsablePlan()
	if !s.IsTracking() || (!isHalted && !isHeld) {
		return nil
	}

	idle := s.seen.listIdle()
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		marks := in.MarksOf(ref)
		hasOtherRemoval := (marks.IsHalted && !marks.Halt.KeepsNodes) || (in.Mode.AppliesPlan() && len(in.Validations[ref].Superseded) > 0)
		if !in.Rolling[ref].SlowStart || in.CountSurge(ref) == 0 || hasOtherRemoval || !in.Statuses[ref].LostAt.IsZero() {
			continue
		}

		// A group that the halt lets go on would launch them again.
		roll := removeOld(in.Plan.Change(ref), group, nil, in.Admit(admission.TakeOut, ref))
		if !isHeld && !s.checkSurge(in, roll).IsSet() {
			continue
		}

		remove := action.RemoveWorkers{Group: group, Reason: action.ForIdleSurge}
		described := describePace(in, remove)
		for i, instance := range described.Instances {
			described.Instances[i].Idle = idle[instance.ID]
			described.Instances[i].Old = s.Record.Baseline.Instances[instance.ID]
		}

		if remove.Instances = pace.SelectIdle(described, !in.IsRolledBack(ref)); len(remove.Instances) > 0 {
			removals = append(removals, remove)
		}
	}
	return removals
}
