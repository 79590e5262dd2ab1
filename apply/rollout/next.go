// Package rollout decides the steps of an ordinary plan, and when a rollout waits, halts and rolls back. It does no I/O.
//
//   - [DecideTurn] says what a step may do now, and [Next] returns its actions. [AddCapacity] needs no turn.
//   - [Advance] compares nodes, pods and checks with the cluster before the rollout. Its state between reconciles is a [Record].
//   - decideHalt, in halt.go, halts a group. rollback.go then takes it back to its last launch template that worked.
//
// See docs/concepts/rolling-updates.md#health-checks and docs/development/design.md#halts-and-rollbacks.
//
// A fix is a difference between the manifests then and now. The digest of the desired template cannot show it, because AWS
// decides whether that has the etcd setup, and how it names its image. So a halt has two digests, and both must change: one of
// the manifests' text, and one of what they ask of a new instance. An addon of the rollout can stand in for the second. If a key
// or an address in the user data changes during a halt, or a release asks for another template, the next commit ends the halt,
// unless it changes only cloud tags or the sizes of workers. If a cloud tag is what AWS refuses, correcting it needs a
// confirmation or a revert.
//
// The halt and the rollback point are two tags, because together they exceed 256 characters. The mixed instances policy and the
// subnets of a rollback are archived beside the boot files. A refusal is recognized by its error code; a denial is none, because
// a group launches with its own role. A fix or a retry restarts the rollout's patience, but not the clock of a workload's damage.
//
// A file that several groups read at boot cannot wait for their turns. Before a commit overwrites one, each running reader gets
// the tag quorate.dev/booted-with, and its group a template version whose description has a hash of the files. No other version
// has that hash, so an adoption replaces nothing, and a revert spares the nodes that were not reached.
package rollout

import (
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Input is what one step of a plan is decided from. Earlier steps may have changed the cluster, so it adds what was read when
// this step became due.
type Input struct {
	input.Cluster
	// Turn is the result of [DecideTurn].
	Turn Turn
	// Blocked is set if no group may roll: one has halted, or a broken control-plane node is being terminated.
	Blocked condition.Condition
	// Current is the control plane now. It is needed if [NeedsControlPlane] says so.
	Current health.ControlPlane
	// Live is the step's group now. It is needed for a control-plane group, and for one that gets a new launch template.
	Live actual.Group
	// PauseCheck is the result of reading the pause from the state store now. It is needed for a roll of workers.
	PauseCheck condition.Condition
}

// admit is [input.Cluster.Admit] with the halts that the repairs of this reconcile have added.
func (in Input) admit(act admission.Action, change diff.Change) condition.Condition {
	blockers := in.ListBlockers(change)
	blockers[admission.ClusterHalt] = condition.First(in.Blocked, blockers[admission.ClusterHalt])
	if in.ReadMarks(change.Ref, in.Live.Marks).IsHalted {
		blockers[admission.GroupHalt] = blockers[admission.ClusterHalt]
	}
	return blockers.Admit(act)
}

// NeedsControlPlane reports whether a step can take nodes out of service, and so depends on [Input.Current].
func NeedsControlPlane(change diff.Change) bool {
	affectsKarpenter := change.ReplacesKarpenterNodes() || change.IsNodePool()
	affectsGroup := change.Effect == diff.Roll || isGated(change) || deletesWorkers(change)
	return affectsKarpenter || affectsGroup
}

// Next returns the actions of a step that are due, or what it waits for.
func Next(in Input, state *State, step order.Step) action.Decision {
	change := step.Change
	group, _ := change.Want.(topology.AutoScalingGroup)

	if restart := restartKopsController(in.Cluster, change); restart.Wait.IsSet() {
		return restart
	}

	switch {
	case change.IsNodePool():
		return drainNodePool(in, state, change)
	case change.Relabels() && !isGated(change):
		return relabelGroup(in, state, change)
	case in.Turn.Scope == ScopeTemplate:
		return switchTemplate(in, group)
	case in.Turn.Scope == ScopeDeadNode:
		return replaceDeadNode(in, group)
	case in.Turn.Scope == ScopeFix:
		return fixWorkers(in, state, change, group)
	case change.Effect == diff.Roll && group.Role == topology.ControlPlane:
		return rollControlPlane(in, change, group)
	case change.Effect == diff.Roll:
		return action.Do(action.ReturnToService{}).Then(rollWorkers(in, state, change, group))
	case change.ReplacesKarpenterNodes():
		wait := condition.First(in.checkWorkerRemoval(change), state.checkNodePoolChange())
		return action.Wait(wait).
			Then(action.Do(action.CheckPause{})).
			Then(changeResource(in, step))
	case isGated(change) && change.Relabels():
		return requireGate(change).Then(relabelGroup(in, state, change))
	case isGated(change):
		return requireGate(change).Then(changeResource(in, step))
	}

	return requireRemainingCapacity(in.Cluster, change).
		Then(keepForRollback(in.Cluster, change)).
		Then(changeResource(in, step))
}

// isGated reports whether a change updates a control-plane group in a way that must pass the quorum gate.
func isGated(change diff.Change) bool {
	return change.Effect == diff.InPlace && disruption.NeedsGate(change)
}

// requireGate returns the check of the quorum gate for a change. Another node that is out of service would keep the gate closed.
func requireGate(change diff.Change) action.Decision {
	return action.Do(action.ReturnToService{Working: change.Ref}, action.CheckGate{Group: change.Ref, What: DescribeChange(change)})
}

// checkWorkerRemoval returns why no worker may be removed. The order of the steps is not enough: the plan has no step for the last
// control-plane node once its old instance is gone, but its replacement may still fail and roll back.
func (in Input) checkWorkerRemoval(change diff.Change) condition.Condition {
	return condition.First(in.admit(admission.Finish, change), in.Current.CheckReady())
}

// changeResource returns the actions of a step that replaces no instance.
func changeResource(in Input, step order.Step) action.Decision {
	change := step.Change
	var decision action.Decision
	if !step.Takeover.IsZero() {
		decision = action.Do(action.AwaitTakeover{Step: step})
	}

	switch change.Effect {
	case diff.Create:
		return decision.Then(action.Do(action.Create{Resource: change.Want}))
	case diff.InPlace:
		return decision.Then(action.Do(action.CorrectBootFiles{Change: change}, action.Update{Change: change}))
	case diff.Delete:
		return decision.Then(deleteResource(in, change)).Then(action.Do(action.FinishTakeover{Step: step}))
	case diff.Replace:
		creationPending := condition.Of(condition.LeftToNext, "why", "the resource has been deleted, and is yet to be created again")
		return decision.Then(deleteResource(in, change)).ThenWait(creationPending)
	case diff.Retire:
		return failStep("an etcd volume is deleted only with its cluster")
	default:
		return failStep("Quorate cannot apply a change that has the effect " + change.Effect.String())
	}
}

func failStep(why string) action.Decision {
	return action.Decision{Failure: condition.Of(condition.RequestFailed, "why", why)}
}

// DescribeChange returns the changed fields of a group, separated by commas. For any other change it returns the resource's
// name.
func DescribeChange(change diff.Change) string {
	if change.Ref.Kind != topology.KindAutoScalingGroup || len(change.Fields) == 0 {
		return change.Ref.String()
	}

	var paths []string
	for _, field := range change.Fields {
		paths = append(paths, field.Path)
	}
	return strings.Join(paths, ", ")
}

// HasStarted reports whether a group has a tag that records a rollout or a repair, or a node is being drained. The nodes are
// checked because a rollout of workers that keeps their template leaves no tag.
func HasStarted(in input.Cluster) bool {
	for _, marks := range in.Facts.Marks {
		isOnlyInDoubt := len(marks.TagKeys) == 1 && marks.Unhealthy.Inconclusive
		if len(marks.TagKeys) > 0 && !isOnlyInDoubt {
			return true
		}
	}

	for _, node := range in.Kubernetes.Nodes.ByInstance {
		if !node.Draining.IsZero() {
			return true
		}
	}
	return false
}
