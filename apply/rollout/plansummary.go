package rollout

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// A planSummary is what the rollout derives from the plan and the manifests, once for each reconcile.
type planSummary struct {
	// groups are the desired groups. Those that roll are in the order of their steps.
	groups []trackedGroup

	// hasChanges is set if the plan is not empty.
	hasChanges bool
	// touchesAll is set if the plan changes something other than worker groups and their own resources.
	touchesAll bool
	// createsCluster is set while the cluster has no control plane.
	createsCluster bool

	// digest is a hash of the desired launch templates and addons. capacity also covers the sizes and zones of the groups.
	digest, capacity string
	// wantedAddons and storedAddons map addon names to manifest hashes, in the desired state and in the state store.
	wantedAddons, storedAddons map[string]string
	// ignored has the subjects that quorate.dev/ignore-health lists.
	ignored []string
}

func summarizePlan(in input.Cluster) planSummary {
	plan := planSummary{
		groups:         listTrackedGroups(in),
		hasChanges:     !in.Plan.Empty(),
		touchesAll:     slices.ContainsFunc(in.Plan.Changes, touchesAllNodes),
		createsCluster: !in.HasControlPlane() || in.Stopped,
		digest:         rolloutDigest(in.Want),
		capacity:       capacityDigest(in.Want),
		wantedAddons:   addons.Hashes(in.Want),
	}

	// A new cluster has installed none of the addons in its state store.
	if !plan.createsCluster {
		plan.storedAddons = addons.Hashes(in.Have())
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Expected()) {
		plan.ignored = append(plan.ignored, in.Rolling[group.Ref()].IgnoreHealth...)
	}
	return plan
}

// touchesAllNodes reports whether a change can affect the nodes of groups that do not change. Addons are tracked separately.
func touchesAllNodes(change diff.Change) bool {
	switch resource := cmp.Or(change.Want, change.Have).(type) {
	case topology.AutoScalingGroup:
		return resource.Role.ServesAPI()
	case topology.LaunchTemplate, topology.LifecycleHook, topology.StoreFile, topology.NodePool:
		return false
	}
	return true
}

// A trackedGroup is an Auto Scaling group or a node pool.
type trackedGroup struct {
	Ref  topology.Ref
	Role topology.Role
	// Template is the digest of the launch template that the group launches, and WantedTemplate that of the manifests.
	Template, WantedTemplate string
	// IsReverted is set if the manifests want the template back that the group had before its unfinished rollout.
	IsReverted   bool
	Min, Desired int
	// GrowsForPods is set for a node pool that can launch a node for a pending pod now.
	GrowsForPods bool

	// Limit is quorate.dev/ready-within: how long a new node or an evicted pod may take to become ready.
	Limit time.Duration
	// Trial says from when Limit counts for a new node.
	Trial groupstatus.Trial
	// Parallel is quorate.dev/parallel-groups: how many worker groups may roll at once. Zero means one.
	Parallel int

	// Changes is set if the plan changes the group.
	Changes bool
	// ReplacesInstances is set if the plan drains and replaces instances of the group.
	ReplacesInstances bool
	// RolloutStarted is set from the start of the group's rollout until it has proven healthy. Halted is set if that rollout has
	// failed and stopped.
	RolloutStarted, Halted bool
}

// listTrackedGroups returns the desired Auto Scaling groups and node pools, in the order of their steps.
func listTrackedGroups(in input.Cluster) []trackedGroup {
	var groups []trackedGroup
	for _, want := range topology.Of[topology.AutoScalingGroup](in.Expected()) {
		groups = append(groups, newTrackedGroup(in, want))
	}
	groups = append(groups, listTrackedPools(in)...)

	stepIndex := map[topology.Ref]int{}
	for i, step := range in.Steps {
		stepIndex[step.Change.Ref] = i
	}
	slices.SortStableFunc(groups, func(a, b trackedGroup) int { return cmp.Compare(stepIndex[a.Ref], stepIndex[b.Ref]) })
	return groups
}

// newTrackedGroup describes a desired group for judging the health of a rollout, using its observed state and its planned change.
func newTrackedGroup(in input.Cluster, want topology.AutoScalingGroup) trackedGroup {
	ref := want.Ref()
	current, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	change := in.Plan.Change(ref)
	marks := in.MarksOf(ref)
	settings := in.Rolling[ref]
	isReplaced := func(old diff.OldInstance) bool { return !old.Surplus && !old.IsInWarmPool() }
	drainsNodes := want.Role != topology.Bastion && !in.IsSetAside(ref)

	return trackedGroup{
		Ref:               ref,
		Role:              want.Role,
		Template:          current.Template,
		WantedTemplate:    want.Template,
		IsReverted:        in.IsRevert(ref),
		Min:               in.MinSize(want),
		Desired:           in.SizeOf(ref),
		Limit:             settings.RecoveryLimit(),
		Trial:             in.Statuses[ref].Trial,
		Parallel:          settings.ParallelGroups,
		Changes:           change.Effect != diff.None,
		ReplacesInstances: drainsNodes && slices.ContainsFunc(change.Old, isReplaced),
		RolloutStarted:    marks.RolledFrom.IsSet(),
		Halted:            marks.IsHalted,
	}
}

// digestBytes is how much of a SHA-256 hash the digests in a [Record] keep.
const digestBytes = 8

// rolloutDigest returns a hash of what a rollout installs on the cluster: the launch templates and the addons.
func rolloutDigest(want topology.Topology) string {
	sum := sha256.New()
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		fmt.Fprintln(sum, group.Name, revision.Boot(want, group))
	}
	fmt.Fprintln(sum, addons.Revisions(want))
	return hex.EncodeToString(sum.Sum(nil)[:digestBytes])
}

// capacityDigest returns a hash of everything that affects where pods can run: the rollout digest, and the sizes, zones and labels of
// the groups.
func capacityDigest(want topology.Topology) string {
	sum := sha256.New()
	fmt.Fprintln(sum, rolloutDigest(want))
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		fmt.Fprintln(sum, group.Min, group.Max, group.Zones, diff.NodeLabelsOf(group))
	}
	return hex.EncodeToString(sum.Sum(nil)[:digestBytes])
}
