package etcd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// The step of a node's first volume gives all its members new, empty volumes (docs/development/design.md#members-of-etcd):
//
//  1. [AdmitReplacement]. The node is then taken out of service, once etcd keeps its quorum without it.
//  2. [StopGroup] and [TerminateMembers].
//  3. [RetireVolumes]. Until then, a revert restores the old members.
//  4. [AddMembers].
//
// After a crash before stage 3, the next plan has the same step. After stage 3, it has the remaining creations and changes.
//
// Since v3.0.20260531, etcd-manager removes a member that has been unhealthy for a minute if a peer of the same name has an empty
// volume, and then adds that peer. It needs three or more members on one version of etcd, a healthy majority, and exactly one
// such peer.
//
// Replacements come before rollouts, because a dead node keeps the gate closed for all others. A group that stays launches from
// its current template, and gets a new one afterwards, with its own rollback. That a new member has yet to join is read from AWS,
// because a stored member list could be outdated and hide a loss of quorum. Encryption is never removed: in an account that
// encrypts by default, that would never end.

const (
	gib = 1 << 30
	// walReserve is the disk space that etcd needs beside its database: five WAL files of 64 MB, one in preparation, and raft
	// snapshots.
	walReserve = gib / 2
)

// AdmitReplacement waits or fails if the new member could not join, or could not hold the data.
func AdmitReplacement(plan diff.Plan, current health.ControlPlane, group topology.Ref) action.Decision {
	for _, change := range plan.ReplacedVolumes(group) {
		want, _ := change.Want.(topology.Volume)
		for _, report := range current.Etcd {
			if report.Name != want.EtcdCluster {
				continue
			}
			if len(report.Versions) > 1 { // etcd-manager replaces no member then
				versions := strings.Join(report.Versions, " and ")
				return action.Wait(condition.Of(condition.EtcdUpgrades, "etcd", report.Name, "versions", versions))
			}

			least := minVolumeGiB(report)
			if change.Has("sizeGiB") && int64(want.SizeGiB) < least {
				tooSmall := condition.Of(condition.VolumeTooSmall, "etcd", report.Name, "size", want.SizeGiB, "least", least)
				return action.Decision{Failure: tooSmall}
			}
		}
	}
	return action.Do(action.ConfirmCommit{})
}

// minVolumeGiB returns the size of the smallest volume that can hold a member of the etcd cluster.
func minVolumeGiB(report etcdstatus.Report) int64 {
	var largest int64
	for _, size := range report.Sizes {
		largest = max(largest, size.File)
	}

	// A defragmentation, or a snapshot from the leader, needs room for a second copy.
	needed := 2*largest + walReserve
	return (needed + gib - 1) / gib
}

// StopGroup keeps the group from launching another instance for the old volumes.
func StopGroup(replacement diff.MemberReplacement) action.Decision {
	return action.Do(action.SetDesiredToZero{Group: replacement.From.Name})
}

// TerminateMembers terminates the instances of the stopped group. isDown says that none of their members works. In a zone that
// is down, a termination may fail for hours, and [ListStaleInstances] finds the instance later.
func TerminateMembers(stopped actual.Group, isDown bool) action.Decision {
	var terminations []action.Action
	for _, instance := range stopped.Instances {
		inGroup := topology.IsActiveLifecycle(instance.Lifecycle)
		terminations = append(terminations, action.Terminate{Instance: instance.ID, InGroup: inGroup})
	}

	if isDown {
		return action.Do(action.BestEffort(terminations))
	}
	return action.Do(terminations...)
}

// RetireVolumes retires the volumes of the old members, and records on them which instances may still run those.
func RetireVolumes(in input.Cluster, replacement diff.MemberReplacement, stopped actual.Group, commit string) action.Decision {
	var instances []string
	for _, instance := range stopped.Instances {
		instances = append(instances, instance.ID)
	}

	var decision action.Decision
	for _, change := range in.Plan.ReplacedVolumes(replacement.From.Ref()) {
		old, _ := change.Have.(topology.Volume)
		decision.Actions = append(decision.Actions, action.RetireVolume{
			Volume: old,
			ID:     in.Bindings[change.Ref],
			Reason: fmt.Sprintf("member %s was replaced by commit %.10s", old.Member, commit),
			Tags:   topology.Tags{topology.TagRetiredInstance: strings.Join(instances, " ")},
		})
	}
	return decision
}

// AddMembers creates the new volumes, and starts the group with the launch template that is known to work. It does not leave
// that to the next plan, so that a pause or the end of a maintenance window cannot leave the control plane one node short.
func AddMembers(plan diff.Plan, replacement diff.MemberReplacement, ids topology.Bindings) (decision action.Decision) {
	for _, change := range plan.ReplacedVolumes(replacement.From.Ref()) {
		decision.Actions = append(decision.Actions, action.Create{Resource: change.Want})
	}

	rejoins := condition.Of(condition.MemberRejoins, "from", replacement.From.Zones[0], "to", replacement.To.Zones[0])
	if replacement.To.Name != replacement.From.Name {
		return decision.Then(action.Do(action.Create{Resource: replacement.To})).ThenWait(rejoins)
	}

	start := action.StartGroup{Group: replacement.From, Min: 1}
	if !slices.Equal(replacement.To.Subnets, replacement.From.Subnets) {
		for _, subnet := range replacement.To.Subnets {
			id, exists := ids.ID(subnet)
			if !exists {
				return decision.ThenWait(condition.Of(condition.NotShownYet, "what", subnet))
			}
			start.SubnetIDs = append(start.SubnetIDs, id)
		}
	}
	return decision.Then(action.Do(start)).ThenWait(rejoins)
}

// RestartIfNeeded starts a group that an earlier attempt has left at zero, if the gate has closed since. Its members may be
// needed for quorum.
func RestartIfNeeded(replacement diff.MemberReplacement, verdict *quorum.Verdict) action.Decision {
	if replacement.From.Min > 0 || verdict == nil || verdict.Answer == quorum.Proceed {
		return action.Decision{}
	}
	return action.Do(action.StartGroup{Group: replacement.From, Min: 1})
}

// A StaleInstance still runs, although its etcd members were replaced.
type StaleInstance struct {
	Terminate action.Terminate
	// IfRefused makes its group launch a replacement anyway.
	IfRefused action.Decision
	Reason    condition.Condition
}

// ListStaleInstances returns the instances that AWS could not terminate when their members were replaced.
func ListStaleInstances(in input.Cluster) (all []StaleInstance) {
	for _, instance := range in.Instances {
		ranOnIt := func(v topology.RetiredVolume) bool { return slices.Contains(strings.Fields(v.Instance), instance.ID) }
		if instance.State == "shutting-down" || !slices.ContainsFunc(in.Facts.RetiredVolumes, ranOnIt) {
			continue
		}

		inGroup := !instance.Group.IsZero() && topology.IsActiveLifecycle(instance.Lifecycle)
		stale := StaleInstance{
			Terminate: action.Terminate{Instance: instance.ID, InGroup: inGroup},
			Reason:    condition.Of(condition.StaleInstance, "instance", instance.ID, "zone", instance.Zone),
		}
		if _, wanted := in.Want.Get(instance.Group); wanted && inGroup {
			stale.IfRefused = action.Do(action.DetachInstance{Group: instance.Group.Name, Instance: instance.ID})
		}
		all = append(all, stale)
	}
	return all
}
