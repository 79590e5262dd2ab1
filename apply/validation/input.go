package validation

import (
	"context"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// Input is what one reconcile has observed and planned.
type Input struct {
	health.Cluster
	// Err is why Kubernetes could not be read. Nodes and Pods are ignored then.
	Err error
	// Groups are the desired Auto Scaling groups. Those that roll are in the order of their steps.
	Groups []Group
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
	// InstalledAddons has the manifest hashes that Kubernetes reports, and AddonsErr says why they are unknown. Both are
	// needed only if [Record.NeedsAddons] is true.
	InstalledAddons map[string]string
	AddonsErr       error
	Checks          []CheckResult
	Bake            time.Duration
	// Ignore is the value of quorate.dev/ignore-health.
	Ignore []string
}

// A Group is an Auto Scaling group.
type Group struct {
	Ref  topology.Ref
	Role topology.Role
	// Template is the digest of the launch template that the group is pinned to.
	Template     string
	Min, Desired int
	// Limit is quorate.dev/ready-within: how long a new node or an evicted pod may take to become ready.
	Limit time.Duration
	// Parallel is quorate.dev/parallel-groups: how many worker groups may roll at once. Zero means one.
	Parallel int
	// ReplacesInstances is set if the plan drains and replaces instances of the group.
	ReplacesInstances bool
	// RolloutStarted is set from the start of the group's rollout until it has proven healthy. Halted is set if that rollout has
	// failed and stopped.
	RolloutStarted, Halted bool
}

// Checks are the health checks that quorate.yaml sets for a cluster's environment. The zero value checks nothing.
type Checks struct {
	// Bake is how long everything must stay healthy after the first node of a role has been replaced.
	Bake time.Duration
	// Evaluate queries CloudWatch and Prometheus. It may be nil.
	Evaluate func(context.Context) []CheckResult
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

// The states of a check. An unknown check blocks a rollout, but never rolls it back.
const (
	Unknown CheckState = iota
	Passing
	Failing
)

// bakeSubject is the value of quorate.dev/ignore-health that skips the bake time, [Checks.Bake]. It is needed because shortening
// the bake time in quorate.yaml does not affect a change in progress.
const bakeSubject = "bake"

// Prefixes of the keys under which the health of checks, addons and evicted pods is tracked. Instances and workloads have none.
const (
	checkPrefix   = "check/"
	addonPrefix   = "addon/"
	evictedPrefix = "evicted/"
)
