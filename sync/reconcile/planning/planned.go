package planning

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// Planned is a plan, with the desired and the observed state that it was computed from.
type Planned struct {
	// Cluster is the plan's target: what the manifests describe, or an intermediate upgrade step, which is one Kubernetes minor
	// version on the way to theirs.
	Cluster desired.Cluster
	// SpecDigest identifies the manifests, also if Cluster is an intermediate upgrade step.
	SpecDigest string
	// Accepted are the settings of the last manifests that were allowed to proceed, or zero.
	Accepted desired.Settings
	// Pauses are the records of quorate pause, as the plan has read them.
	Pauses state.Pauses
	// State is what AWS had at the time At, when its observation started.
	State actual.State
	At    time.Time

	Plan  diff.Plan
	Steps []order.Step
	// Compared is set if kops accepted the manifests, and they do not delete the cluster. State then also has the files of the state
	// store, and Comparison is what it was compared with.
	Compared   bool
	Comparison Comparison
	// Confirmations has the requests for a user's confirmation, both confirmed and unconfirmed.
	Confirmations *confirm.Ledger

	// Identity is the result of checking the cluster's account, region, VPC and etcd volumes.
	Identity identity.Result
	Restore  restore.State
	// Rotation is the state of the key rotation. It is zero unless Compared is set.
	Rotation rotation.Decision
	// Nodes are those that the plan was made from, for the later stages of its reconcile.
	Nodes actual.Nodes
	// ControlPlane is the one that the steps were ordered by, or nil if it was not observed.
	ControlPlane *health.ControlPlane
	// Drift has the differences that no commit asked for. It is nil if the manifests were not compared with AWS.
	Drift *drift.Report
	// KopsDrift is set if a newer kops than Git asks for has written the state store.
	KopsDrift condition.Condition
	// Images has the AMI of each group. ImageWait is why their automatic updates must wait, or zero.
	Images    pinning.Images
	ImageWait condition.Condition
	// UpgradeSteps are the Kubernetes versions between the running one and the desired one, by minor version.
	UpgradeSteps map[int]string

	// FirstPlan explains the likely cause of each change. It is nil unless the cluster exists in AWS, and Quorate has never
	// applied it.
	FirstPlan *render.FirstPlan
	// Rollout describes how the plan replaces instances.
	Rollout render.Rollout
	// Cost is zero if the planner has no prices.
	Cost prices.Comparison
	// Warnings do not block the plan. They come from checks such as the preflight and the dry-run eviction of pods.
	Warnings []string
	// Blockers are the Warnings that a rollout would wait for.
	Blockers []string
	// Overridden are the preflight failures that a user has chosen to ignore, with quorate.dev/confirm.
	Overridden []string

	inventory         diff.Inventory                    // the resources that the cluster is proven to own
	orderedBy         order.Status                      // the group statuses that Steps is sorted by
	incomplete        bool                              // AWS omitted something, or Kubernetes did not respond
	stranded          condition.Condition               // the volumes or workloads that would be left without a node, until that is confirmed
	strandedWorkloads []string                          // those for which that is confirmed
	strandsDisk       bool                              // and for volumes
	prices            prices.Region                     // those of the cluster's region, or zero
	emptying          confirm.Request                   // see [input.Target.Emptying]
	losing            map[string][]string               // see [input.Target.LosingBalancers]
	surgeRoom         map[topology.Ref]int              // see [input.Target.SurgeRoom]
	endedHalts        map[topology.Ref]groupstatus.Halt // the halted rollouts that may resume, by group
	untagged          groupstatus.ByGroup               // the halts that no tag shows, because the record or the group is lost

	whole *input.Target // see [input.Cluster.Whole]

	upkeep upkeep.Facts // see [Planned.UpkeepFacts]

	isLimited        bool // see [Planned.IsLimited]
	takesBackEdits   bool // see [Planned.AsRevert]
	replacesDeadNode bool // a control-plane node is replaced now, although the quorum gate is closed
	knowsDrifted     bool // the nodes that Karpenter means to replace are known
}

// A Comparison is the desired side of a diff. Unlike the topology of [Planned.Cluster], Want has not adopted any drift.
type Comparison struct {
	Policy diff.Policy
	Want   topology.Topology
}

// Input converts the plan into the input of the operations, which still needs its mode. manifests differs from p.Cluster while an
// upgrade goes through an intermediate Kubernetes version.
func (p Planned) Input(manifests desired.Cluster) input.Cluster {
	isPublished := func(secret topology.Ref) bool { return p.Plan.Change(secret).Effect == diff.Create }

	return input.Cluster{
		AwaitsPublicParts: p.State.HasControlPlane() && slices.ContainsFunc(p.Cluster.ChangedSecrets, isPublished),

		Observation: actual.Observation{At: p.At, State: p.State},
		Target: input.Target{
			Want:              p.Cluster.Topology,
			Plan:              p.Plan,
			Steps:             p.Steps,
			Rolling:           p.rollingSettings(),
			Emptying:          p.emptying,
			LosingBalancers:   p.losing,
			StrandsVolumes:    p.strandsDisk,
			SurgeRoom:         p.surgeRoom,
			StrandedWorkloads: p.strandedWorkloads,
			EndedHalts:        p.endedHalts,
		},
		Whole:          p.whole,
		Statuses:       p.untagged,
		Committed:      p.Comparison.Want,
		Paused:         p.Pause(),
		OutageSince:    p.Restore.Log.Etcd.OutageSince,
		Digest:         manifests.SpecDigest,
		UntaggedDigest: strings.Join(append([]string{manifests.UntaggedDigest}, p.Cluster.FollowedAMIs()...), " "),
		Confirmations:  manifests.Confirmations(),
		Approved:       p.Accepted.Rolling,
		Stopped:        p.Stopped(),
		Created:        p.Identity.Identity.Created,
	}
}

// Pause returns a condition if the cluster is paused, by annotation or by quorate pause, and otherwise zero.
func (p Planned) Pause() condition.Condition {
	if why := p.Cluster.Policy.Paused; why != "" {
		return p.Cluster.Policy.PausedBy.Advise(condition.Of(condition.Paused, "why", why, "cluster", p.Cluster.Name), p.Cluster.Name)
	}
	return condition.Condition{}
}

// Stopped reports whether the control plane is scaled to zero because the current manifests, or the last ones that were allowed
// to proceed, ask for that.
func (p Planned) Stopped() bool {
	return (p.Cluster.Policy.Stopped || p.Accepted.Stopped) && p.State.IsScaledToZero()
}

// IsDeleted reports whether the cluster's deletion is complete.
func (p Planned) IsDeleted() bool {
	return p.Plan.IsTeardown() && p.Plan.Empty() && len(p.Plan.Instances) == 0
}

// Halted reports whether a rollout has halted, and neither the manifests nor a confirmation resume it.
func (p Planned) Halted() bool { return p.Input(p.Cluster).Halt().IsSet() }

// IsIrreversible reports whether a change is in progress that a revert cannot undo, such as an upgrade of Kubernetes.
func (p Planned) IsIrreversible() bool {
	return p.Plan.Rotation.IsSet() || (p.Drift != nil && p.Drift.Irreversible)
}

// OnlyAddsCapacity reports whether the manifests ask for nothing but larger worker groups. During a restore that is unknown,
// because the plan leaves out rollouts.
func (p Planned) OnlyAddsCapacity() bool { return !p.Restore.IsActive() && p.Plan.OnlyAddsCapacity() }

// StaleRead returns a condition if the observation lacks a resource that Quorate has just created, and otherwise zero. AWS reads
// lag behind writes, so the plan may then be out of date.
func (p Planned) StaleRead() condition.Condition {
	target := input.Target{Want: p.Cluster.Topology, Plan: p.Plan}
	return target.StaleRead(p.Identity.Identity.Created)
}

// HasAppliedTag reports whether AWS has the tag with which a service records that it has fully applied the cluster.
func HasAppliedTag(observed actual.State) bool {
	for _, marks := range observed.Facts.Marks {
		if marks.Other[topology.TagApplied] != "" {
			return true
		}
	}
	return false
}

// wasApplied reports whether Quorate has ever applied the cluster. It checks two records, neither of which is on the local disk:
// the settings that every apply saves before its first change, and the tag that a service writes after its last.
func (p Planned) wasApplied() bool { return HasAppliedTag(p.State) || p.Accepted.Digest != "" }

// SettingsToAccept returns the settings to store for the manifests before the plan is applied. Later plans read them as
// [Planned.Accepted].
func (p Planned) SettingsToAccept(manifests desired.Cluster) desired.Settings {
	areNew := manifests.Digest != p.Accepted.Digest

	settings := manifests.Settings()
	settings.Annotations = manifests.Annotations()
	settings.KopsVersion = kopsVersionIn(p.Cluster.Topology)
	settings.Rolling = p.rollingSettings()
	settings.Images = p.Images.Pins()
	settings.Inventory = nextInventory(p)
	settings.VolumeSizes = nextVolumeSizes(p)
	settings.Confirmations = p.Confirmations.Record(p.At, areNew)
	settings.Rotation = p.Rotation.Record
	settings.PreviousAPI = findPreviousAPI(p, settings.APIEndpoint)
	return settings
}

// rollingSettings returns the rolling update settings of each group. A group that is being deleted keeps its last accepted
// settings for as long as it exists.
func (p Planned) rollingSettings() map[topology.Ref]topology.RollingUpdate {
	byGroup := map[topology.Ref]topology.RollingUpdate{}
	for _, change := range p.Plan.Changes {
		if group, isGroup := change.Have.(topology.InstanceGroup); isGroup && change.Effect == diff.Delete {
			settings := p.Accepted.Rolling[group.Ref()]
			settings.CloudOnly = isCloudOnly(p.Cluster)
			byGroup[group.Ref()] = settings
		}
	}

	maps.Copy(byGroup, p.Cluster.Rolling)
	return byGroup
}

// isCloudOnly reports whether the cluster's nodes may be terminated without a drain.
func isCloudOnly(cluster desired.Cluster) bool {
	for _, settings := range cluster.Rolling {
		if settings.CloudOnly {
			return true
		}
	}
	return false
}

// findPreviousAPI returns the former endpoint of the Kubernetes API, or nil. After the endpoint changes to next, the old one is kept
// until the plan is empty, because the new one may not work yet.
func findPreviousAPI(planned Planned, next desired.APIEndpoint) *desired.APIEndpoint {
	if planned.Plan.Empty() {
		return nil
	}

	accepted := planned.Accepted
	changesEndpoint := accepted.Name != "" && accepted.APIEndpoint != next
	if changesEndpoint && accepted.PreviousAPI == nil {
		return &accepted.APIEndpoint
	}
	return accepted.PreviousAPI
}
