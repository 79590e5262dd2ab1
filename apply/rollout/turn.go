package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A Scope is how much of its change a step may make now. A group may add capacity in every scope; see [AddCapacity].
type Scope string

// The scopes. Those between the first and the last are remedies, which go ahead of the plan's order.
const (
	// ScopeNone is for a step that waits.
	ScopeNone Scope = "none"
	// ScopeTemplate writes a group's launch template, and takes no node out.
	ScopeTemplate Scope = "template"
	// ScopeDeadNode also replaces a [DeadNode], without quorum.
	ScopeDeadNode Scope = "dead node"
	// ScopeFix also replaces the workers in [Turn.Instances].
	ScopeFix Scope = "fix"
	// ScopeAll is for a step whose turn has come.
	ScopeAll Scope = "all"
)

// A Turn says what a step may do now.
type Turn struct {
	Scope Scope
	// Wait is the reason for [ScopeNone]. Behind is set if that is only another step.
	Wait   condition.Condition
	Behind topology.Ref
	// Instances has the IDs for [ScopeFix].
	Instances []string
}

// DecideTurn is the only function that says whose turn it is. In step, After and Prerequisites must list only the steps that are
// unfinished. A step waits only for what comes earlier in this list, so waits cannot form a circle:
//
//	more capacity, failed nodes, fixes for failing groups, control plane, API servers, workers, bastions, removals
//
// The quorum gate and the disruption budget are checked later, for each node.
func DecideTurn(in input.Cluster, tracker *Tracker, step order.Step) Turn {
	change := step.Change
	if len(step.Prerequisites) > 0 {
		return waitBehind(step.Prerequisites[0])
	}

	turn := takeTurnInOrder(in, tracker, step)
	if step.MayGoAhead && in.Mode.AppliesPlan() {
		turn = goAheadIfRemedy(in, tracker, step, turn)
	}
	if !in.RestoreStep.IsZero() {
		turn = yieldToRestore(in, tracker, change, turn)
	}
	if turn.Scope == ScopeNone {
		return turn
	}

	// If a step that went ahead of its turn must wait after all, it reports why only if it is urgent. Otherwise it reports the
	// earlier step, as it would have without going ahead.
	wait := condition.First(admitStep(in, change), awaitSkew(in, change))
	isUrgent := turn.Scope == ScopeFix || classifyGroup(in, tracker, change) == input.Failing
	switch {
	case !wait.IsSet():
		return turn
	case len(step.After) > 0 && !isUrgent:
		return waitBehind(step.After[0])
	}
	return Turn{Scope: ScopeNone, Wait: wait}
}

func waitBehind(step topology.Ref) Turn {
	return Turn{Scope: ScopeNone, Wait: condition.Of(condition.BehindStep, "step", step), Behind: step}
}

// takeTurnInOrder returns the turn that the order of the plan gives a step.
func takeTurnInOrder(in input.Cluster, tracker *Tracker, step order.Step) Turn {
	if len(step.After) > 0 {
		return waitBehind(step.After[0])
	}

	// A step that replaces nodes yields to the fixes of other groups. A control-plane node that is already out of service does not:
	// finishing its replacement is quicker than returning it to service.
	change := step.Change
	if len(change.Old) == 0 || change.Stops() || isControlPlaneNodeOut(in, change) {
		return Turn{Scope: ScopeAll}
	}

	for _, other := range in.Steps {
		if other.Change.Ref != change.Ref && isBeingFixed(in, tracker, other) {
			return waitBehind(other.Change.Ref)
		}
	}
	return Turn{Scope: ScopeAll}
}

// goAheadIfRemedy returns the turn of a step that may go ahead of the plan's order, because it adds workers, may fix a failure, or
// disrupts nothing. For any other step it returns inOrder.
func goAheadIfRemedy(in input.Cluster, tracker *Tracker, step order.Step, inOrder Turn) Turn {
	change := step.Change
	group, _ := change.Have.(topology.AutoScalingGroup)

	switch {
	case change.ReplacesKarpenterNodes():
		return goAheadIfPoolsFail(in, tracker, inOrder)
	case change.Effect == diff.Create && in.HasControlPlane():
		return Turn{Scope: ScopeAll}
	case in.FindLostImage(group).IsSet() && in.MaySwitchEarly(change.Ref, input.Failing):
		return Turn{Scope: ScopeTemplate}
	case change.Effect == diff.Create, in.Plan.ReplacesMembersOf(change.Ref):
		return inOrder
	}

	if dead, found := FindDeadNode(in, change.Ref); found && !dead.Wait().IsSet() {
		return Turn{Scope: ScopeDeadNode}
	}
	if damaged := tracker.listDamagedWorkers(change.Ref); len(damaged) > 0 {
		return Turn{Scope: ScopeFix, Instances: damaged}
	}

	// The settings of a group without instances can disrupt nothing.
	updatesEmptyGroup := change.Effect == diff.InPlace && IsEmpty(in, change.Ref)
	if updatesEmptyGroup || in.MaySwitchEarly(change.Ref, classifyGroup(in, tracker, change)) {
		return Turn{Scope: ScopeTemplate}
	}

	// In its own turn, a group begins with its failed nodes anyway.
	rollsNow := inOrder.Scope == ScopeAll && !in.Halt().IsSet()
	failed := tracker.listFailedWorkers(change.Ref)
	if len(failed) > 0 && !rollsNow && !change.ChangesTemplateVersion() {
		return Turn{Scope: ScopeFix, Instances: failed}
	}

	if isFirstFailedControlPlaneNode(in, change) {
		return Turn{Scope: ScopeAll}
	}
	return inOrder
}

// yieldToRestore keeps the groups that have instances as they are, because no node can prove a template until etcd is restored.
// Only a control plane that does not start needs a new one now.
func yieldToRestore(in input.Cluster, tracker *Tracker, change diff.Change, turn Turn) Turn {
	switch {
	case change.Effect != diff.Roll && !change.Relabels(), IsEmpty(in, change.Ref):
		return turn
	case !diff.HostsEtcdMember(change.Want):
		return waitBehind(in.RestoreStep)
	case turn.Scope == ScopeTemplate:
		return turn
	case classifyGroup(in, tracker, change) == input.Failing && disruption.IsIrreversible(change):
		return Turn{Scope: ScopeNone, Wait: condition.Of(condition.UpgradeAwaitsQuorum, "outage", "etcd is being restored")}
	}
	return waitBehind(in.RestoreStep)
}

// isBeingFixed reports whether a group's step replaces damaged workers now. A fix that cannot run keeps no other step waiting.
func isBeingFixed(in input.Cluster, tracker *Tracker, step order.Step) bool {
	canRun := step.MayGoAhead && !step.SetAside && len(step.Prerequisites) == 0
	if !canRun || !in.Mode.AppliesPlan() {
		return false
	}
	return len(tracker.listDamagedWorkers(step.Change.Ref)) > 0 && !awaitSkew(in, step.Change).IsSet()
}

// isControlPlaneNodeOut reports whether the change is to a control-plane group whose node is not ready.
func isControlPlaneNodeOut(in input.Cluster, change diff.Change) bool {
	return diff.HostsEtcdMember(change.Want) && in.Health != nil && !in.Health.Node(change.Ref).Ready()
}

// isFirstFailedControlPlaneNode reports whether the change replaces a node with a fault, and no other zone comes before it.
func isFirstFailedControlPlaneNode(in input.Cluster, change diff.Change) bool {
	first := slices.IndexFunc(in.Steps, func(step order.Step) bool { return step.Zone != "" })
	if first < 0 || in.Steps[first].Change.Ref != change.Ref || in.Health == nil {
		return false
	}
	return len(change.Old) > 0 && order.StatusOf(*in.Health)[change.Ref].Unhealthy != ""
}

// admitStep returns why a step may not start, whichever operation handles it. If the plan was made before AWS showed a new
// resource, only creations and updates may. During a pause only rolls continue, to finish the replacements that have begun.
func admitStep(in input.Cluster, change diff.Change) condition.Condition {
	onlyAdds := change.Effect == diff.Create || change.Effect == diff.InPlace
	if stale := in.StaleRead(in.Created); stale.IsSet() && !onlyAdds {
		return stale
	}
	if in.Paused.IsSet() && in.Plan.Change(change.Ref).Effect != diff.Roll {
		return in.Paused
	}
	return awaitBackstops(in, change)
}

// awaitBackstops returns a wait for a step that has reached a limit, or that would take a node out for a launch template which
// an earlier step has only just written. A template has read back as written once the plan no longer changes it.
func awaitBackstops(in input.Cluster, change diff.Change) condition.Condition {
	if stopped := in.Limits.Stopped[change.Ref]; stopped.IsSet() {
		return stopped
	}

	group, _ := change.Want.(topology.AutoScalingGroup)
	if change.Member != nil {
		group = change.Member.To
	}

	takesNodeOut := change.Member != nil || (len(change.Old) > 0 && !change.Stops())
	// TemplateChange has only the change that the group's own step writes.
	isWrittenEarlier := in.Plan.Change(group.LaunchTemplate).Effect != in.Plan.TemplateChange(group.Ref()).Effect
	if takesNodeOut && isWrittenEarlier {
		return awaitReadBack()
	}
	return condition.Condition{}
}

func awaitReadBack() condition.Condition {
	return condition.Of(condition.LeftToNext, "why", "the group has been given its new launch template")
}
