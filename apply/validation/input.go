package validation

import (
	"context"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// Input is what one reconcile knows.
type Input struct {
	health.Cluster
	// Err is why Kubernetes could not be read. Nodes and Pods are ignored then.
	Err error
	// Groups are the Auto Scaling groups that the cluster is to have, those that roll in their order.
	Groups []Group
	// Old are the ids of the instances that the plan replaces or removes.
	Old map[string]bool
	// Surplus are those of them that get no successor in their group.
	Surplus map[string]bool
	// Capacity stands for Digest and the wanted sizes of the groups.
	Capacity      string
	Confirmations confirm.Scope
	// Digest stands for the wanted templates and addons. Retries is set if a halt has just ended.
	Digest  string
	Retries bool
	// Proceeds is set if the plan is carried out, and Changes if it is not empty. Without Proceeds, Checks, Bake and
	// WantedAddons are not read, and no rollout begins or ends.
	Proceeds, Changes bool
	// Creates is set while the cluster has no control plane.
	Creates bool
	// WantedAddons are manifest hashes by name, from the manifests, and StoredAddons the same from the state store.
	WantedAddons, StoredAddons map[string]string
	// InstalledAddons are those that Kubernetes reports, or AddonsErr why they are unknown. Both are needed only if
	// [Record.NeedsAddons].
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
	// Template is the digest of the launch template that it is pinned to.
	Template     string
	Min, Desired int
	// Limit is quorate.dev/ready-within.
	Limit time.Duration
	// Parallel is quorate.dev/parallel-groups. Zero is one.
	Parallel int
	// Replaces is set if the plan drains and replaces instances of it.
	Replaces bool
	// Begun is set from the start of its roll until it is validated, and Halted if that roll has halted.
	Begun, Halted bool
}

// Checks are what quorate.yaml asks of a cluster's environment. The zero value asks nothing.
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
	// Message says why it is failing or unknown.
	Message string
}

func (c CheckResult) id() string { return checkPrefix + c.Name }

// A CheckState is the verdict of a check.
type CheckState int

// The states. A check that is unknown stops a rollout from going on, but never rolls it back.
const (
	Unknown CheckState = iota
	Passing
	Failing
)

// bakeSubject in quorate.dev/ignore-health skips the bake time. Shortening it in quorate.yaml does not affect a change in progress.
const bakeSubject = "bake"

// Prefixes of the subjects that are neither instances nor workloads.
const (
	checkPrefix   = "check/"
	addonPrefix   = "addon/"
	evictedPrefix = "evicted/"
)
