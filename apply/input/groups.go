package input

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Group holds the facts that control-plane and worker groups have in common.
type Group struct {
	Ref  topology.Ref
	Now  time.Time
	Want topology.AutoScalingGroup
	// Err is set if the group could not be observed.
	Err error

	// ReadyWithin is how long an instance may take to become ready; zero means [topology.DefaultReadyWithin].
	ReadyWithin time.Duration
	Spec        health.InstanceSpec
	// Digest is the hash of the manifests.
	Digest string
	Marks  topology.Marks
	// RetryID is the ID with which a user confirms a retry of the group's halted rollout. A rollout halts when it fails.
	RetryID string

	// Desired is the group's desired capacity.
	Desired int
	// Suspended reports that the Launch process is suspended.
	Suspended bool
	// Deleting reports that AWS is deleting the group.
	Deleting bool

	// Version is the launch template version that the group launches. If that is a copy of one in Marks, it is the original.
	Version string
	// Unaccepted is set until Auto Scaling has accepted that version. Refusal is its answer if it never will.
	Unaccepted bool
	Refusal    string
	// Launch is the group's latest attempt to launch an instance. It is read only when instances are missing.
	Launch actual.Launch

	// RolloutPending is set if a rollout that is not blocked is about to replace the group's instances anyway.
	RolloutPending bool
	// HasNewerTemplate is set if the plan that is being applied replaces the current template.
	HasNewerTemplate bool
	Health           Validation
	Limits           GroupLimits
}

// Validation is the result of validating a group's rollout against nodes, pods and checks. It is zero without access to Kubernetes.
type Validation struct {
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

// ReadyLimit returns how long an instance may take to become ready.
func (g Group) ReadyLimit() time.Duration { return cmp.Or(g.ReadyWithin, topology.DefaultReadyWithin) }

// IsLate reports whether a new instance with this launch time should be ready by now.
func (g Group) IsLate(launched time.Time) bool {
	return g.Now.Sub(g.Limits.ReadySince(launched)) >= g.ReadyLimit()
}

// IsTemplateUnproven reports whether the group launches a new launch template version whose rollout has not succeeded yet.
func (g Group) IsTemplateUnproven() bool {
	return g.Marks.RolledFrom.IsSet() && g.Marks.RolledFrom.Version != g.Version
}

// LaunchesFailedTemplate reports whether the group has halted, and has not been rolled back.
func (g Group) LaunchesFailedTemplate() bool {
	return g.Marks.Halt.IsSet() && g.Version == g.Marks.Halt.Version
}

// FailedValidation reports whether the group halted because of unhealthy nodes, pods or checks, so that its new instances must
// be replaced.
func (g Group) FailedValidation() bool { return g.Marks.Halt.IsSet() && g.Health.RollsBack }

// LaunchDeadline returns when failing launches halt the group's rollout. Failures from before it began do not count.
func (g Group) LaunchDeadline() time.Time {
	since := g.Launch.Since
	if g.Launch.MayBeOlder {
		since = g.Limits.WrittenAt
	}
	return laterOf(since, g.Marks.RolledFrom.At).Add(g.ReadyLimit())
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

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

// WorkerGroup holds the facts about one group without etcd members.
type WorkerGroup struct {
	Group
	Instances []health.Worker
	// Needed is how many instances have to be in service.
	Needed int
	// ControlPlaneHealthy is set if the whole control plane works. Otherwise no worker can join, so a failure says nothing about
	// the group.
	ControlPlaneHealthy bool
	// KeepsOldInstances reports that Quorate does not terminate the group's old instances: drainAndTerminate is false.
	KeepsOldInstances bool
	// KeptInRollback has the IDs of the instances that a rollback leaves alone; see [Cluster.IsKeptInRollback].
	KeptInRollback []string
}

// HasReadyNewInstance reports whether an instance of the group's current launch template version is ready.
func (g WorkerGroup) HasReadyNewInstance() bool {
	return slices.ContainsFunc(g.ActiveInstances(), func(worker health.Worker) bool { return worker.New && worker.Ready })
}

// ActiveInstances returns the instances that are neither detached nor terminating.
func (g WorkerGroup) ActiveInstances() []health.Worker {
	return slices.DeleteFunc(slices.Clone(g.Instances), func(worker health.Worker) bool { return worker.Detached || worker.Leaving })
}

// CannotLaunch reports whether the group is below its desired capacity, and its last launch has failed.
func (g WorkerGroup) CannotLaunch() bool {
	return g.Launch.Failure != "" && len(g.ActiveInstances()) < max(g.Desired, 1)
}

// Validations returns the result of validating each group's rollout.
type Validations func(group topology.Ref) Validation

// ControlPlaneGroups returns the control-plane groups that exist and stay, in the order of their zones. in.Health must be set.
func (in Cluster) ControlPlaneGroups(validations Validations) (groups []ControlPlaneGroup) {
	controlPlane := in.Health
	for _, node := range controlPlane.Nodes {
		details, exists := in.Groups[node.Group]
		_, stays := in.Want.Get(node.Group)
		if !exists || !stays {
			continue
		}

		group := ControlPlaneGroup{
			Group:         in.describeGroup(node.Spec, validations(node.Group)),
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
			instance.Version = in.OriginalVersion(node.Group, instance.Version, knownVersions...)
			group.Instances = append(group.Instances, instance)
		}
		groups = append(groups, group)
	}
	return groups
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

// WorkerGroups returns the groups without etcd members that have marks, or lack an instance. in.Health must be set.
func (in Cluster) WorkerGroups(validations Validations) (groups []WorkerGroup) {
	for _, want := range topology.Of[topology.AutoScalingGroup](in.Want) {
		ref := want.Ref()
		details, wasRead := in.Groups[ref]
		if want.Role == topology.ControlPlane || !wasRead {
			continue
		}

		workers := health.AssessWorkers(in.Observation, want, in.Rolling[ref].RecoveryLimit())
		allJoined := !slices.ContainsFunc(workers, func(worker health.Worker) bool { return !worker.Joined })
		isFullSize := in.CountInService(ref) >= in.MinSize(want)
		hasMarks := len(in.Facts.Marks[ref]) > 0
		if allJoined && isFullSize && !hasMarks {
			continue
		}

		groups = append(groups, WorkerGroup{
			Group:               in.describeGroup(want, validations(ref)),
			Instances:           workers,
			Needed:              max(in.MinSize(want), details.Desired),
			ControlPlaneHealthy: in.Health.Ready() && in.Kubernetes.Nodes.Err == nil,
			KeepsOldInstances:   in.Rolling[ref].Held,
			KeptInRollback:      in.listKeptInRollback(ref),
		})
	}
	return groups
}

func (in Cluster) describeGroup(want topology.AutoScalingGroup, validation Validation) Group {
	ref := want.Ref()
	live := in.Groups[ref]
	marks := in.ReadMarks(ref, live.Marks)
	template, _ := topology.Find[topology.LaunchTemplate](in.Want, want.LaunchTemplate)
	have, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)

	return Group{
		Ref:         ref,
		Now:         in.At,
		Want:        want,
		Err:         live.Err,
		ReadyWithin: in.Rolling[ref].RecoveryLimit(),
		Spec: health.InstanceSpec{
			InstanceType:  template.InstanceType,
			Image:         template.Image,
			InstanceGroup: want.Tags[topology.TagGroup],
		},
		Digest:           in.Digest,
		Marks:            marks,
		RetryID:          RetryHalt(in.Confirmations, ref, marks.Halt).ID,
		Desired:          live.Desired,
		Suspended:        live.Suspended,
		Deleting:         live.Deleting,
		Version:          in.OriginalVersion(ref, in.LaunchedVersion(ref, live.Group), listVersions(marks)...),
		Unaccepted:       marks.RolledFrom.IsSet() && in.NeedsAcceptance(ref, live.Group),
		Launch:           live.Launch,
		RolloutPending:   in.isAboutToRoll(want, marks),
		HasNewerTemplate: in.Mode.AppliesPlan() && want.Template != have.Template && want.BootFilesPending == "",
		Health:           validation,
		Limits:           in.Limits.Groups[ref],
	}
}

// listVersions returns the launch template versions that the marks name, the good ones first.
func listVersions(marks topology.Marks) []string {
	return []string{marks.Halt.LastGoodVersion, marks.RolledFrom.Version, marks.Halt.Version}
}
