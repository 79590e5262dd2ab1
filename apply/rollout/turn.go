package rollout

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Scope is how much of its change a step may make now. A group may add capacity in every scope; see [AddCapacity].
type Scope string

// The scopes. Those between the first and the last are for urgent changes, which run ahead of the plan's order.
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
func DecideTurn(in input.Cluster, state *State, step order.Step) Turn {
	change := step.Change
	if len(step.Prerequisites) > 0 {
		return turnBehind(step.Prerequisites[0])
	}

	turn := decideInOrder(in, step)
	if !state.IsTracking() {
		turn = waitAmongShared(in, step, turn)
	}
	if step.MayRunEarly && in.Mode.AppliesPlan() {
		turn = decideOutOfOrder(in, state, step, turn)
	}

	// A halted step gets its turn all the same, to give its node back. [Next] then applies the halts, with those of this reconcile.
	blockers := in.ListBlockers(change).WithoutHalts()
	wait := condition.First(blockers.Admit(classifyStep(in, change, turn.Scope)), checkEarlierWrites(in, change))
	isFailing := classifyGroup(in, change) == input.Failing
	upgradesControlPlane := diff.HostsEtcdMember(change.Want) && disruption.IsIrreversible(change)
	awaitsRestore := wait.Is(condition.BehindStep)

	switch {
	case awaitsRestore && isFailing && upgradesControlPlane:
		return Turn{Scope: ScopeNone, Wait: condition.Of(condition.UpgradeAwaitsQuorum, "outage", "etcd is being restored")}
	case awaitsRestore:
		return turnBehind(in.RestoreStep)
	case !wait.IsSet(), turn.Scope == ScopeNone:
		return turn
	case len(step.After) > 0 && turn.Scope != ScopeFix && !isFailing:
		return turnBehind(step.After[0]) // it went ahead of its turn, and is not urgent enough to report why it must wait after all
	}
	return Turn{Scope: ScopeNone, Wait: wait}
}

// classifyStep returns the action without which a step can do nothing.
func classifyStep(in input.Cluster, change diff.Change, scope Scope) admission.Action {
	switch {
	case scope == ScopeTemplate && diff.HostsEtcdMember(change.Want):
		return admission.RestartControlPlane
	case change.Relabels():
		return admission.Relabel
	case in.Plan.Change(change.Ref).Effect == diff.Roll: // while a commit waits, the plan has only the rollouts that can finish
		return admission.Finish
	}
	return admission.Update
}

func turnBehind(step topology.Ref) Turn {
	return Turn{Scope: ScopeNone, Wait: condition.Of(condition.BehindStep, "step", step), Behind: step}
}

// decideInOrder returns the turn that the order of the plan gives a step.
func decideInOrder(in input.Cluster, step order.Step) Turn {
	if len(step.After) > 0 {
		return turnBehind(step.After[0])
	}

	// A step that replaces nodes yields to the fixes of other groups. A control-plane node that is already out of service does not:
	// finishing its replacement is quicker than returning it to service.
	change := step.Change
	isControlPlaneNodeOut := diff.HostsEtcdMember(change.Want) && in.Health != nil && !in.Health.Node(change.Ref).Ready()
	if len(change.Old) == 0 || change.Stops() || isControlPlaneNodeOut {
		return Turn{Scope: ScopeAll}
	}

	for _, other := range in.Steps {
		if other.Change.Ref != change.Ref && isBeingFixed(in, other) {
			return turnBehind(other.Change.Ref)
		}
	}
	return Turn{Scope: ScopeAll}
}

// decideOutOfOrder returns the turn of a step that may run ahead of the plan's order, because it adds workers, may fix a failure, or
// disrupts nothing. For any other step it returns inOrder.
//
// Say commit 1 gives the workers an image on which evicted pods crash, and commit 2 reverts that and also resizes the control plane.
// In the plan's order the control plane goes first, but it waits for those pods to recover. They recover only when the workers are
// replaced, which would wait for the control plane.
func decideOutOfOrder(in input.Cluster, state *State, step order.Step, inOrder Turn) Turn {
	change := step.Change
	group, _ := change.Have.(topology.AutoScalingGroup)

	switch {
	case change.ReplacesKarpenterNodes() && state.seen.hasFailingPool() && in.RestoreStep.IsZero():
		return Turn{Scope: ScopeAll} // the earlier steps wait for that failure to end, and Karpenter's addon may be its fix
	case change.ReplacesKarpenterNodes():
		return inOrder
	case change.Effect == diff.Create && in.HasControlPlane():
		return Turn{Scope: ScopeAll}
	case in.FindLostImage(group).IsSet() && in.MaySwitchEarly(change.Ref, input.Failing):
		return Turn{Scope: ScopeTemplate}
	case change.Effect == diff.Create, in.Plan.ReplacesMembersOf(change.Ref):
		return inOrder
	}

	if dead, found := FindDeadNode(in, change.Ref); found && !dead.CheckConfirmed().IsSet() {
		return Turn{Scope: ScopeDeadNode}
	}
	if superseded := in.Validations[change.Ref].Superseded; len(superseded) > 0 {
		return Turn{Scope: ScopeFix, Instances: superseded}
	}

	// The settings of a group without instances can disrupt nothing.
	updatesEmptyGroup := change.Effect == diff.InPlace && IsEmpty(in, change.Ref)
	if updatesEmptyGroup || in.MaySwitchEarly(change.Ref, classifyGroup(in, change)) {
		return Turn{Scope: ScopeTemplate}
	}

	// In its own turn, a group begins with its failed nodes anyway.
	rollsNow := inOrder.Scope == ScopeAll && !in.Admit(admission.TakeOut, change.Ref).IsSet()
	failed := in.Validations[change.Ref].Failed
	if len(failed) > 0 && !rollsNow && !change.ChangesTemplateVersion() {
		return Turn{Scope: ScopeFix, Instances: failed}
	}

	if isFirstFailedControlPlaneNode(in, change) {
		return Turn{Scope: ScopeAll}
	}
	return inOrder
}

// isBeingFixed reports whether a group's step replaces superseded workers now. A fix that cannot run keeps no other step waiting.
func isBeingFixed(in input.Cluster, step order.Step) bool {
	canRun := step.MayRunEarly && !step.Skipped && len(step.Prerequisites) == 0
	if !canRun || !in.Mode.AppliesPlan() {
		return false
	}
	return len(in.Validations[step.Change.Ref].Superseded) > 0 && !in.Admit(admission.Fix, step.Change.Ref).IsSet()
}

// isFirstFailedControlPlaneNode reports whether the change replaces a node with a fault, and no other zone comes before it.
func isFirstFailedControlPlaneNode(in input.Cluster, change diff.Change) bool {
	first := slices.IndexFunc(in.Steps, func(step order.Step) bool { return step.Zone != "" })
	if first < 0 || in.Steps[first].Change.Ref != change.Ref || in.Health == nil {
		return false
	}
	return len(change.Old) > 0 && order.StatusOf(*in.Health)[change.Ref].Unhealthy != ""
}

// checkEarlierWrites returns a wait for a step that relies on a write which AWS has not shown yet. A plan that lacks a new resource may
// only create and update. A template has read back as written once the plan no longer changes it.
func checkEarlierWrites(in input.Cluster, change diff.Change) condition.Condition {
	onlyAdds := change.Effect == diff.Create || change.Effect == diff.InPlace
	if stale := in.StaleRead(in.Created); stale.IsSet() && !onlyAdds {
		return stale
	}

	group, _ := change.Want.(topology.AutoScalingGroup)
	if change.Member != nil {
		group = change.Member.To
	}

	takesNodeOut := change.Member != nil || (len(change.Old) > 0 && !change.Stops())
	// TemplateChange has only the change that the group's own step writes.
	isWrittenEarlier := in.Plan.Change(group.LaunchTemplate).Effect != in.Plan.TemplateChange(group.Ref()).Effect
	if takesNodeOut && isWrittenEarlier {
		return describeReadBack(group.Ref())
	}
	return condition.Condition{}
}

func describeReadBack(group topology.Ref) condition.Condition {
	return condition.Of(condition.LeftToNext, "why", group.String()+" has been given its new launch template")
}

// IsEmpty reports whether a group had no running or starting instance when the plan was made.
func IsEmpty(in input.Cluster, group topology.Ref) bool {
	return len(topology.ActiveInstances(group, in.Instances)) == 0
}

// classifyGroup says whether a group's current launch template is of any use to it.
func classifyGroup(in input.Cluster, change diff.Change) input.GroupState {
	group, _ := change.Have.(topology.AutoScalingGroup)
	isControlPlane := group.Role == topology.ControlPlane
	isEmpty := IsEmpty(in, change.Ref)
	launchesNothing := in.Facts.Desired[change.Ref] == 0 || slices.Contains(group.SuspendedProcesses, "Launch")

	switch {
	case !change.ChangesTemplateVersion():
		return input.Serving
	case isControlPlane && isEmpty && launchesNothing:
		return input.Idle
	case isControlPlane && failsToStart(in, change.Ref):
		return input.Failing
	case isControlPlane:
		return input.Serving
	case in.DetailsOf(change.Ref).Launch.Failure != "", in.IsRevert(change.Ref), in.Validations[change.Ref].HasFailingTemplate:
		return input.Failing
	case change.OldTemplateCannotJoin() && !rollsAPIServers(in), in.MustRejoin(change):
		return input.Failing
	case len(change.Old) == 0 && (!isEmpty || launchesNothing):
		return input.Idle
	case in.CountGrowth(change.Ref) > 0:
		return input.Growing
	}
	return input.Serving
}

// failsToStart reports whether a control-plane group cannot launch an instance, or has one that attaches no etcd volume.
func failsToStart(in input.Cluster, group topology.Ref) bool {
	instances := topology.ActiveInstances(group, in.Instances)
	if len(instances) == 0 {
		return in.Groups[group].Launch.Failure != "" || in.Restarts
	}

	// With quorum, the gate lets such a node go in its turn.
	if in.Health != nil && in.Health.HasHealthyMember() {
		return false
	}
	return !slices.ContainsFunc(instances, func(instance topology.Instance) bool {
		return in.HasEtcdVolume(instance) || in.At.Sub(instance.Launched) < actual.VolumeMoveLimit
	})
}

// rollsAPIServers reports whether the plan replaces a control-plane node or an API server.
func rollsAPIServers(in input.Cluster) bool {
	return slices.ContainsFunc(in.Plan.Changes, func(change diff.Change) bool {
		group, _ := change.Want.(topology.AutoScalingGroup)
		return group.Role.ServesAPI() && change.Effect == diff.Roll
	})
}

// AddCapacity returns the part of a group's change that never waits for its turn: a larger size, and more load balancers. step is
// as for [DecideTurn]. hasFailure says whether a step of this reconcile has failed.
func AddCapacity(in Input, step order.Step, hasFailure bool) action.Decision {
	change := step.Change
	have, exists := change.Have.(topology.AutoScalingGroup)
	if !exists || !step.MayRunEarly || !in.Mode.AppliesPlan() {
		return action.Decision{}
	}

	// The group was scaled to zero on purpose. A new instance would attach the old volumes.
	if in.Plan.ReplacesMembersOf(change.Ref) {
		return action.Decision{}
	}

	// The first instance after a restart is to have the new template.
	isEmpty := IsEmpty(in.Cluster, change.Ref)
	if isEmpty && in.Restarts && in.MaySwitchEarly(change.Ref, input.Idle) {
		return action.Decision{}
	}

	want, _ := change.Want.(topology.AutoScalingGroup)
	next := disruption.AddCapacity(have, want, isEmpty)
	if !mayChangeTypesEarly(in, change) {
		next.Mixed = have.Mixed
	}
	if (!hasFailure && getsTemplateSoon(in, change)) || in.LetsJoinAgain(change) {
		next.Min = have.Min
	}
	if len(step.Prerequisites) == 0 {
		next = disruption.AttachBalancers(next, want)
	}
	if in.Blocked.IsSet() && want.Role != topology.ControlPlane {
		next = withNonDisruptiveSettings(next, want, change)
	}
	return updateSettings(change.Partial(next))
}

// getsTemplateSoon reports whether a group that grows is about to get its new launch template, so that its new workers should wait for
// that. Whatever could hold the template back for long must not hold back the capacity.
func getsTemplateSoon(in Input, change diff.Change) bool {
	isHeldBack := in.admit(admission.WriteTemplate, change).IsSet() || in.IsSkipped(change.Ref) || in.Limits.Stalled
	return in.CountGrowth(change.Ref) > 0 && in.MaySwitchEarly(change.Ref, input.Growing) && !isHeldBack
}

// mayChangeTypesEarly reports whether an empty group may get its mixed instances policy ahead of its turn. A policy that comes with
// a new template waits until the rollback point is saved, unless the old one launches nothing anyway.
func mayChangeTypesEarly(in Input, change diff.Change) bool {
	if in.HaltOf(change.Ref).IsSet() {
		return false // that would undo the rollback
	}
	return !change.ChangesTemplateVersion() || in.Groups[change.Ref].Launch.Failure != ""
}

// withNonDisruptiveSettings returns next with the desired settings that replace no instance. They are applied early because
// the group's turn may never come while a failed rollout blocks all others.
func withNonDisruptiveSettings(next, want topology.AutoScalingGroup, change diff.Change) topology.AutoScalingGroup {
	next.Min = want.Min
	next.Metrics = want.Metrics
	next.ProtectFromScaleIn = want.ProtectFromScaleIn

	if !change.Has(diff.SurplusField) {
		next.Max = want.Max
		next.SuspendedProcesses = want.SuspendedProcesses
	}
	return next
}
