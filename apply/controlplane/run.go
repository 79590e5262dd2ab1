package controlplane

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Run holds what one reconcile has observed and done to the control plane. Nothing carries over to the next reconcile.
type Run struct {
	Observer
	Input
	// Writer and Remover are nil if a caller only wants to know what would be done.
	Writer  Writer
	Remover Remover
	// Leadership transfers etcd leadership before the leader's instance is terminated.
	Leadership Leadership
	// Maintainer is nil if etcd cannot be maintained.
	Maintainer Maintainer
	// SuspendValidation restarts the time limits for unhealthy nodes and pods. If it is set, [Run.Repair] calls it when the
	// Kubernetes API is read-only, before it evaluates any node.
	SuspendValidation func(context.Context)
	// CheckPause reads whether the cluster is paused. It is called before each new disruption, such as taking a node out of
	// service. If it is nil, none starts.
	CheckPause disruption.PauseCheck
	// Validator compares nodes, pods and checks with the cluster before the rollout.
	Validator Validator
	// CheckImage returns a condition if a version of the group's launch template has a deregistered image.
	CheckImage func(ctx context.Context, group topology.AutoScalingGroup, version string) condition.Condition

	// seen is the status before the first step. changed is set once this run has changed something.
	seen    *Status
	changed atomic.Bool
	// reconfigured is the group whose settings this run has been allowed to change after a quorum check.
	reconfigured atomic.Pointer[topology.Ref]
	// haltReason is set if no rollout may proceed in this run. halted means that only an author can resume rollouts.
	// terminatingBroken means that this run is terminating a broken node.
	haltReason                condition.Condition
	halted, terminatingBroken bool
	// noRoute is set if the API is read-only and there is no direct route to etcd, so a new node could not be observed.
	noRoute condition.Condition
	// brokenGroups are the groups whose node is being terminated, or is waiting to be, because it is broken.
	brokenGroups []topology.Ref
}

// Input is the plan and the settings that a [Run] works from.
type Input struct {
	// Plan leads from Have to Want.
	Plan       diff.Plan
	Want, Have topology.Topology
	// Marks are the tags in which Quorate records rollouts and repairs of each group, as read when the plan was made.
	Marks map[topology.Ref]topology.Tags
	// Planned is the control plane's status that the plan's steps were ordered by; nil if there is none. The run reuses it unless
	// it is stale: more than a few seconds old.
	Planned *Status
	// Digest is the hash of the manifests. Paused is set, with the reason, if no new work may begin.
	Digest string
	Paused condition.Condition
	// EndedHalts has, by group, the record of a failed (halted) rollout that a commit or a confirmed retry has ended.
	EndedHalts    map[topology.Ref]repair.Mark
	Confirmations confirm.Scope
	// Policy says how etcd is maintained.
	Policy MaintenancePolicy
	// ConfirmCommit returns a [*condition.WaitError] unless the manifests are known to be the newest. It is called before an
	// irreversible step begins. Nil needs no confirmation.
	ConfirmCommit func(context.Context) error
}

// A Validator detects what has got worse in the cluster since the rollout began; see apply/validation.
type Validator interface {
	// MayReplace returns the zero condition if the replacement of a working instance may begin.
	MayReplace(group topology.Ref, instance string, drains bool) condition.Condition
	// RecordDrain records what runs on the node, so that its pods can be checked later. It is called before each round of
	// evictions.
	RecordDrain(ctx context.Context, node kube.Node) error
	Health(group topology.Ref) repair.Health
	// ChangedAddons are the sorted names of the addons that the rollout has changed.
	ChangedAddons() []string
}

// Writer makes the AWS changes that remove no node. It does not check whether a change is safe: the caller does.
type Writer interface {
	Groups
	Instances
	Snapshots
	// Detach detaches a volume from a dead instance. The advice names both.
	Detach(ctx context.Context, a repair.Advice, now time.Time) error
}

// Status returns the status from before the first step. It observes again if that is missing or stale, or if this run has
// changed something.
func (r *Run) Status(ctx context.Context) (Status, error) {
	if r.seen != nil && !r.changed.Load() && !r.seen.isStale() {
		return *r.seen, nil
	}
	return r.ObserveNow(ctx)
}

// ObserveNow observes the control plane now.
func (r *Run) ObserveNow(ctx context.Context) (Status, error) {
	return r.Observe(ctx, r.Plan.BeforeReplacements(r.Want))
}

// InitialStatus returns the status from before the first step, or nil if the control plane was not observed.
func (r *Run) InitialStatus() *Status { return r.seen }

// MarkChanged records that this run has changed something, so that [Run.Status] observes again.
func (r *Run) MarkChanged() { r.changed.Store(true) }

// plannedOrFreshStatus reuses the status from planning. It observes again if that is missing, is stale, or was taken without
// Kubernetes although this run has access to it.
func (r *Run) plannedOrFreshStatus(ctx context.Context) (Status, error) {
	if r.Planned == nil || r.Planned.isStale() {
		return r.ObserveNow(ctx)
	}
	if r.Nodes != nil && r.Planned.kubeNodes == nil {
		return r.ObserveNow(ctx)
	}
	seen := *r.Planned
	seen.rolling = r.Rolling
	return seen, nil
}

// outdatedInstance returns the instance of a group that the plan replaces, if there is one.
func (r *Run) outdatedInstance(group topology.Ref) (topology.Instance, bool) {
	for _, m := range r.Plan.Change(group).Old {
		if m.Group == group {
			return m.Instance, true
		}
	}
	return topology.Instance{}, false
}
