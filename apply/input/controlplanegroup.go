package input

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// A ControlPlaneGroup holds the facts about one control-plane group.
type ControlPlaneGroup struct {
	Group
	Zone string
	// ZoneDown is set if AWS reports the zone as not available.
	ZoneDown bool
	// Instances are the group's instances, except those that it is terminating or detaching. Their versions are
	// comparable with [Group.Version].
	Instances []actual.Instance
	// Problems lists the problems that keep the node from being ready; empty if it is ready.
	Problems []condition.Condition
	// HealthChecks are the results of the health checks of the instance.
	HealthChecks []health.Check
	Volumes      []actual.EtcdVolume

	// HasVolumes is set if the instance runs with its volumes attached. WaitsToJoin is set if it only waits for etcd-manager to
	// add its members. Members is the number of etcd members on the node, and Unhealthy lists the unhealthy ones.
	HasVolumes, WaitsToJoin bool
	Members                 int
	Unhealthy               []health.UnhealthyMember
	// OtherVersions tells which versions the control-plane nodes of the other groups run: "us-east-1b runs version 6".
	OtherVersions []string
}

// OnlyInstance returns the group's instance, or the zero Instance if it has none or several.
func (g ControlPlaneGroup) OnlyInstance() actual.Instance {
	if len(g.Instances) != 1 {
		return actual.Instance{}
	}
	return g.Instances[0]
}

// RunsUnprovenTemplate reports whether the instance was launched from a new launch template whose rollout has not succeeded yet.
func (g ControlPlaneGroup) RunsUnprovenTemplate(instance actual.Instance) bool {
	return g.IsTemplateUnproven() && instance.Version == g.Version
}

// IsBooting reports whether the instance is within its time to become ready.
func (g ControlPlaneGroup) IsBooting() bool {
	return !g.IsLate(g.OnlyInstance().Launched)
}

// FindPredecessor returns the terminating instance that still has one of the node's etcd volumes, or "".
func (g ControlPlaneGroup) FindPredecessor() string {
	for _, volume := range g.Volumes {
		if volume.InstanceTerminating {
			return volume.AttachedTo
		}
	}
	return ""
}

// IsUnobservable reports whether the node's only problem is that it cannot be observed, which is no evidence that it is broken.
func (g ControlPlaneGroup) IsUnobservable() bool {
	isObserved := func(c condition.Condition) bool { return !c.IsUnobservable() }
	hasFailed := func(c health.Check) bool { return c.Result == health.CheckFailed }
	return !slices.ContainsFunc(g.Problems, isObserved) && !slices.ContainsFunc(g.HealthChecks, hasFailed)
}

// FindStuckVolume returns an etcd volume that has stayed on another instance for too long, and since when it is awaited.
func (g ControlPlaneGroup) FindStuckVolume() (stuck actual.EtcdVolume, since time.Time, found bool) {
	instance := g.OnlyInstance()
	for _, volume := range g.Volumes {
		since = laterOf(instance.Launched, volume.ShutdownBegan)
		isElsewhere := volume.AttachedTo != "" && volume.AttachedTo != instance.ID
		if isElsewhere && !volume.InstanceTerminating && g.Now.Sub(since) >= actual.VolumeMoveLimit {
			return volume, since, true
		}
	}
	return actual.EtcdVolume{}, time.Time{}, false
}

// HasExternalFault reports whether the node fails because of its zone, its group, its volumes or its data, and not its instance.
func (g ControlPlaneGroup) HasExternalFault() bool {
	if len(g.Problems) == 0 {
		return false
	}
	if g.ZoneDown || len(g.Instances) != 1 {
		return true
	}

	_, _, hasStuckVolume := g.FindStuckVolume()
	isCorrupt := slices.ContainsFunc(g.Unhealthy, func(member health.UnhealthyMember) bool { return member.Corrupt })
	return hasStuckVolume || isCorrupt
}

// ControlPlaneGroups returns the control-plane groups that exist and stay, in the order of their zones. in.Health must be set.
func (in Cluster) ControlPlaneGroups() (groups []ControlPlaneGroup) {
	controlPlane := in.Health
	for _, node := range controlPlane.Nodes {
		details, exists := in.Groups[node.Group]
		_, stays := in.Want.Get(node.Group)
		if !exists || !stays {
			continue
		}

		group := ControlPlaneGroup{
			Group:         in.describeGroup(node.Spec),
			Zone:          node.Zone,
			ZoneDown:      details.ZoneDown,
			Problems:      node.Problems,
			HealthChecks:  node.Checks,
			Volumes:       details.Volumes,
			HasVolumes:    node.HasVolumes(),
			WaitsToJoin:   controlPlane.IsWaitingToJoin(node),
			Members:       len(node.Members),
			Unhealthy:     controlPlane.UnhealthyMembers(node),
			OtherVersions: describeOtherVersions(*controlPlane, node),
		}
		if len(node.LedEtcdClusters()) > 0 && in.TransferAttempts(node).Count >= MaxTransferAttempts {
			group.RolloutPending = false // the rollout cannot move etcd leadership off this node, so repairs apply to it
		}

		knownVersions := append(listVersions(group.Marks), group.Version)
		for _, active := range details.ActiveInstances() {
			instance := controlPlane.AWS.Instances[active.ID]
			instance.ID = active.ID // only the ID is known of an instance that is not running
			instance.Version = in.OriginalVersion(node.Group, in.VersionOf(node.Group, instance), knownVersions...)
			group.Instances = append(group.Instances, instance)
		}
		groups = append(groups, group)
	}
	return groups
}

// VersionOf returns the launch template version that a running control-plane instance counts as. After a change of tags or labels in
// place, that is newer than the one that launched it.
func (in Cluster) VersionOf(group topology.Ref, running actual.Instance) string {
	for _, instance := range in.InstancesOf(group) {
		if instance.ID == running.ID && running.Version != "" {
			return cmp.Or(instance.TemplateVersion, running.Version)
		}
	}
	return running.Version
}

// describeOtherVersions returns one phrase per other node, naming the launch template version that it runs.
func describeOtherVersions(controlPlane health.ControlPlane, node health.Node) []string {
	var others []string
	for _, other := range controlPlane.Nodes {
		if version := controlPlane.AWS.Instances[other.Instance].Version; other.Group != node.Group && version != "" {
			others = append(others, fmt.Sprintf("%s runs version %s", other.Zone, version))
		}
	}
	return others
}

// MaxTransferAttempts lets each of the other two members of a usual etcd cluster be tried twice as the new leader.
const MaxTransferAttempts = 4

// RetryTransfer returns what a user must confirm to reset the leadership transfer attempts. stuck reports that all attempts are
// used up.
func RetryTransfer(scope confirm.Scope, node health.Node) (request confirm.Request, stuck bool) {
	request = scope.Request(
		confirm.Retry,
		"try again to move etcd's leadership off "+node.Instance,
		node.Instance,
		confirm.TimeFact(node.Transfers.Last),
	)
	return request, node.Transfers.Count >= MaxTransferAttempts
}

// TransferAttempts returns the attempts to move etcd leadership off the node. Used-up attempts are reset if a user has confirmed
// a retry and the cluster is not paused.
func (in Cluster) TransferAttempts(node health.Node) actual.TransferAttempts {
	retry, stuck := RetryTransfer(in.Confirmations, node)
	if stuck && retry.Confirmed && !in.Paused.IsSet() {
		return actual.TransferAttempts{}
	}
	return node.Transfers
}
