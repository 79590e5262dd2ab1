package input

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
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
	Marks  groupstatus.Marks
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
	// HasNewerTemplate is set if the plan that is being applied replaces the current template with one that may fix it.
	HasNewerTemplate bool
	// HasForeignTemplate is set if another client has replaced the template that the rollout wrote.
	HasForeignTemplate bool
	Health             Validation
	BootCanary         groupstatus.BootCanary
	Limits             GroupLimits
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
	// Workload is set if HaltCause is that it fails only on the new nodes. HasRecovered is set once that is over.
	Workload     string
	HasRecovered bool

	// Superseded has the IDs of the workers that the commit reverts or fixes, or that other steps wait for, and Failed those of the
	// old workers that are down. HasFailingTemplate is set if the latter point to their launch template.
	Superseded, Failed []string
	HasFailingTemplate bool
	// SharedHalt is a halted group whose edit this one has got too, and has not proved.
	SharedHalt topology.Ref
}

// ReadyLimit returns how long an instance may take to become ready.
func (g Group) ReadyLimit() time.Duration { return cmp.Or(g.ReadyWithin, topology.DefaultReadyWithin) }

// IsLate reports whether a new instance with this launch time should be ready by now.
func (g Group) IsLate(launched time.Time) bool {
	return groupstatus.IsLate(g.BootCanary.ReadySince(launched), g.ReadyLimit(), g.Now)
}

// IsTemplateUnproven reports whether the group launches a new launch template version whose rollout has not succeeded yet.
func (g Group) IsTemplateUnproven() bool {
	return g.Marks.RolledFrom.IsSet() && g.Marks.RolledFrom.Version != g.Version
}

// FailedValidation reports whether the group halted because of unhealthy nodes, pods or checks, so that its new instances must
// be replaced.
func (g Group) FailedValidation() bool { return g.Marks.IsHalted && g.Health.RollsBack }

// LaunchDeadline returns when failing launches halt the group's rollout. Failures from before it began do not count.
func (g Group) LaunchDeadline() time.Time {
	since := g.Launch.Since
	if g.Launch.MayBeOlder {
		since = g.BootCanary.WrittenAt
	}
	return laterOf(since, g.Marks.RolledFrom.At).Add(g.ReadyLimit())
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// DetailsOf returns the details of a group. If an autoscaler has canceled a failed launch that a rollout needs, they show the group
// as it was before: short of an instance, and unable to launch it.
func (in Cluster) DetailsOf(group topology.Ref) actual.GroupDetails {
	details := in.Groups[group]
	if in.HasCanceledLaunch(group) {
		details.Launch = details.LastLaunch()
		details.Desired = in.askedCapacity(group)
	}
	return details
}

// HasCanceledLaunch reports whether a group's desired capacity was lowered after a launch that its rollout needs has
// failed, or has produced no node.
func (in Cluster) HasCanceledLaunch(group topology.Ref) bool {
	details := in.Groups[group]
	hasFailed := details.LastLaunch().Failure != "" || (details.Err == nil && in.Statuses[group].BootCanary.ExceedsJoinTime(in.At))
	return hasFailed && details.Desired < in.askedCapacity(group)
}

// askedCapacity returns the desired capacity that the rollout of a group needs, with its surge. It is zero outside a rollout.
func (in Cluster) askedCapacity(group topology.Ref) int {
	capacity := in.Limits.Groups[group].Capacity
	if in.Facts.Marks[group].Surge.Count > 0 && capacity > 0 && !in.HaltOf(group).IsSet() {
		return capacity + 1
	}
	return capacity
}

func (in Cluster) describeGroup(want topology.AutoScalingGroup) Group {
	ref := want.Ref()
	live := in.DetailsOf(ref)
	marks := in.ReadMarks(ref, live.Marks)
	template, _ := topology.Find[topology.LaunchTemplate](in.Want, want.LaunchTemplate)
	have, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	launched := in.LaunchedVersion(ref, live.Group)

	// An attempt without its record has nothing to be compared with.
	validation := in.Validations[ref]
	validation.Unvalidated = validation.Unvalidated || !in.Statuses[ref].LostAt.IsZero()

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
		Digest:             in.Digest,
		Marks:              marks,
		RetryID:            RetryHalt(in.Confirmations, ref, marks.Halt).ID,
		Desired:            live.Desired,
		Suspended:          live.Suspended,
		Deleting:           live.Deleting,
		Version:            in.OriginalVersion(ref, launched, listVersions(marks)...),
		Unaccepted:         marks.RolledFrom.IsSet() && in.NeedsAcceptance(ref, live.Group),
		Launch:             live.Launch,
		RolloutPending:     in.isAboutToRoll(want, marks),
		HasNewerTemplate:   in.HasNewerTemplate(ref),
		HasForeignTemplate: in.hasForeignTemplate(have, marks.RolledFrom),
		Health:             validation,
		BootCanary:         in.Statuses[ref].BootCanary,
		Limits:             in.Limits.Groups[ref],
	}
}

// listVersions returns the launch template versions that the marks name, the good ones first.
func listVersions(marks groupstatus.Marks) []string {
	return []string{marks.Halt.LastGoodVersion, marks.RolledFrom.Version, marks.Halt.Version}
}
