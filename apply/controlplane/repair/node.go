package repair

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Group holds the facts that control-plane and worker groups have in common.
type Group struct {
	Ref topology.Ref
	Now time.Time
	// ReadyWithin is how long an instance may take to become ready; zero means [topology.DefaultReadyWithin].
	ReadyWithin time.Duration
	Spec        InstanceSpec
	// Digest is the hash of the manifests.
	Digest string
	Marks  Marks
	// RetryID is the ID with which a user confirms a retry of the group's halted rollout. A rollout halts when it fails.
	RetryID string
	// Desired is the group's desired capacity.
	Desired int
	// Suspended reports that the Launch process is suspended.
	Suspended bool
	// Deleting reports that AWS is deleting the group.
	Deleting bool
	// Pinned is the launch template version that the group launches.
	Pinned string
	// Launch is the group's latest attempt to launch an instance. It is read only when instances are missing.
	Launch Launch
	// RolloutPending is set if a rollout that is not blocked is about to replace the group's instances anyway.
	RolloutPending bool
	Health         Health
}

// Health is the result of validating a group's rollout against nodes, pods and checks. It is zero without access to Kubernetes.
type Health struct {
	// Unvalidated is set until the rollout's new nodes have stayed healthy and nothing else has got worse.
	Unvalidated bool
	// Overdue describes a problem that began at Since and has outlasted its limit. Instance is the new instance that has it;
	// empty for a problem of a workload or a check.
	Overdue, Instance string
	Since             time.Time
	// HaltCause is the problem that halted the rollout, if any. RollsBack is set unless that was a problem of an instance which
	// has recovered since.
	HaltCause condition.Long
	RollsBack bool
}

// A Node holds the facts about one control-plane group.
type Node struct {
	Group
	Zone string
	// ZoneDown is set if AWS reports the zone as not available.
	ZoneDown bool
	// Instances are the group's instances, except those that it is terminating or detaching.
	Instances []Instance
	// Problems lists the problems that keep the node from being ready; empty if it is ready.
	Problems []condition.Condition
	// HealthChecks are the results of the health checks of the instance.
	HealthChecks []HealthCheck
	Volumes      []Volume
	// HasVolumes is set if the instance runs with its volumes attached. WaitsToJoin is set if it only waits for etcd-manager to
	// add its members. Members is the number of etcd members on the node, and Unhealthy lists the unhealthy ones.
	HasVolumes, WaitsToJoin bool
	Members                 int
	Unhealthy               []Member
	// OtherVersions tells which versions the control-plane nodes of the other groups run: "us-east-1b runs version 6".
	OtherVersions []string
}

// An Instance is an EC2 instance of a group.
type Instance struct {
	ID string
	// Version is the launch template version that it was launched from, and Image its AMI.
	Version, Image string
	Launched       time.Time
}

// nodeRepairRules are applied in order, and the first that returns advice decides. Each rule relies on the earlier ones: for
// example, those after handleReadyNode only see a node that has a problem.
var nodeRepairRules = []repairRule[Node]{
	Node.rollBackIfHalted,
	Node.handleReadyNode,
	Node.waitIfZoneDown,
	Node.handleMissingInstance,
	Node.freeAttachedVolumes,
	Node.reportCorruptMember,
	Node.reportHalt,
	Node.skipIfRolling,
	Node.skipIfBooting,
	Node.skipIfJoining,
	Node.waitIfUnobservable,
	Node.waitForGracePeriod,
	Node.haltIfTemplateFails,
	Node.reportDamagedMember,
	Node.waitIfUnconfirmed,
	Node.terminateUnhealthy,
	Node.reportRepeatedFailure,
}

// noAction is returned by a rule to skip all later rules without giving advice. Callers never see it.
const noAction Verb = "nothing"

// noActionIf returns noAction if skip is set. Otherwise it returns the zero Advice, so that later rules apply.
func noActionIf(skip bool) Advice {
	if skip {
		return Advice{Verb: noAction}
	}
	return Advice{}
}

// NextAction returns the next repair action for a control-plane group.
func (n Node) NextAction() Advice {
	n.ReadyWithin = n.readyLimit()
	return applyRules(n, n.Group, nodeRepairRules)
}

// A repairRule returns advice for a group, or the zero Advice if it does not apply.
type repairRule[G any] func(G) Advice

// applyRules returns the advice of the first rule that applies. A group that is being deleted gets none.
func applyRules[G any](group G, g Group, rules []repairRule[G]) Advice {
	if g.Deleting {
		return Advice{}
	}
	for _, apply := range rules {
		switch a := apply(group); a.Verb {
		case "":
		case noAction:
			return Advice{}
		default:
			a.Group = g.Ref
			a.Reason = a.Reason.WithSubject(g.Ref)
			return a
		}
	}
	return Advice{}
}

// onlyInstance returns the group's instance, or the zero Instance if it has none or several.
func (n Node) onlyInstance() Instance {
	if len(n.Instances) != 1 {
		return Instance{}
	}
	return n.Instances[0]
}

// handleReadyNode handles a node without problems. It reports an existing halt, or halts if validation has failed. Otherwise it
// removes the marks, the group's tags that record rollouts and repairs, unless a rollout still has to replace or validate the
// instance.
func (n Node) handleReadyNode() Advice {
	if len(n.Problems) > 0 {
		return Advice{}
	}
	if n.Marks.Halt.IsSet() {
		return n.reportHalt()
	}
	if halt := n.haltIfUnhealthy(); !halt.IsEmpty() {
		return halt
	}
	rolloutUnfinished := n.Marks.RolledFrom.IsSet() && (n.onlyInstance().Version != n.Pinned || n.Health.Unvalidated)
	if len(n.Marks.TagKeys) > 0 && !rolloutUnfinished && !n.RolloutPending {
		return Advice{Verb: ClearMarks}
	}
	return Advice{Verb: noAction}
}

func (n Node) waitIfZoneDown() Advice {
	if !n.ZoneDown {
		return Advice{}
	}
	return Advice{Verb: Wait, Reason: condition.Of(condition.ZoneDown, "zone", n.Zone)}
}

// handleMissingInstance reports why a group has no instance. A group with several instances is left alone.
func (n Node) handleMissingInstance() Advice {
	a := Advice{Verb: Wait}
	switch {
	case len(n.Instances) > 0:
		return noActionIf(len(n.Instances) > 1) // the group is about to terminate one
	case n.Desired == 0:
		a.Reason = condition.Of(condition.GroupWantsNone, "group", n.Ref, "name", n.Ref.Name)
	case n.Suspended:
		a.Reason = condition.Of(condition.GroupSuspended, "group", n.Ref, "name", n.Ref.Name)
	case n.Launch.Failure != "":
		return n.handleLaunchFailure(n.Zone)
	case n.RolloutPending || n.Marks.RolledFrom.IsSet():
		return Advice{Verb: noAction} // the rollout terminated the instance
	default:
		a.Reason = condition.Of(condition.GroupLaunches, "group", n.Ref, "zone", n.Zone)
	}
	return a
}

// handleLaunchFailure reports why the group cannot launch an instance. It halts the rollout if a new launch template has failed
// to launch for longer than an instance may take to become ready.
func (g Group) handleLaunchFailure(where string) Advice {
	explanation, who := ExplainLaunchFailure(g.Launch.Failure, g.Spec)
	// Launches that failed before the roll began say nothing of the new template.
	deadline := slices.MaxFunc([]time.Time{g.Launch.Since, g.Marks.RolledFrom.At}, time.Time.Compare).Add(g.readyLimit())
	canHalt := g.isTemplateUnproven() && !g.Marks.Halt.IsSet()
	if canHalt && g.Now.After(deadline) {
		return g.haltRollout(Instance{Version: g.Pinned}, where, g.Launch.Since, explanation)
	}
	reason := condition.Of(condition.GroupCannotLaunch, "group", g.Ref, "since", g.Now.Sub(g.Launch.Since), "why", explanation).WithActor(who)
	reason.Since = g.Launch.Since
	if canHalt {
		reason.Until = deadline
	}
	return Advice{Verb: Wait, Reason: reason}
}

func (g Group) readyLimit() time.Duration { return cmp.Or(g.ReadyWithin, topology.DefaultReadyWithin) }

// isTemplateUnproven reports whether the group is pinned to a new launch template version whose rollout has not succeeded yet.
func (g Group) isTemplateUnproven() bool {
	return g.Marks.RolledFrom.IsSet() && g.Marks.RolledFrom.Version != g.Pinned
}

// skipIfRolling takes no action on an instance that a rollout is about to replace anyway.
func (n Node) skipIfRolling() Advice { return noActionIf(n.RolloutPending) }

// skipIfBooting takes no action while a new instance is within its time to become ready.
func (n Node) skipIfBooting() Advice {
	return noActionIf(n.Now.Sub(n.onlyInstance().Launched) < n.ReadyWithin)
}

// waitForGracePeriod gives an instance that had been ready as long to recover as a new one has to boot. The period starts when
// the instance is first seen unhealthy. It restarts when the checks begin or cease to confirm that it is broken, because time in
// which Quorate merely could not reach the instance must not count.
func (n Node) waitForGracePeriod() Advice {
	instance := n.onlyInstance()
	mark := n.Marks.Unhealthy
	doubt := !IsConfirmedBroken(n.HealthChecks)
	switch {
	case n.wasNeverReady(instance):
		return Advice{}
	case mark.Instance != instance.ID || mark.Inconclusive != doubt:
		return Advice{Verb: RecordUnhealthy, Instance: instance.ID, Inconclusive: doubt, Reason: n.unhealthyReason(instance).WithPeriod(n.Now, n.Now.Add(n.ReadyWithin))}
	case n.Now.Sub(mark.At) < n.ReadyWithin:
		return Advice{Verb: Wait, Instance: instance.ID, Reason: n.unhealthyReason(instance).WithPeriod(mark.At, mark.At.Add(n.ReadyWithin))}
	}
	return Advice{}
}

// wasNeverReady reports whether the instance is the first from a new launch template, or replaces one that a repair terminated.
// Had it been ready, the mark that shows this would have been removed.
func (n Node) wasNeverReady(instance Instance) bool {
	return n.runsUnprovenTemplate(instance) || n.replacesTerminated(instance)
}

// runsUnprovenTemplate reports whether the instance was launched from a new launch template whose rollout has not succeeded yet.
func (n Node) runsUnprovenTemplate(instance Instance) bool {
	return n.isTemplateUnproven() && instance.Version == n.Pinned
}

// replacesTerminated reports whether a repair has terminated an earlier instance of the group.
func (n Node) replacesTerminated(instance Instance) bool {
	return n.Marks.Terminated.IsSet() && n.Marks.Terminated.Instance != instance.ID
}

// unhealthyReason describes the instance's first problem. It says "may be unhealthy" unless the checks confirm that it is
// broken.
func (n Node) unhealthyReason(instance Instance) condition.Condition {
	is := "is unhealthy"
	if !IsConfirmedBroken(n.HealthChecks) {
		is = "may be unhealthy"
	}
	return condition.Of(condition.NodeUnhealthy, "instance", instance.ID, "zone", n.Zone, "is", is, "why", n.Problems[0])
}

// haltIfTemplateFails halts the rollout if the instance of a new launch template fails two health checks, or fails validation.
func (n Node) haltIfTemplateFails() Advice {
	instance := n.onlyInstance()
	if !n.runsUnprovenTemplate(instance) || !HasTwoFailedChecks(n.HealthChecks) {
		return n.haltIfUnhealthy()
	}
	return n.haltRollout(instance, n.Zone, instance.Launched, n.Problems[0].String())
}

// haltIfUnhealthy halts the rollout if validation in Kubernetes has failed, without further evidence. etcd can be healthy on a
// node whose controller manager crashes.
func (n Node) haltIfUnhealthy() Advice {
	instance := n.onlyInstance()
	if !n.runsUnprovenTemplate(instance) || n.Health.Overdue == "" || n.RolloutPending {
		return Advice{}
	}
	return n.haltRollout(instance, n.Zone, n.Health.Since, n.Health.Overdue)
}

// terminateUnhealthy advises terminating a broken instance, unless it already replaces one that a repair terminated.
func (n Node) terminateUnhealthy() Advice {
	instance := n.onlyInstance()
	if n.replacesTerminated(instance) {
		return Advice{}
	}
	failure := fmt.Sprintf("%s, for more than %s", n.unhealthyReason(instance), printable.Duration(n.ReadyWithin))
	reason := condition.Of(condition.NodeEnded, "failure", failure, "group", n.Ref)
	return Advice{Verb: Terminate, Instance: instance.ID, Reason: reason.WithSince(n.unhealthySince(instance))}
}

// unhealthySince returns when the instance was first seen unhealthy, or its launch time if that was not recorded.
func (n Node) unhealthySince(instance Instance) time.Time {
	if n.Marks.Unhealthy.Instance == instance.ID {
		return n.Marks.Unhealthy.At
	}
	return instance.Launched
}

// reportRepeatedFailure waits for an operator, because the replacement of a terminated instance is broken too.
func (n Node) reportRepeatedFailure() Advice {
	instance := n.onlyInstance()
	failures := fmt.Sprintf("two instances in a row did not recover in %s, %s and now %s: %s", n.Zone, n.Marks.Terminated.Instance, instance.ID, n.Problems[0])
	reason := condition.Of(condition.ReplacementsFailing, "failures", failures)
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.WithSince(instance.Launched)}
}

// IsActiveLifecycle reports whether an instance in the given Auto Scaling lifecycle state is active: not terminating, terminated, detaching
// or detached.
func IsActiveLifecycle(lifecycle string) bool {
	return !slices.Contains([]string{"Terminating", "Terminating:Wait", "Terminating:Proceed", "Terminated", "Detaching", "Detached"}, lifecycle)
}
