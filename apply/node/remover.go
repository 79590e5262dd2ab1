// Package node drains nodes and removes them from the cluster.
//
// It is the only package that cordons, deregisters, drains, detaches or terminates a node, lowers a desired capacity, or
// deletes a group. internal/archtest enforces that. Start with [Remover].
//
// Workers are removed by one procedure (removal.go), whatever the reason. It follows these rules:
//
//   - apply/pace limits how many workers are removed at once, and only Ready nodes count as capacity.
//   - After each batch, every evicted workload has as many ready pods as before; see apply/validation.
//   - A drain that exceeds its time limit continues, and is reported to an operator.
//   - Without access to Kubernetes, no running worker is removed unless the manifests allow that.
//   - Every suspension, cordon, taint and deregistration is undone once it is no longer needed (release.go).
//
// apply/controlplane decides when a control-plane node may be removed, and removes it through [Remover.ControlPlane].
// An operation that must skip the drain uses [Remover.WithoutDrain].
package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/monitor"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Kubernetes drains nodes; [kube.Cluster] implements it.
type Kubernetes interface {
	// Nodes lists the nodes by EC2 instance ID.
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	// Cordon starts a drain without evicting any pod.
	Cordon(ctx context.Context, node kube.Node) error
	// Drain advances a drain, and returns what is left.
	Drain(ctx context.Context, node kube.Node, options kube.DrainOptions) (kube.Progress, error)
	// PostponeDrain uncordons a node that cannot be drained now, and marks it for a later attempt.
	PostponeDrain(ctx context.Context, node kube.Node) error
	// Uncordon uncordons a node that is no longer to be removed.
	Uncordon(ctx context.Context, node kube.Node) error
	// SetTaint adds or removes the taint that makes the scheduler prefer other nodes.
	SetTaint(ctx context.Context, node kube.Node, tainted bool) error
}

// Config configures a [Remover].
type Config struct {
	Clients   awsapi.Clients
	Resources *resource.Client
	// Kubernetes is nil without access to the cluster's API.
	Kubernetes Kubernetes
	Health     *monitor.Monitor
	CheckPause disruption.PauseCheck
	Now        func() time.Time

	// Have (the resources in AWS), Instances and Marks (the tags that record work on each group) are as observed when the plan
	// was made.
	Have      topology.Topology
	Instances []topology.Instance
	Marks     map[topology.Ref]topology.Tags
	// RestoredAt is when etcd was last restored. The kubelet of an older worker may neither start nor stop pods.
	RestoredAt time.Time
	// Plan says which instances to remove. Rolling has the rolling update settings of each group.
	Plan    diff.Plan
	Rolling map[topology.Ref]topology.RollingUpdate
	// AppliesPlan is false if only repairs and removals that have already begun may continue. Paused is then the reason, if there
	// is a plan.
	AppliesPlan bool
	Paused      condition.Condition
}

// A Remover removes the nodes of one cluster during one reconcile. Each method does as much as is possible now, and returns a
// [*condition.WaitError] if work remains. It is safe for concurrent use on different groups.
type Remover struct {
	cfg    Config
	aws    cloud
	groups resource.Groups

	// inUse has the IDs of the instances that must stay cordoned, and the names of the groups that must stay suspended.
	inUse syncSet
	// overdue has the names of the groups with an overdue drain.
	overdue syncSet
	// tainted has the IDs of the instances that this reconcile has tainted.
	tainted syncSet
	// scaleDownActive is set if a scale-down is progressing in this reconcile. The surplus nodes of all groups then stay
	// tainted.
	scaleDownActive atomic.Bool
}

// A syncSet is a set of strings that is safe for concurrent use.
type syncSet struct{ members sync.Map }

func (s *syncSet) add(name string) { s.members.Store(name, true) }

func (s *syncSet) has(name string) bool {
	_, found := s.members.Load(name)
	return found
}

// NewRemover returns a Remover. It makes no API call.
func NewRemover(cfg Config) *Remover {
	return &Remover{cfg: cfg, aws: cloud{cfg.Clients, cfg.Resources}, groups: cfg.Resources.Groups}
}

// IsOld reports whether the plan replaces or removes an instance.
func (r *Remover) IsOld(m topology.Instance) bool {
	plan := r.cfg.Plan
	return plan.ReplacesMembersOf(m.Group) || slices.ContainsFunc(plan.Changes, func(c diff.Change) bool { return diff.ContainsInstance(c.Old, m) })
}

// withRemovalReason returns the node with Stale (it predates an etcd restore) and Surplus (it gets no replacement) set. They come
// from the restore and the plan, not from Kubernetes.
func (r *Remover) withRemovalReason(node kube.Node, m topology.Instance) kube.Node {
	node.Stale = r.isStale(m)
	node.Surplus = diff.ContainsInstance(r.cfg.Plan.Change(cmp.Or(m.Group, m.Detached)).Surplus(), m)
	return node
}

// isStale reports whether the instance is a worker that was launched before the last etcd restore. Its kubelet may report Ready,
// but neither start nor stop pods.
func (r *Remover) isStale(m topology.Instance) bool {
	return m.Role == topology.Worker && !m.Launched.IsZero() && m.Launched.Before(r.cfg.RestoredAt)
}

// WithPermits returns a context that authorizes AWS calls which remove capacity from a group without etcd members, unless a pause
// blocks that phase. The caller must stay within the group's rolling update settings. observedAt returns the time of the
// observation that justifies the call.
func (r *Remover) WithPermits(ctx context.Context, phase disruption.Phase, observedAt func() time.Time) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return r.cfg.CheckPause.Issue(ctx, disruption.WorkerBudget, phase, observedAt())
	})
}

// requireKubernetes returns a [*condition.WaitError] if there is no access to Kubernetes, unless the group's instances may be
// removed without a drain.
func (r *Remover) requireKubernetes(group topology.AutoScalingGroup) error {
	if r.cfg.Kubernetes != nil || group.Role == topology.Bastion || r.cfg.Rolling[group.Ref()].CloudOnly {
		return nil
	}
	return condition.WaitIdle(condition.Of(condition.DrainNeedsKubernetes, "group", group.Ref()))
}
