package input

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Stored is what the state store has for [Cluster.WithStatuses].
type Stored struct {
	Statuses groupstatus.ByGroup
	// IsLost is set if the state store was read, and has no record at all.
	IsLost bool
	// IsValidated reports whether the instance with this ID has passed the rollout's validation, or needs none.
	IsValidated func(id string) bool
	// IsCanaryLost computes [GroupLimits.CanaryLost].
	IsCanaryLost func(Cluster, topology.Ref) bool
}

// WithStatuses returns the input with the status of each group, advanced by its observation.
func (in Cluster) WithStatuses(stored Stored) Cluster {
	in = in.WithMachines(stored.IsValidated)

	in.Statuses = groupstatus.ByGroup{}
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		previous := stored.Statuses[ref]
		if previous.IsZero() && !in.Facts.Marks[ref].IsSet() && !in.isRelabeling(ref) {
			continue
		}

		var want groupstatus.Revision
		if in.HasUsablePlan() {
			want = in.revisionOf(in.Committed, in.CommittedGroup(ref))
		}
		if next := groupstatus.Advance(previous, in.observeGroup(group, stored), want, in.At); !next.IsZero() {
			in.Statuses[ref] = next
		}
	}

	// Deleting a group in AWS does not end its halt.
	for ref, previous := range stored.Statuses {
		_, exists := in.Have().Get(ref)
		_, isWanted := in.Committed.Get(ref)
		_, hasEnded := in.EndedHalts[ref]
		isReleased := in.Mode.AppliesPlan() && (hasEnded || !isWanted)
		if left := previous.WithoutGroup(); !exists && !isReleased && !left.IsZero() {
			in.Statuses[ref] = left
		}
	}
	return in.withOwnCordons().withOwnProtections()
}

func (in Cluster) observeGroup(group topology.AutoScalingGroup, stored Stored) groupstatus.Observation {
	ref := group.Ref()
	previous := stored.Statuses[ref]
	members := in.ListMembers(ref)
	hasGivenUpNode := in.Mode.AppliesPlan() && stored.IsCanaryLost(in, ref)

	isConfirmed := in.Mode.AppliesPlan() && RetryLostAttempt(in.Confirmations, previous).Confirmed
	mayBeLost := stored.IsLost || (!previous.LostAt.IsZero() && !isConfirmed)

	return groupstatus.Observation{
		Marks:          in.Facts.Marks[ref],
		Launches:       in.revisionOf(in.Have(), group),
		Version:        in.LaunchedVersion(ref, in.Groups[ref].Group),
		IsRolledBack:   in.IsRolledBack(ref),
		Desired:        in.Facts.Desired[ref],
		Members:        members,
		Protected:      in.listProtected(ref),
		Cordons:        in.listCordons(ref),
		Shrinks:        len(in.Proposed.Plan.Change(ref).Surplus()) > 0,
		AwaitsInstance: len(members) < in.Facts.Desired[ref] || hasGivenUpNode,
		CannotJoin:     in.cannotJoin(group, previous.BootCanary),
		IsUnobserved:   in.Health == nil,
		EndedHalt:      in.EndedHalts[ref],
		IsRecordLost:   stored.IsLost,
		NeedsRecord:    mayBeLost && in.IsInAttempt(ref),
	}
}

func (in Cluster) revisionOf(cluster topology.Topology, group topology.AutoScalingGroup) groupstatus.Revision {
	if in.Unplanned {
		return groupstatus.Revision{Template: group.Template} // the boot files were not read
	}
	return groupstatus.Revision{Template: group.Template, Boot: revision.Boot(cluster, group)}
}

// IsInAttempt reports whether a group is in the middle of a change that the manifests still ask for.
func (in Cluster) IsInAttempt(group topology.Ref) bool {
	marks := in.MarksOf(group)
	hasBegun := marks.RolledFrom.IsSet() || marks.Round.IsSet()
	if !in.HasUsablePlan() {
		return hasBegun || in.isRelabeling(group)
	}

	change := in.Proposed.Plan.Change(group)
	relabels := slices.ContainsFunc(change.Relabeled, func(instance diff.RelabeledInstance) bool {
		return instance.Relabel.IsPending() && instance.GetsNewLabels
	})
	replacesOnRequest := hasBegun && slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool {
		isOnlyExtra := old.Surplus || old.IsSurge()
		return old.Template == in.CommittedGroup(group).Template && !isOnlyExtra
	})

	hasInstances := in.Facts.Desired[group] > 0
	isSuperseded := in.IsRevert(group) || in.HasNewerTemplate(group)
	triesTemplate := in.HasUnfinishedRollout(group) && hasInstances && !isSuperseded
	return change.Effect != diff.Delete && (relabels || replacesOnRequest || triesTemplate)
}

func (in Cluster) isRelabeling(group topology.Ref) bool {
	return slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool {
		return instance.Relabel.IsPending() && instance.Owner() == group && !instance.IsGone()
	})
}

// ListMembers describes the active instances of a group.
func (in Cluster) ListMembers(group topology.Ref) (members []groupstatus.Member) {
	isPredecessor := map[string]bool{}
	for _, old := range in.Proposed.Plan.Change(group).Old {
		isPredecessor[old.ID] = !old.Outdated
	}

	for _, instance := range topology.ActiveInstances(group, in.Instances) {
		members = append(members, groupstatus.Member{
			Template:      instance.Template,
			Launched:      instance.Launched,
			Readiness:     in.Machines[instance.ID].Readiness,
			IsPredecessor: isPredecessor[instance.ID],
		})
	}
	return members
}

// WithMachines returns the input with the status of each instance. isValidated is [Stored.IsValidated].
func (in Cluster) WithMachines(isValidated func(id string) bool) Cluster {
	hasFailingPod := map[string]bool{} // by node
	for _, pod := range in.Kubernetes.Pods {
		if pod.PerNode && pod.Critical && pod.Problem != "" {
			hasFailingPod[pod.Node] = true
		}
	}

	in.Machines = map[string]groupstatus.Machine{}
	for _, instance := range in.Instances {
		node := in.Kubernetes.Nodes.ByInstance[instance.ID]
		machine := groupstatus.Machine{IsUnvalidated: in.Kubernetes.Nodes.HasAccess && !isValidated(instance.ID)}

		switch {
		case !in.hasReadyNode(instance):
			limit := in.Rolling[instance.Owner()].RecoveryLimit()
			machine.HasFailed = groupstatus.IsLate(cmp.Or(node.Since, instance.Launched), limit, in.At)
		case !machine.IsUnvalidated:
			machine.Readiness = groupstatus.Validated // a pod that fails on it may have failed before the rollout
		case !hasFailingPod[node.Name]:
			machine.Readiness = groupstatus.Ready
		}
		in.Machines[instance.ID] = machine
	}
	return in
}

// hasReadyNode reports whether an instance is a Ready node. Without access to Kubernetes, it is enough that it is in service.
func (in Cluster) hasReadyNode(instance topology.Instance) bool {
	if instance.IsGone() {
		return false
	}

	nodes := in.Kubernetes.Nodes
	switch {
	case instance.Role == topology.ControlPlane && in.Health != nil:
		node := in.Health.Node(instance.Group)
		return node.Instance == instance.ID && node.Ready()
	case nodes.HasAccess && instance.Role != topology.Bastion:
		return nodes.ByInstance[instance.ID].Ready
	}
	return instance.InService()
}

// cannotJoin reports whether something other than its template keeps a new node of the group from working.
func (in Cluster) cannotJoin(group topology.AutoScalingGroup, canary groupstatus.BootCanary) bool {
	switch {
	case in.Health == nil:
		return false
	case in.Health.ReadOnly():
		return true
	case group.Role != topology.ControlPlane:
		return in.Kubernetes.Nodes.Err != nil
	}
	return in.Groups[group.Ref()].ZoneDown || in.hasVolumeOnPredecessor(group, canary)
}

// hasVolumeOnPredecessor reports whether an earlier instance still has one of the group's etcd volumes. The canary's own instances
// do not count. Otherwise each recycled one would start the time limit again.
func (in Cluster) hasVolumeOnPredecessor(group topology.AutoScalingGroup, canary groupstatus.BootCanary) bool {
	node := in.Health.Node(group.Ref())

	hasBegun := !canary.Since.IsZero() && canary.Template == group.Template
	isCanary := map[string]bool{}
	for _, instance := range in.Instances {
		isCanary[instance.ID] = instance.Template == canary.Template && hasBegun && !instance.Launched.Before(canary.Since)
	}
	isCanary[node.Instance] = true

	for _, member := range node.Members {
		for _, attachment := range in.Health.AWS.Volumes[member.Volume].Attachments {
			if !isCanary[attachment.Instance] {
				return true
			}
		}
	}
	return false
}
