package rollout

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A view is one observation and one plan, indexed for the rollout. It has no history, and never changes.
type view struct {
	in     input.Cluster
	plan   planSummary
	checks Checks
	// instances has the cluster's member instances, by ID.
	instances map[string]topology.Instance
	// workers is the observation as the worker gate sees it.
	workers availability.Observation
	// unknown is why the health of the nodes and pods cannot be assessed, or zero.
	unknown condition.Condition
}

func newView(in input.Cluster, plan planSummary, checks Checks) *view {
	v := &view{in: in, plan: plan, checks: checks, instances: map[string]topology.Instance{}, workers: availability.Observe(in)}
	for _, instance := range v.cluster().Members() {
		v.instances[instance.ID] = instance
	}

	switch {
	case v.isReadOnly():
		v.unknown = condition.Of(condition.HealthUnknown, "why", condition.Of(condition.EtcdReadOnly).String())
	case plan.createsCluster:
		v.unknown = condition.Of(condition.HealthUnknown, "why", "the cluster has no control plane yet")
	case in.Kubernetes.Err != nil:
		v.unknown = condition.Of(condition.HealthUnknown, "why", printable.WithoutDialErrors(in.Kubernetes.Err.Error()))
	}
	return v
}

// isReadOnly reports whether etcd rejects writes. The API then answers, but its data is stale and no node can register.
func (v *view) isReadOnly() bool { return v.in.Health != nil && v.in.Health.ReadOnly() }

// CheckPodsKnown returns a wait while the pods or the record are unknown. Any pod might then be a last replica.
func (v *view) CheckPodsKnown() condition.Condition {
	if !v.unknown.IsSet() && v.in.Kubernetes.OnlySystemPods {
		return condition.Of(condition.LeftToNext, "why", "no node is drained until the instances that are booting have joined")
	}
	return v.unknown
}

// groupOf returns the group that an instance belongs to or was detached from, as [view.findGroup] does.
func (v *view) groupOf(id string) trackedGroup { return v.findGroup(v.instances[id].Owner()) }

// cluster returns the observed instances, nodes and pods.
func (v *view) cluster() health.Cluster { return health.ClusterOf(v.in.Observation) }

// nodes returns the observed nodes, by instance ID.
func (v *view) nodes() map[string]kube.Node { return v.in.Kubernetes.Nodes.ByInstance }

// node returns the node of an instance, or zero if it has none.
func (v *view) node(id string) kube.Node { return v.nodes()[id] }

// isDraining reports whether the drain of an instance has begun.
func (v *view) isDraining(id string) bool { return !v.node(id).Draining.IsZero() }

// isEvicting reports whether that drain has got as far as the pods.
func (v *view) isEvicting(id string) bool { return v.isDraining(id) && v.node(id).PodsToEvict != nil }

// runsPods reports whether an instance exists, and is not drained. An empty one only waits for its connections and volumes.
func (v *view) runsPods(id string) bool {
	instance, exists := v.instances[id]
	return exists && (instance.Role == topology.ControlPlane || !v.node(id).IsEmpty())
}

// isIgnored reports whether quorate.dev/ignore-health lists the subject.
func (v *view) isIgnored(id string) bool { return id != "" && slices.Contains(v.plan.ignored, id) }

// findGroup returns the desired group with that reference. If there is none, only the default time limit is set.
func (v *view) findGroup(ref topology.Ref) trackedGroup {
	if i := slices.IndexFunc(v.plan.groups, func(g trackedGroup) bool { return g.Ref == ref }); i >= 0 {
		return v.plan.groups[i]
	}
	return trackedGroup{Limit: topology.DefaultReadyWithin}
}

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
	// BootCanary says from when Limit counts for a new node.
	BootCanary groupstatus.BootCanary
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

// newTrackedGroup describes a desired group for assessing the health of a rollout, using its observed state and its planned change.
func newTrackedGroup(in input.Cluster, want topology.AutoScalingGroup) trackedGroup {
	ref := want.Ref()
	current, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	change := in.Plan.Change(ref)
	marks := in.MarksOf(ref)
	settings := in.Rolling[ref]
	isReplaced := func(old diff.OldInstance) bool { return !old.Surplus && !old.IsInWarmPool() }
	drainsNodes := want.Role != topology.Bastion && !in.IsSkipped(ref)

	return trackedGroup{
		Ref:               ref,
		Role:              want.Role,
		Template:          current.Template,
		WantedTemplate:    want.Template,
		IsReverted:        in.IsRevert(ref),
		Min:               in.MinSize(want),
		Desired:           in.SizeOf(ref),
		Limit:             settings.RecoveryLimit(),
		BootCanary:        in.Statuses[ref].BootCanary,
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
