package repair

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
)

// node carries the rules for a control-plane group.
type node struct{ input.ControlPlaneGroup }

// nodeRepairRules are applied in order, and the first that returns a remediation decides. Each rule relies on the earlier ones: for
// example, those after handleReadyNode only see a node that has a problem.
var nodeRepairRules = []repairRule[node]{
	node.handleReadyNode,
	node.reportZoneDown,
	node.handleMissingInstance,
	node.freeAttachedVolumes,
	node.checkPredecessor,
	node.reportCorruptMember,
	node.skipIfChanging,
	node.reportUnobservable,
	node.checkGracePeriod,
	node.reportDamagedMember,
	node.reportUnconfirmed,
	node.terminateUnhealthy,
	node.reportRepeatedFailure,
}

func (n node) handleReadyNode() action.Remediation {
	if len(n.Problems) > 0 {
		return action.Remediation{}
	}
	return clearRepairMarks(n.Group)
}

func (n node) reportZoneDown() action.Remediation {
	if !n.ZoneDown {
		return action.Remediation{}
	}
	return action.Remediation{Verb: action.VerbWait, Reason: condition.Of(condition.ZoneDown, "zone", n.Zone)}
}

// handleMissingInstance reports why a group has no instance. A group with several instances is left alone.
func (n node) handleMissingInstance() action.Remediation {
	remediation := action.Remediation{Verb: action.VerbWait}
	switch {
	case len(n.Instances) > 0:
		return noActionIf(len(n.Instances) > 1) // the group is about to terminate one
	case n.Desired == 0:
		remediation.Reason = condition.Of(condition.GroupWantsNone, "group", n.Ref, "name", n.Ref.Name)
	case n.Suspended:
		remediation.Reason = condition.Of(condition.GroupSuspended, "group", n.Ref, "name", n.Ref.Name)
	case n.Launch.Failure != "":
		canHalt := !n.Marks.IsHalted
		return reportLaunchFailure(n.Group, canHalt)
	case n.RolloutPending || n.Marks.RolledFrom.IsSet():
		return action.Remediation{Verb: noAction} // the rollout terminated the instance
	default:
		remediation.Reason = condition.Of(condition.GroupLaunches, "group", n.Ref, "zone", n.Zone)
	}
	return remediation
}

// forceDetachAfter is how long a new instance waits for a volume before that is detached by force.
const forceDetachAfter = 2 * actual.VolumeMoveLimit

// freeAttachedVolumes handles an etcd volume that has stayed on another instance for too long. It is only detached from an
// instance that no longer runs, because a running one may still write to it.
func (n node) freeAttachedVolumes() action.Remediation {
	volume, since, found := n.FindStuckVolume()
	if !found {
		return action.Remediation{}
	}

	instance := n.OnlyInstance()
	remediation := action.Remediation{Volume: volume.ID, Instance: volume.AttachedTo, AttachedAt: volume.AttachedAt}
	attachment := fmt.Sprintf("%s (%s) is still attached to instance %s, which is %s",
		volume.Ref, volume.ID, volume.AttachedTo, cmp.Or(volume.InstanceState, "not known to be terminated"))

	mayForce := volume.CanForceDetach(n.Now)
	mayDetach := volume.CanDetach(n.Now)
	forceAt := since.Add(forceDetachAfter)

	switch {
	case mayForce && n.Now.Sub(since) >= forceDetachAfter:
		remediation.Verb = action.VerbForceDetach
		remediation.Reason = condition.Of(condition.VolumeDetached,
			"attachment", attachment,
			"how", " by force",
			"instance", instance.ID,
		).WithSince(since)
	case mayDetach && volume.Attachment != "detaching":
		remediation.Verb = action.VerbDetach
		remediation.Reason = condition.Of(condition.VolumeDetached,
			"attachment", attachment,
			"how", "",
			"instance", instance.ID,
		).WithPeriod(since, forceAt)
	case mayDetach:
		remediation.Verb = action.VerbWait
		remediation.Reason = condition.Of(condition.VolumeDetaching, "attachment", attachment).WithPeriod(since, forceAt)
	default:
		remediation.Verb = action.VerbWait
		remediation.Reason = condition.Of(condition.VolumeInUse, "attachment", attachment).WithSince(since)
	}
	return remediation
}

// checkPredecessor leaves an instance alone while the one that it replaces still has the etcd volumes. It names that one once
// this takes unusually long.
func (n node) checkPredecessor() action.Remediation {
	predecessor := n.FindPredecessor()
	if predecessor == "" {
		return action.Remediation{}
	}

	instance := n.OnlyInstance()
	if n.Now.Sub(instance.Launched) < actual.VolumeMoveLimit {
		return action.Remediation{Verb: noAction}
	}

	reason := condition.Of(condition.PredecessorHasVolumes,
		"old", predecessor,
		"zone", n.Zone,
		"instance", instance.ID,
		"name", n.Ref.Name,
	)
	return action.Remediation{Verb: action.VerbWait, Instance: predecessor, Reason: reason.WithSince(instance.Launched)}
}

// reportCorruptMember reports a member with the CORRUPT alarm. It gives the member no time to recover, because etcd rejects
// writes meanwhile.
func (n node) reportCorruptMember() action.Remediation {
	for _, member := range n.Unhealthy {
		if member.Corrupt {
			return n.describeDamagedMember(member, "etcd raised the alarm CORRUPT, because its data differs from that of the other members")
		}
	}
	return action.Remediation{}
}

// skipIfChanging takes no action on an instance that a rollout or a rollback replaces, that boots, or that only waits for
// etcd-manager to add its members.
func (n node) skipIfChanging() action.Remediation {
	// The group may still launch the template that halted the rollout, and a replacement would then fail in the same way.
	instance := n.OnlyInstance()
	runsFailedTemplate := n.Marks.IsHalted && instance.Version == n.Marks.Halt.Version
	if runsFailedTemplate && !instance.HasReadyAfterTag {
		return action.Remediation{Verb: noAction}
	}

	if n.RolloutPending || n.WaitsToJoin {
		return action.Remediation{Verb: noAction}
	}

	// An instance that fails after it was ready gets its time to recover, and not the rest of its time to boot as well. While the
	// failure is in doubt, both run at once.
	wasReady := instance.HasReadyAfterTag && !n.wasNeverReady(instance)
	hasBroken := wasReady && health.IsConfirmedBroken(n.HealthChecks)
	needsTimer := wasReady && !n.IsUnobservable() && n.Marks.Unhealthy.Instance != instance.ID
	return noActionIf(n.IsBooting() && !hasBroken && !needsTimer)
}

// reportUnobservable waits if the instance's only problem is that it cannot be observed, which is no evidence that it is broken.
func (n node) reportUnobservable() action.Remediation {
	instance := n.OnlyInstance()
	timerRunning := n.Marks.Unhealthy.Instance == instance.ID && !n.Marks.Unhealthy.Inconclusive // a later rule resets it
	if timerRunning || !n.IsUnobservable() {
		return action.Remediation{}
	}

	return action.Remediation{
		Verb:     action.VerbWait,
		Instance: instance.ID,
		Reason:   condition.Of(condition.ControlPlaneNoAnswer, "why", n.Problems[0]),
	}
}

// checkGracePeriod gives an instance that had been ready as long to recover as a new one has to boot. The period starts when the
// instance is first seen unhealthy, and again when the checks begin or cease to confirm that it is broken.
//
// Say the limit is 15 minutes. For 14 of them a node is NotReady while its etcd members are healthy, and then an operator reboots it,
// so that all checks fail. With one period for both, it would be terminated a minute into the reboot.
func (n node) checkGracePeriod() action.Remediation {
	instance := n.OnlyInstance()
	mark := n.Marks.Unhealthy
	inconclusive := !health.IsConfirmedBroken(n.HealthChecks)

	switch {
	case n.wasNeverReady(instance):
		return action.Remediation{}
	case mark.Instance != instance.ID || mark.Inconclusive != inconclusive:
		return action.Remediation{
			Verb:         action.VerbRecordUnhealthy,
			Instance:     instance.ID,
			Inconclusive: inconclusive,
			Reason:       n.unhealthyReason(instance).WithPeriod(n.Now, n.Now.Add(n.ReadyLimit())),
		}
	case !groupstatus.IsLate(mark.At, n.ReadyLimit(), n.Now):
		return action.Remediation{
			Verb:     action.VerbWait,
			Instance: instance.ID,
			Reason:   n.unhealthyReason(instance).WithPeriod(mark.At, mark.At.Add(n.ReadyLimit())),
		}
	}
	return action.Remediation{}
}

// wasNeverReady reports whether the instance is the first from a new launch template, or replaces one that a repair terminated.
// Had it been ready, the mark that shows this would have been removed.
func (n node) wasNeverReady(instance actual.Instance) bool {
	isCanary := n.RunsUnprovenTemplate(instance) && !n.Marks.IsHalted
	return isCanary || n.replacesTerminated(instance)
}

// replacesTerminated reports whether a repair has terminated an earlier instance of the group.
func (n node) replacesTerminated(instance actual.Instance) bool {
	return n.Marks.Terminated.IsSet() && n.Marks.Terminated.Instance != instance.ID
}

// unhealthyReason describes the instance's first problem. It says "may be unhealthy" unless the checks confirm that it is
// broken.
func (n node) unhealthyReason(instance actual.Instance) condition.Condition {
	verdict := "is unhealthy"
	if !health.IsConfirmedBroken(n.HealthChecks) {
		verdict = "may be unhealthy"
	}
	return condition.Of(condition.NodeUnhealthy, "instance", instance.ID, "zone", n.Zone, "is", verdict, "why", n.Problems[0])
}

// reportDamagedMember reports a member that stays unhealthy while another one on the same instance is not. That points to
// damaged data rather than a broken instance.
func (n node) reportDamagedMember() action.Remediation {
	onlySomeFail := len(n.Unhealthy) > 0 && len(n.Unhealthy) != n.Members
	if !n.HasVolumes || !onlySomeFail {
		return action.Remediation{}
	}
	return n.describeDamagedMember(n.Unhealthy[0], "it does not recover, though another member on its instance is healthy")
}

// describeDamagedMember returns a wait for an operator. A new instance would not help, because it would get the same
// volume. etcd-manager adds the member again if it starts with an empty volume, but only an operator may discard the old one.
func (n node) describeDamagedMember(member health.UnhealthyMember, why string) action.Remediation {
	instance := n.OnlyInstance()
	reason := condition.Of(condition.MemberDamaged,
		"member", member.Name,
		"etcd", member.Etcd,
		"zone", n.Zone,
		"why", why,
		"volume", member.Volume,
	)
	return action.Remediation{
		Verb:     action.VerbWait,
		Instance: instance.ID,
		Reason:   reason.WithSince(n.unhealthySince(instance)),
	}
}

// reportUnconfirmed keeps waiting, even after the instance's time to recover is over, if the checks do not confirm that the
// instance is broken. Quorate's own connection to it may be down.
func (n node) reportUnconfirmed() action.Remediation {
	if health.IsConfirmedBroken(n.HealthChecks) {
		return action.Remediation{}
	}

	instance := n.OnlyInstance()
	reason := condition.Of(condition.NodeInDoubt, "what", n.unhealthyReason(instance), "doubt", health.DescribeDoubt(n.HealthChecks))
	return action.Remediation{
		Verb:     action.VerbWait,
		Instance: instance.ID,
		Reason:   reason.WithSince(n.unhealthySince(instance)),
	}
}

// terminateUnhealthy terminates a broken instance, unless it already replaces one that a repair terminated.
func (n node) terminateUnhealthy() action.Remediation {
	instance := n.OnlyInstance()
	if n.replacesTerminated(instance) {
		return action.Remediation{}
	}

	failure := fmt.Sprintf("%s, for more than %s", n.unhealthyReason(instance), printable.Duration(n.ReadyLimit()))
	reason := condition.Of(condition.NodeEnded, "failure", failure, "group", n.Ref)
	return action.Remediation{
		Verb:     action.VerbTerminate,
		Instance: instance.ID,
		Reason:   reason.WithSince(n.unhealthySince(instance)),
	}
}

// unhealthySince returns when the instance was first seen unhealthy, or its launch time if that was not recorded.
func (n node) unhealthySince(instance actual.Instance) time.Time {
	if n.Marks.Unhealthy.Instance == instance.ID {
		return n.Marks.Unhealthy.At
	}
	return instance.Launched
}

// reportRepeatedFailure waits for an operator, because the replacement of a terminated instance is broken too.
func (n node) reportRepeatedFailure() action.Remediation {
	instance := n.OnlyInstance()
	failures := fmt.Sprintf("two instances in a row did not recover in %s, %s and now %s: %s",
		n.Zone, n.Marks.Terminated.Instance, instance.ID, n.Problems[0])
	reason := condition.Of(condition.ReplacementsFailing, "failures", failures)
	return action.Remediation{Verb: action.VerbWait, Instance: instance.ID, Reason: reason.WithSince(instance.Launched)}
}
