// Package input defines what every operation decides from.
//
// A [Cluster] holds plain values: it has no client, and makes no call. A [Group] is the view of one Auto Scaling group that
// halts, rollbacks and repairs share.
package input

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/actual/watch"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Cluster is the observation, the health, the plan and the mode of one reconcile. No operation changes it.
type Cluster struct {
	actual.Observation
	// Health is that of the observed control plane. It is nil if there is none.
	Health *health.ControlPlane
	// Watch is what the watch says about the observation.
	Watch watch.Result
	// OutageSince is when earlier reconciles began to see a [health.Outage]. It is zero if the last one saw none.
	OutageSince time.Time

	Mode Mode
	// Target is what the operations work towards. Proposed is the target of the manifests, in every mode.
	Target
	Proposed Target
	// Whole is set if Target leaves out unfinished work of the manifests, which goes on waiting. It has that too, so that its groups keep
	// the marks of their rollout.
	Whole *Target
	// Committed is what the manifests ask for. Unlike a target, it has not adopted the drift that is only reported.
	Committed topology.Topology
	// Unplanned is set if the manifests could not be compared with AWS.
	Unplanned bool
	// Paused is the reason why no further step of the plan may start. It is zero if steps may start.
	Paused condition.Condition
	// AwaitsPublicParts is set if the plan publishes a keyset or a secret of a running cluster, and was rendered without it.
	AwaitsPublicParts bool
	// Growth are the changes that add workers or recreate a deleted group although the manifests may not proceed, in order.
	Growth []diff.Change

	// Digest is the SpecDigest of the manifests, so a pause or a confirmation restarts no limit.
	Digest string
	// UntaggedDigest is that of the manifests, with the images that they follow.
	UntaggedDigest string
	Confirmations  confirm.Scope
	// Approved has the rolling update settings of each group, from the last manifests that were allowed to proceed.
	Approved map[topology.Ref]topology.RollingUpdate

	// Stopped is set if the control plane is at zero because the manifests ask for it. One that was scaled by hand is broken.
	Stopped bool
	// Restarts is set if Quorate has scaled the control plane down, for a stop or a restore.
	Restarts bool
	// RestoreStep names the restore of etcd that is in progress. It is zero if there is none.
	RestoreStep topology.Ref
	// RestoredAt is when the last restore began, or zero.
	RestoredAt time.Time
	// Created lists recently created resources that the observation does not contain yet.
	Created creation.Log
	Limits  Limits

	// Dispositions says what the target's plan does with each instance, by ID. [Cluster.WithMode] sets it.
	Dispositions map[string]groupstatus.Disposition
	// Statuses and Machines, by instance ID, are set by [Cluster.WithStatuses]. rollout.Advance adds its validation to Machines, and
	// sets Validations.
	Statuses    groupstatus.ByGroup
	Machines    map[string]groupstatus.Machine
	Validations map[topology.Ref]Validation
	// Unmarked are the protections that only the statuses show to be Quorate's. Their marks are to be written again.
	Unmarked groupstatus.Protections
	// UnmarkedCordons has the instances of which that is true for the cordon.
	UnmarkedCordons []string
}

// WithObservation returns the input with an observation, and the health of its control plane.
func (in Cluster) WithObservation(seen actual.Observation) Cluster {
	in.Observation = seen
	in.Health = nil
	if seen.ControlPlane != nil {
		in.Health = new(health.AssessControlPlane(*seen.ControlPlane, in.Rolling))
	}
	return in
}

// Have returns the resources that AWS has.
func (in Cluster) Have() topology.Topology { return in.Topology }

// MinSize returns the minimum number of instances that a desired group must have once the plan is applied. That differs from the
// manifest's value if a scheduled action sets it.
func (in Cluster) MinSize(want topology.AutoScalingGroup) int {
	change := in.Plan.Change(want.Ref())
	if planned, isGroup := change.Want.(topology.AutoScalingGroup); isGroup && change.Has("min") {
		return planned.Min
	}
	if have, exists := topology.Find[topology.AutoScalingGroup](in.Have(), want.Ref()); exists {
		return have.Min
	}
	return want.Min
}

// ReadMarks returns a group's marks without a halt that a commit or a confirmed retry has ended. It also drops the record of
// terminations if the manifests have changed since, because a commit may have fixed their cause.
func (in Cluster) ReadMarks(group topology.Ref, marks groupstatus.Marks) groupstatus.Marks {
	if marks.Halt == in.EndedHalts[group] {
		marks = marks.WithHalt(groupstatus.Halt{})
	}
	if marks.Terminated.Digest != in.Digest {
		marks.Terminated = groupstatus.Termination{}
	}
	return marks
}

// MarksOf returns the marks that a group had when the plan was made.
func (in Cluster) MarksOf(group topology.Ref) groupstatus.Marks {
	return in.ReadMarks(group, in.Facts.Marks[group])
}

// HasWaitedTooLong reports whether a control-plane node must serve clients again while its replacement waits.
func (in Cluster) HasWaitedTooLong(node health.Node) bool {
	if in.Limits.Stalled {
		return true
	}

	// The cluster's progress clock stands still in a pause or outside a window, so the node's own time counts.
	isOutForLong := !node.Leaving.IsZero() && in.At.Sub(node.Leaving) > in.Rolling[node.Group].ProgressDeadline()
	return isOutForLong && !in.Mode.AppliesPlan()
}

// HasEtcdVolume reports whether an instance had an etcd volume attached when the plan was made.
func (in Cluster) HasEtcdVolume(instance topology.Instance) bool {
	return slices.Contains(slices.Collect(maps.Values(in.Facts.AttachedTo)), instance.ID)
}

// A Target is the desired state of a cluster, with the plan and the settings for reaching it.
type Target struct {
	Want topology.Topology
	Plan diff.Plan
	// Steps are the changes of the plan, in the order that reviewers saw. If nil, [Cluster.WithMode] orders them by zone.
	Steps []order.Step
	// Rolling has the rolling update settings of each group.
	Rolling map[topology.Ref]topology.RollingUpdate
	// SurgeRoom has, for each group that sets no pace, how many more instances the quotas and the subnets can spare, if no other takes any.
	SurgeRoom map[topology.Ref]int
	// Emptying is the confirmation for the load balancers that the plan takes targets from for good. It is zero if there are none.
	// LosingBalancers has their names, each with the zones that it lacks, or with none if it loses all its groups.
	Emptying        confirm.Request
	LosingBalancers map[string][]string
	// StrandedWorkloads are those that the new node labels leave without a node, once a user has confirmed that.
	StrandedWorkloads []string
	// StrandsVolumes is the same for the last worker of a zone in which pods have volumes.
	StrandsVolumes bool
	// EndedHalts has, by group, the halt that the manifests fix, or whose retry a user has confirmed.
	EndedHalts map[topology.Ref]groupstatus.Halt
}

// Expected returns the groups and etcd members that should work now: the desired ones, except for pending member replacements.
func (t Target) Expected() topology.Topology { return t.Plan.BeforeReplacements(t.Want) }

// StaleRead returns a condition that names a resource which Quorate has created but the plan does not know, or zero if there
// is none. Such a plan may mistake references to that resource for foreign ones, so it must not remove or replace anything.
func (t Target) StaleRead(created creation.Log) condition.Condition {
	for _, ref := range slices.SortedFunc(maps.Keys(created), topology.CompareRefs) {
		entry := created[ref]
		_, wanted := t.Want.Get(ref)
		if entry.ID == "" || !wanted {
			continue
		}
		if !t.Plan.IsTeardown() || creation.CanDuplicate(ref.Kind) {
			return creation.NotVisibleUntil(ref, entry)
		}
	}
	return condition.Condition{}
}

// OutdatedInstance returns the instance of a group that the plan replaces, if there is one.
func (t Target) OutdatedInstance(group topology.Ref) (topology.Instance, bool) {
	for _, old := range t.Plan.Change(group).Old {
		if old.Group == group {
			return old.Instance, true
		}
	}
	return topology.Instance{}, false
}

// StepOf returns the step that changes a resource, or the zero Step.
func (t Target) StepOf(ref topology.Ref) order.Step {
	if i := slices.IndexFunc(t.Steps, func(step order.Step) bool { return step.Change.Ref == ref }); i >= 0 {
		return t.Steps[i]
	}
	return order.Step{}
}
