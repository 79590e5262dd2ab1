package rollout

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// removeOld returns the action that removes a group's old instances, or only those with the given IDs. If the plan also shrinks the
// group, the surplus instances go first, because they need no replacements.
func removeOld(change diff.Change, group topology.InstanceGroup, only []string, blocker condition.Condition) action.RemoveWorkers {
	var replaced, surplus []string
	isSurplusDue := false
	for _, old := range change.Old {
		isDue := len(only) == 0 || slices.Contains(only, old.ID)
		if isDue {
			replaced = append(replaced, old.ID)
		}
		if old.Surplus {
			surplus = append(surplus, old.ID)
			isSurplusDue = isSurplusDue || isDue
		}
	}

	if isSurplusDue {
		return action.RemoveWorkers{Group: group, Reason: action.ForScaleDown, Instances: surplus, Blocker: blocker}
	}
	return action.RemoveWorkers{Group: group, Reason: action.ForRollout, Instances: replaced, Blocker: blocker}
}

// A WorkerBatch is what the pace and the cluster's health let one group do now. The gate has yet to agree.
type WorkerBatch struct {
	pace.Batch
	// Group is what the pace has decided from.
	Group pace.Group
	// Phase says whether a pause stops the drains that begin.
	Phase disruption.Phase
	// HasNewNode is set if the group has a validated node that stays.
	HasNewNode bool
	// ProvenGroups are those that share its pace, and have such a node.
	ProvenGroups []topology.Ref
}

// SelectWorkers returns which of the workers that are to be removed go now.
func (s *State) SelectWorkers(in input.Cluster, remove action.RemoveWorkers) WorkerBatch {
	ref := remove.Group.Ref()
	own, isShared := s.sharePace(in)[ref]
	isShared = isShared && remove.Reason == action.ForRollout && slices.Equal(remove.Instances, own.remove.Instances)

	group := own.Group
	if !isShared {
		group = describePace(in, remove)
	}

	// A rollback may have a successor for each node to take back.
	if remove.Reason == action.ForRollback && group.Settings.SlowStart && s.IsTracking() {
		room := max(group.CurrentSurge, in.SurgeRoom[ref]/max(1, len(in.SurgeRoom)))
		group.Settings.MaxSurge = topology.Count{N: max(1, min(room, pace.Quarter(group.Desired)))}
	}
	batch := WorkerBatch{Group: group, Phase: disruption.Start}

	takesWorkingNode := false
	for _, instance := range group.Instances {
		works := instance.Ready && !instance.Validating
		takesWorkingNode = takesWorkingNode || (works && instance.Old && !instance.Detached)
		batch.HasNewNode = batch.HasNewNode || (works && !instance.Old)
	}

	switch remove.Reason {
	case action.ForRollout:
		batch.Batch = own.Batch
		if !isShared {
			batch.Batch = pace.Next(group)
		}
	case action.ForRollback:
		batch.Batch = pace.Next(group)
		if !takesWorkingNode {
			batch.Phase = disruption.Repair // a pause stops only the replacement of nodes that work
		}
	case action.ForScaleDown:
		// The nodes of a halted scale-down return to service, because nothing works on them.
		if halt := s.Removals.Halt(); halt.IsSet() {
			return WorkerBatch{Batch: pace.Batch{Wait: halt}}
		}
		batch.Batch = s.retireSurplus(group)
	case action.ForRepair, action.ForIdleSurge:
		group.Settings = topology.RollingUpdate{MaxUnavailable: topology.Count{N: len(group.Instances)}}
		batch.Batch = pace.Retire(group)
		if remove.Reason == action.ForIdleSurge {
			batch.Phase = disruption.Repair // it takes no pod, and a pause is what it is for
		}
	}
	batch.Wait = s.explainWait(ref, batch.Wait)

	// What the cluster's health holds back is a better reason than the pace.
	batch.Start = slices.DeleteFunc(slices.Clone(batch.Start), func(id string) bool {
		wait := remove.Blocker
		if !isShared {
			wait = s.checkDrainStart(in, remove, findInstance(group, id), true)
		}
		batch.Wait = condition.First(wait, batch.Wait)
		return wait.IsSet()
	})

	if !isShared && remove.Reason == action.ForRollout {
		s.holdAhead(&batch)
	}

	for other, part := range s.shares {
		isProof := func(instance pace.Instance) bool { return instance.Ready && !instance.Validating && !instance.Old }
		if isShared && slices.ContainsFunc(part.Group.Instances, isProof) {
			batch.ProvenGroups = append(batch.ProvenGroups, other)
		}
	}

	if batch.Surge > 0 {
		if wait := s.checkSurge(in, remove); wait.IsSet() {
			batch.Surge = 0
			batch.Wait = wait
		}
	}
	return batch
}

// holdAhead keeps the nodes that have left their load balancers ahead of their drains from evicting all at once, in a group that no
// longer shares the cluster's pace. Say thirty have left, and a commit sets maxSurge: 1 to slow the rollout down. Each of them would
// count as a drain that has begun.
func (s *State) holdAhead(batch *WorkerBatch) {
	surge, unavailable := batch.Group.Settings.SurgeAndUnavailable(batch.Group.Desired)
	free := max(1, surge+unavailable)

	var ahead []string
	for _, id := range batch.Continue {
		switch node := s.seen.node(id); {
		case !node.Ready, node.IsEmpty(), slices.Contains(batch.Return, id):
		case s.seen.isEvicting(id):
			free = max(0, free-1)
		default:
			ahead = append(ahead, id)
		}
	}

	switch isSlowStart := batch.Group.Settings.SlowStart; {
	case isSlowStart && len(ahead) > 1:
		batch.Held, batch.Return = append(batch.Held, ahead...), append(batch.Return, ahead...)
	case !isSlowStart && len(ahead) > free:
		batch.Held = append(batch.Held, ahead[free:]...)
	default:
		return
	}
	batch.Wait = condition.First(batch.Wait, condition.Of(condition.DrainsInProgress))
}

// retireSurplus returns the next batch of a scale-down. If the drains in progress leave no room for the node on which their pod crashes,
// one of them makes way: its budget may allow no eviction until that pod runs.
func (s *State) retireSurplus(group pace.Group) pace.Batch {
	batch := pace.Retire(group)
	mustGoFirst := func(instance pace.Instance) bool {
		return instance.Old && !instance.Draining && s.seen.holdsUpRemoval(instance.ID)
	}
	if !slices.ContainsFunc(group.Instances, mustGoFirst) || len(batch.Start) > 0 {
		return batch
	}

	for _, id := range batch.Continue {
		if instance := findInstance(group, id); instance.Ready && !instance.Empty && !instance.HasFailingPod {
			batch.Return = []string{id}
		}
	}
	return batch
}

// describePace returns a group as apply/pace sees it.
func describePace(in input.Cluster, remove action.RemoveWorkers) pace.Group {
	ref := remove.Group.Ref()
	now := availability.Observe(in)
	group := pace.Group{
		Desired:     now.Groups[ref].Size,
		Settings:    in.Rolling[ref],
		CanaryLost:  remove.Reason == action.ForRollout && in.Limits.Groups[ref].CanaryLost,
		CannotSurge: ref.Kind != topology.KindAutoScalingGroup,
	}

	// After kops update cluster, protected instances outlast the desired capacity that was raised for them.
	if !group.CannotSurge {
		members := len(topology.ActiveInstances(ref, in.Instances))
		group.CurrentSurge = max(0, in.Facts.Desired[ref]-group.Desired, members-group.Desired)
		group.ExceedsCapacity = members > max(in.Facts.Desired[ref], group.Desired)
	}

	runsQuorate := map[string]bool{}
	for _, pod := range in.Kubernetes.Pods {
		if pod.RunsQuorate {
			runsQuorate[pod.Node] = pod.Node != ""
		}
	}

	healthy, isDeregistering := summarizeTargets(in.Balancers)
	for _, instance := range in.InstancesOf(ref) {
		node := in.Kubernetes.Nodes.ByInstance[instance.ID]
		isDue := slices.Contains(remove.Instances, instance.ID)
		waits := !isDue && remove.Reason == action.ForRollout && in.Dispositions[instance.ID].IsOld()

		// What Karpenter removes by itself is no part of the rollout.
		if group.CannotSurge && (instance.IsGone() || (node.Deleting && !isDue)) {
			continue
		}

		worker := now.Workers[instance.ID]
		described := pace.Instance{
			ID:            instance.ID,
			Zone:          instance.Zone,
			Launched:      instance.Launched,
			Old:           isDue || waits,
			Waits:         waits,
			Ready:         worker.Ready,
			Validating:    worker.Ready && node.Ready && in.Machines[instance.ID].IsUnvalidated,
			Cordoned:      worker.Cordoned,
			HasFailingPod: in.Machines[instance.ID].RunsFailingPod,
			Draining:      worker.Draining,
			Empty:         node.IsEmpty(),
			Blocked:       node.DrainPostponed,
			Detached:      !instance.Detached.IsZero(),
			Leaving:       instance.IsGone(),
			Targets:       healthy[instance.ID],
			Deregistering: worker.Draining && isDeregistering[instance.ID],
		}

		group.Instances = append(group.Instances, described)
		group.NeedsRoom = group.NeedsRoom || (node.Name != "" && in.PredatesRestore(instance))
		group.RunsQuorate = group.RunsQuorate || runsQuorate[node.Name]
	}
	return group
}

// summarizeTargets returns, by instance ID, how many healthy targets it has, and whether an attached one drains its connections.
func summarizeTargets(balancers []actual.Balancer) (healthy map[string]int, isDeregistering map[string]bool) {
	healthy, isDeregistering = map[string]int{}, map[string]bool{}
	for _, balancer := range balancers {
		for id, state := range balancer.Targets {
			healthy[id] += balancer.CountHealthy(id)
			if state.IsDraining() && !balancer.IsOfService() {
				isDeregistering[id] = true
			}
		}
	}
	return healthy, isDeregistering
}

// findInstance returns the instance with an ID that is known to be in the group.
func findInstance(group pace.Group, id string) pace.Instance {
	return group.Instances[slices.IndexFunc(group.Instances, func(instance pace.Instance) bool { return instance.ID == id })]
}

// checkDrainStart returns what the drain of a worker waits for before it begins, or zero. evicts is false if it only leaves its load
// balancers for now.
func (s *State) checkDrainStart(in input.Cluster, remove action.RemoveWorkers, instance pace.Instance, evicts bool) condition.Condition {
	ref := remove.Group.Ref()
	if wait := condition.First(remove.Blocker, s.ExplainStall(in, ref, instance.ID)); wait.IsSet() {
		return wait
	}
	if in.Paused.IsSet() && instance.Blocked {
		return in.Paused
	}

	// Other instances are not in service yet or are dead, so they need no drain.
	if wait := in.RequireKubernetes(remove.Group); instance.Ready && wait.IsSet() {
		return wait
	}

	if remove.Reason == action.ForRollout {
		return s.MayReplace(ref, instance.ID, evicts)
	}
	if remove.Reason == action.ForIdleSurge {
		return condition.Condition{}
	}

	// Any other removal may be the cure for an unhealthy cluster, so it waits only for the pods that it has evicted itself. A node that
	// is not Ready runs nothing that could be lost.
	if !in.Kubernetes.Nodes.ByInstance[instance.ID].Ready || s.seen.holdsUpRemoval(instance.ID) {
		return condition.Condition{}
	}
	if wait := s.Removals.CheckLastBatch(); wait.IsSet() || remove.Reason != action.ForScaleDown {
		return wait
	}
	return s.Removals.RequestCapacity()
}

// checkSurge returns what the launch of more instances waits for, or zero.
func (s *State) checkSurge(in input.Cluster, remove action.RemoveWorkers) condition.Condition {
	wait := condition.First(remove.Blocker, in.RequireKubernetes(remove.Group))
	if wait.IsSet() || remove.Reason != action.ForRollout {
		return wait
	}

	for _, id := range remove.Instances {
		if wait = s.MayReplace(remove.Group.Ref(), id, withoutDrain); !wait.IsSet() {
			break
		}
	}
	return wait
}

// ExplainStall returns why a worker serves again after the progress deadline: its drain waits for pods on other nodes.
func (s *State) ExplainStall(in input.Cluster, group topology.Ref, id string) condition.Condition {
	isForced := in.Rolling[group].ForceAfter > 0
	if !in.Limits.Stalled || !in.Kubernetes.Nodes.ByInstance[id].Ready || isForced {
		return condition.Condition{}
	}
	return s.Evictions.CheckOtherReplicas(id)
}

// RecordWorkerDrain records what runs on a node whose drain is about to begin.
func (s *State) RecordWorkerDrain(in input.Cluster, remove action.RemoveWorkers, node kube.Node) {
	if s.seen.holdsUpRemoval(node.Instance) {
		s.Removals.retryWithout(node.Instance)
	}

	switch {
	case remove.Reason == action.ForRollout && node.Name != "":
		s.RecordDrain(node.Instance)
	case remove.Reason != action.ForRollout && remove.Reason != action.ForIdleSurge && node.Ready:
		s.Removals.RecordRemoval(node.Instance, in.Rolling[remove.Group.Ref()].RecoveryLimit())
	}
}

// FindCanary returns the first of these instances that works, if the group gives it up for a launch template that is unproven.
func (b WorkerBatch) FindCanary(remove action.RemoveWorkers, ids []string) string {
	if remove.Reason != action.ForRollout || b.Group.CannotSurge || b.HasNewNode {
		return ""
	}

	for _, id := range ids {
		if findInstance(b.Group, id).Ready {
			return id
		}
	}
	return ""
}

// ListToTaint returns the IDs of the nodes that the scheduler should avoid before a drain begins, so that a pod moves only once.
func (b WorkerBatch) ListToTaint(in input.Cluster, remove action.RemoveWorkers) (ids []string) {
	for _, change := range in.Plan.Changes {
		var old []diff.OldInstance
		switch {
		case remove.Reason == action.ForScaleDown:
			old = change.Surplus()
		case remove.Reason != action.ForRollout, !in.Mode.AppliesPlan():
			continue
		case change.Ref == remove.Group.Ref() && b.HasNewNode, slices.Contains(b.ProvenGroups, change.Ref):
			old = change.Old
		}

		for _, instance := range old {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}

// Protect returns the action that gives all members of a group scale-in protection, so that only Quorate chooses which one ends. Auto
// Scaling would otherwise choose one, and not drain it, when kops update cluster lowers a raised maximum, or to balance the zones.
func Protect(in input.Cluster, group topology.Ref) action.Decision {
	var ids []string
	for _, instance := range topology.ActiveInstances(group, in.Instances) {
		isComplete := instance.Protected && !slices.Contains(in.Unmarked.ScaleIn, instance.ID)
		if instance.Lifecycle == "InService" && !isComplete {
			ids = append(ids, instance.ID)
		}
	}

	if len(ids) == 0 {
		return action.Decision{}
	}
	return action.Do(action.Protect{Group: group.Name, Instances: ids})
}

// ReleaseSurge restores a group's sizes, and removes Quorate's scale-in protection, once they are no longer needed.
// It goes only by the observation, so it also finishes what a killed process has left.
func ReleaseSurge(in input.Cluster, group topology.AutoScalingGroup) (decision action.Decision) {
	ref := group.Ref()
	members := topology.ActiveInstances(ref, in.Instances)

	var protected []string
	for _, instance := range members {
		if instance.ProtectedByQuorate && instance.Lifecycle == "InService" {
			protected = append(protected, instance.ID)
		}
	}

	isRaised := in.CountSurge(ref) > 0
	hasExtra := len(members) > in.Facts.Desired[ref] || len(in.Proposed.Plan.Change(ref).Surplus()) > 0

	// If kops ends a surge in a pause, it can leave zones of 2, 0 and 1 instances. The rest of the rollout balances them.
	isUnbalanced := len(protected) > 0 && NeedsSurge(in, ref) && hasUnbalancedZones(group, members)

	switch {
	case isRaised, isUnbalanced, hasExtra && len(protected) > 0:
		decision = Protect(in, ref)
	case len(protected) > 0:
		decision = action.Do(action.Unprotect{Group: group.Name, Instances: protected})
	}

	if !in.Facts.Marks[ref].Surge.IsSet() || NeedsSurge(in, ref) {
		return decision
	}

	// The tag goes last, because it has the sizes to return to. The plan, or the rollback, removes what has launched.
	decision = decision.Then(action.Do(action.TrimSurge{Group: group}))
	if len(members) <= in.SizeOf(ref) && !isRaised {
		decision = decision.Then(action.Do(action.Unmark{Group: group.Name, Keys: []string{topology.TagSurge}}))
	}
	return decision
}

// hasUnbalancedZones reports whether one zone has two more members than another, so that Auto Scaling would terminate one of them.
func hasUnbalancedZones(group topology.AutoScalingGroup, members []topology.Instance) bool {
	perZone := map[string]int{}
	for _, instance := range members {
		perZone[instance.Zone]++
	}

	return slices.ContainsFunc(members, func(instance topology.Instance) bool {
		return slices.ContainsFunc(group.Zones, func(zone string) bool { return perZone[instance.Zone] >= perZone[zone]+2 })
	})
}

// NeedsSurge reports whether a group has instances that a rollout or a rollback is yet to replace. While a commit waits, its rollout
// continues later, and needs the same room.
func NeedsSurge(in input.Cluster, group topology.Ref) bool {
	if !in.HaltOf(group).IsSet() {
		return !in.HasUsablePlan() || len(in.Proposed.Plan.Change(group).Old) > 0
	}

	replacesNodes := in.IsRolledBack(group) && !in.MarksOf(group).Halt.KeepsNodes
	return replacesNodes && slices.ContainsFunc(topology.ActiveInstances(group, in.Instances), in.IsFromAttempt)
}
