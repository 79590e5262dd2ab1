package rollout

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// Track compares the observed nodes, pods and checks with the record of the latest rollout. Each call counts one success for
// every healthy subject, so call it once per reconcile. The caller must not use the record again.
func Track(in input.Cluster, checks Checks, record Record) *Tracker {
	t := newTracker(record, newTrackerInput(in, checks))
	if in.Health != nil && in.Health.ReadOnly() {
		t.suspend(errors.New(condition.Of(condition.EtcdReadOnly).String()))
	}
	return t
}

// Unrecorded returns the tracker for a record that cannot be read or saved. It lets no replacement begin, so that no decision
// rests on state which the next reconcile will not have.
func Unrecorded(err error) *Tracker {
	return &Tracker{StoreFailure: condition.Of(condition.StateUnreadable, "why", awsapi.Explain(err))}
}

// trackerInput is what one reconcile has observed and planned.
type trackerInput struct {
	health.Cluster
	// Have and Want are the observed and the desired resources.
	Have, Want topology.Topology
	// Err is why Kubernetes could not be read. Nodes and Pods are ignored then.
	Err error
	// Replicas has the number of pods that each Deployment and StatefulSet wants.
	Replicas map[string]int
	Targets  actual.Targets

	// TouchesAll is set if the plan changes something other than worker groups and their own resources.
	TouchesAll bool
	// Groups are the desired groups. Those that roll are in the order of their steps.
	Groups []trackedGroup
	// Old has the IDs of the instances that the plan replaces or removes.
	Old map[string]bool
	// Surplus has the IDs of the old instances that get no replacement in their group.
	Surplus map[string]bool
	// Capacity is a hash of Digest and of the desired sizes and zones of the groups.
	Capacity      string
	Confirmations confirm.Scope

	// Digest is a hash of the desired launch templates and addons.
	Digest string
	// Retries is set if a commit or a confirmed retry has just ended the halt of a failed rollout.
	Retries bool
	// AppliesPlan is set if the plan is being applied, and HasChanges if the plan is not empty. Without AppliesPlan, no rollout begins
	// or ends, and Checks, Bake and WantedAddons are not read.
	AppliesPlan, HasChanges bool
	// CreatesCluster is set while the cluster has no control plane.
	CreatesCluster bool

	// WantedAddons and StoredAddons map addon names to manifest hashes, in the desired state and in the state store.
	WantedAddons, StoredAddons map[string]string
	// NeedsKarpenterAddon is set if a step waits until the control plane has applied that addon.
	NeedsKarpenterAddon bool
	// InstalledAddons has the manifest hashes that Kubernetes reports, and AddonsErr says why they are unknown. Both are
	// needed only if [Record.NeedsAddons] is true.
	InstalledAddons map[string]string
	AddonsErr       error

	Checks []CheckResult
	Bake   time.Duration
	// Ignore is the value of quorate.dev/ignore-health.
	Ignore []string
}

// A trackedGroup is an Auto Scaling group or a node pool.
type trackedGroup struct {
	Ref  topology.Ref
	Role topology.Role
	// Template is the digest of the launch template that the group launches, and WantedTemplate that of the manifests.
	Template, WantedTemplate string
	// IsReverted is set if that is the one which its unfinished rollout began from.
	IsReverted   bool
	Min, Desired int
	// GrowsForPods is set for a node pool that can launch a node for a pending pod now.
	GrowsForPods bool

	// Limit is quorate.dev/ready-within: how long a new node or an evicted pod may take to become ready.
	Limit time.Duration
	// Backstop says from when Limit counts for a new node.
	Backstop input.GroupLimits
	// Parallel is quorate.dev/parallel-groups: how many worker groups may roll at once. Zero means one.
	Parallel int
	// Balancers are its target groups and Classic load balancers.
	Balancers []topology.Ref

	// Changes is set if the plan changes the group.
	Changes bool
	// ReplacesInstances is set if the plan drains and replaces instances of the group.
	ReplacesInstances bool
	// RolloutStarted is set from the start of the group's rollout until it has proven healthy. Halted is set if that rollout has
	// failed and stopped.
	RolloutStarted, Halted bool
}

// Checks are the results of the health checks that quorate.yaml sets for a cluster's environment.
type Checks struct {
	// Bake is how long everything must stay healthy after the first node of a role has been replaced.
	Bake    time.Duration
	Results []CheckResult
}

// A CheckResult is the outcome of one check.
type CheckResult struct {
	Name  string
	State CheckState
	// Message says why the check is failing or unknown.
	Message string
}

func (c CheckResult) id() string { return checkPrefix + c.Name }

// A CheckState is the verdict of a check.
type CheckState int

// The states of a check. An unknown check blocks a rollout too.
const (
	CheckUnknown CheckState = iota
	CheckPassing
	CheckFailing
)

// bakeSubject is the value of quorate.dev/ignore-health that skips the bake time, [Checks.Bake]. It is needed because shortening
// the bake time in quorate.yaml does not affect a change in progress.
const bakeSubject = "bake"

// Prefixes of the keys under which the health of checks, addons and evicted pods is tracked. Instances and workloads have none.
const (
	checkPrefix    = "check/"
	addonPrefix    = "addon/"
	balancerPrefix = "load-balancer/"
	evictedPrefix  = "evicted/"
)

func newTrackerInput(in input.Cluster, checks Checks) trackerInput {
	t := trackerInput{
		Cluster:         health.ClusterOf(in.Observation),
		Have:            in.Have(),
		Want:            in.Expected(),
		Err:             in.Kubernetes.Err,
		Replicas:        in.Kubernetes.Replicas,
		Targets:         in.WorkerTargets,
		TouchesAll:      slices.ContainsFunc(in.Plan.Changes, touchesAllNodes),
		Old:             map[string]bool{},
		Surplus:         map[string]bool{},
		Digest:          rolloutDigest(in.Want),
		Retries:         len(in.EndedHalts) > 0,
		AppliesPlan:     in.Mode.AppliesPlan(),
		HasChanges:      !in.Plan.Empty(),
		CreatesCluster:  !in.HasControlPlane() || in.Stopped,
		Capacity:        capacityDigest(in.Want),
		Confirmations:   in.Confirmations,
		WantedAddons:    diff.AddonHashes(in.Want),
		StoredAddons:    diff.AddonHashes(in.Have()),
		InstalledAddons: in.Kubernetes.Addons,
		AddonsErr:       in.Kubernetes.AddonsErr,
		Checks:          checks.Results,
		Bake:            checks.Bake,
	}
	t.addPlan(in)

	if t.CreatesCluster {
		t.Err = errors.New("the cluster has no control plane yet")
		t.StoredAddons = nil // no addon is installed yet
	}
	return t
}

func (t *trackerInput) addPlan(in input.Cluster) {
	for _, c := range in.Plan.Changes {
		for _, m := range c.Old {
			t.Old[m.ID] = true
			t.Surplus[m.ID] = m.Surplus
		}
	}

	stepIndex := map[topology.Ref]int{}
	for i, next := range in.Steps {
		stepIndex[next.Change.Ref] = i
	}

	for _, g := range topology.Of[topology.AutoScalingGroup](in.Expected()) {
		t.Groups = append(t.Groups, newTrackedGroup(in, g))
		t.Ignore = append(t.Ignore, in.Rolling[g.Ref()].IgnoreHealth...)
	}
	t.Groups = append(t.Groups, listTrackedPools(in)...)
	t.NeedsKarpenterAddon = needsKarpenterAddon(in.Plan)
	slices.SortStableFunc(t.Groups, func(a, b trackedGroup) int { return cmp.Compare(stepIndex[a.Ref], stepIndex[b.Ref]) })
}

// touchesAllNodes reports whether a change can affect the nodes of groups that do not change. Addons are tracked separately.
func touchesAllNodes(c diff.Change) bool {
	switch r := cmp.Or(c.Want, c.Have).(type) {
	case topology.AutoScalingGroup:
		return r.Role.ServesAPI()
	case topology.LaunchTemplate, topology.LifecycleHook, topology.StoreFile, topology.NodePool:
		return false
	}
	return true
}

// newTrackedGroup describes a desired group for judging the health of a rollout, using its observed state and its planned change.
func newTrackedGroup(in input.Cluster, want topology.AutoScalingGroup) trackedGroup {
	ref := want.Ref()
	have, _ := in.Have().Get(ref)
	current, _ := have.(topology.AutoScalingGroup)
	change := in.Plan.Change(ref)
	marks := in.MarksOf(ref)
	settings := in.Rolling[ref]
	isReplaced := func(m diff.OldInstance) bool { return !m.Surplus && !m.IsInWarmPool() }
	drainsNodes := want.Role != topology.Bastion && !in.IsSetAside(ref)

	return trackedGroup{
		Ref:               ref,
		Role:              want.Role,
		Template:          current.Template,
		WantedTemplate:    want.Template,
		IsReverted:        isRevert(in, ref),
		Min:               in.MinSize(want),
		Desired:           in.Facts.Desired[ref],
		Limit:             settings.RecoveryLimit(),
		Backstop:          in.Limits.Groups[ref],
		Parallel:          settings.ParallelGroups,
		Balancers:         slices.Concat(current.TargetGroups, current.ClassicLoadBalancers),
		Changes:           change.Effect != diff.None,
		ReplacesInstances: drainsNodes && slices.ContainsFunc(change.Old, isReplaced),
		RolloutStarted:    marks.RolledFrom.IsSet(),
		Halted:            marks.Halt.IsSet(),
	}
}

// rolloutDigest returns a hash of what a rollout installs on the cluster: the launch templates and the addons.
func rolloutDigest(want topology.Topology) string {
	sum := sha256.New()
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		fmt.Fprintln(sum, group.Name, group.Template)
	}
	fmt.Fprintln(sum, diff.AddonHashes(want))
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// capacityDigest returns a hash of everything that affects where pods can run: the rollout digest, and the sizes and zones of
// the groups.
func capacityDigest(want topology.Topology) string {
	sum := sha256.New()
	fmt.Fprintln(sum, rolloutDigest(want))
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		fmt.Fprintln(sum, group.Min, group.Max, group.Zones)
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}
