package disruption

import (
	"slices"
	"strconv"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// NeedsGate reports whether a change to an existing control-plane group must wait for its zone's turn and for the quorum gate,
// the check that etcd keeps its quorum without the group's node. Every such change must, except those that applyHarmless lists.
func NeedsGate(change diff.Change) bool {
	want, wanted := change.Want.(topology.AutoScalingGroup)
	have, exists := change.Have.(topology.AutoScalingGroup)
	if !wanted || !exists || change.Effect == diff.Forbid {
		return false
	}
	if want.Role != topology.ControlPlane && have.Role != topology.ControlPlane {
		return false
	}

	// Ignore the removal of the cluster's own Classic load balancer. It is detached by the separate step that deletes it.
	want.ClassicLoadBalancers = topology.SortRefs(slices.Concat(want.ClassicLoadBalancers, ownedClassicELBs(have)))
	if change.Relabels() {
		have.Template = want.Template // the running node lacks at most its tags and labels
	}
	return change.Effect != diff.InPlace || !cmp.Equal(applyHarmless(have, want), want, cmpopts.EquateEmpty())
}

// applyHarmless returns have with those changes from want that cannot disrupt a control-plane group. It is an allowlist: a
// change to any field that is not named here needs the quorum gate.
func applyHarmless(have, want topology.AutoScalingGroup) topology.AutoScalingGroup {
	next := AttachBalancers(have, want)
	next.Tags = want.Tags
	next.Metrics = want.Metrics
	next.ProtectFromScaleIn = want.ProtectFromScaleIn

	// Only new instances read the boot files in the state store. A change that running instances need comes with a new template.
	next.BootFiles = want.BootFiles
	next.BootFilesPending = want.BootFilesPending
	next.KubernetesVersion = want.KubernetesVersion

	// Suspending a process is harmless. Resuming one is not.
	suspended := slices.Concat(have.SuspendedProcesses, want.SuspendedProcesses)
	slices.Sort(suspended)
	next.SuspendedProcesses = slices.Compact(suspended)

	// These describe what was observed, and are never written.
	next.Follows = want.Follows
	next.BootHash = want.BootHash
	next.FormerTags = want.FormerTags
	next.Ownership = want.Ownership
	return next
}

func ownedClassicELBs(group topology.AutoScalingGroup) []topology.Ref {
	return slices.DeleteFunc(slices.Clone(group.ClassicLoadBalancers), func(ref topology.Ref) bool {
		return ref.Kind != topology.KindClassicELB
	})
}

// AttachBalancers returns have with the target groups and Classic load balancers of want added, and none removed. It also turns off the
// ELB health check unless want has it, because a new load balancer could otherwise make Auto Scaling replace instances.
func AttachBalancers(have, want topology.AutoScalingGroup) topology.AutoScalingGroup {
	have.TargetGroups = topology.SortRefs(slices.Concat(have.TargetGroups, want.TargetGroups))
	have.ClassicLoadBalancers = topology.SortRefs(slices.Concat(have.ClassicLoadBalancers, want.ClassicLoadBalancers))
	have.BalancerHealth = have.BalancerHealth && want.BalancerHealth
	return have
}

// AddCapacity returns have with those changes from want that let it launch more instances from its current launch template.
// empty says whether the group has no instances. A control-plane group is changed only if it is empty, because a launch then
// restores an etcd member instead of adding one.
func AddCapacity(have, want topology.AutoScalingGroup, empty bool) topology.AutoScalingGroup {
	isControlPlane := want.Role == topology.ControlPlane || have.Role == topology.ControlPlane
	if isControlPlane && !empty {
		return have
	}
	if want.Role == topology.ControlPlane && !slices.Equal(want.Zones, have.Zones) {
		return have // the group is changing zones, and its etcd volumes are in the other one
	}

	have.Min = max(have.Min, want.Min)
	have.Max = max(have.Max, want.Max)
	have.SuspendedProcesses = slices.DeleteFunc(slices.Clone(have.SuspendedProcesses), func(process string) bool {
		isSafeToResume := empty || process == "Launch"
		return isSafeToResume && !slices.Contains(want.SuspendedProcesses, process)
	})

	if empty {
		have.Min = want.Min
		have.Max = want.Max
	}
	if empty && have.WarmPool.IsZero() { // AWS allows no spot instances together with a warm pool
		have.Mixed = want.Mixed
	}
	return have
}

// ChangesKubernetesVersion reports whether the change makes an existing group launch a different Kubernetes version.
func ChangesKubernetesVersion(change diff.Change) bool {
	want, wanted := change.Want.(topology.AutoScalingGroup)
	have, exists := change.Have.(topology.AutoScalingGroup)
	return wanted && exists && want.KubernetesVersion != have.KubernetesVersion
}

// ChangesEtcdVersion reports whether the change tells etcd-manager to run another version of etcd.
func ChangesEtcdVersion(change diff.Change) bool {
	from, to := change.EtcdVersions()
	return from != to
}

// AddsEtcdMembers reports whether the change grows an existing etcd cluster: it extends the member list on a volume, or
// raises the count that etcd-manager reads.
func AddsEtcdMembers(change diff.Change) bool {
	if have, exists := change.Have.(topology.Volume); exists {
		want, _ := change.Want.(topology.Volume)
		return len(want.Members) > len(have.Members)
	}

	return change.Ref.Kind == topology.KindStoreFile && slices.ContainsFunc(change.Fields, raisesMemberCount)
}

// raisesMemberCount reports whether a field of a state store file is etcd-manager's member count, and grows.
func raisesMemberCount(field diff.FieldChange) bool {
	if field.Setting != "memberCount" {
		return false
	}

	// A value that is no number, as when the file is new or the setting is removed, is not the count of an existing cluster.
	want, err := strconv.Atoi(field.Want)
	if err != nil {
		return false
	}
	have, err := strconv.Atoi(field.Have)
	if err != nil {
		return false
	}
	return want > have
}

// IsIrreversible reports whether a change cannot be undone: it moves control-plane nodes or API servers to a newer minor
// version of Kubernetes, or etcd to another version. The older software cannot read what the newer one has stored.
func IsIrreversible(change diff.Change) bool {
	if change.Effect == diff.Forbid {
		return false
	}

	want, _ := change.Want.(topology.AutoScalingGroup)
	if want.Role != topology.ControlPlane && want.Role != topology.APIServer {
		return ChangesEtcdVersion(change)
	}

	// An unknown target gives zero, so no version is older, and the change does not count as an upgrade.
	targetMinor, _ := topology.MinorVersion(want.KubernetesVersion)
	isOlder := func(version string) bool {
		minor, known := topology.MinorVersion(version)
		return known && minor < targetMinor
	}

	// The group may have its new template already, and still run old instances.
	have, _ := change.Have.(topology.AutoScalingGroup)
	runsOlder := slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool { return isOlder(old.KubernetesVersion) })
	return isOlder(have.KubernetesVersion) || runsOlder
}
