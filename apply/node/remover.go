// Package node answers: how does a node leave the cluster?
//
// It is the only package that cordons, deregisters, drains, detaches or terminates a node, lowers a desired capacity, or
// deletes a group. internal/archtest enforces that. Start with [Remover].
//
// Every reason to remove a worker leads to one procedure (removal.go), with these rules:
//
//   - It goes at the pace that apply/pace allows, and only Ready nodes count as capacity.
//   - After each batch, every evicted workload has as many ready pods as before; see apply/validation.
//   - A drain that outlasts its limit goes on, and is handed to an operator.
//   - Without access to Kubernetes no running worker goes, unless the manifests allow that.
//   - What is suspended, cordoned, tainted or deregistered is given back once it is not in use (release.go).
//
// apply/controlplane decides when a control-plane node may go, and makes
// its moves through [Remover.ControlPlane]. An operation that must skip the drain says so with [Remover.WithoutDrain].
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
	// Cordon begins a drain without evicting anything. Drain takes one step in it, and says what is left.
	Cordon(ctx context.Context, node kube.Node) error
	Drain(ctx context.Context, node kube.Node, options kube.DrainOptions) (kube.Progress, error)
	// SetAside gives a node that cannot be drained now back to the scheduler, and Release one that stays.
	SetAside(ctx context.Context, node kube.Node) error
	Release(ctx context.Context, node kube.Node) error
	// SetTaint makes the scheduler prefer other nodes, or ends that.
	SetTaint(ctx context.Context, node kube.Node, tainted bool) error
}

// Config is what a [Remover] works with.
type Config struct {
	Clients   awsapi.Clients
	Resources *resource.Client
	// Kubernetes is nil without access to it.
	Kubernetes Kubernetes
	Health     *monitor.Monitor
	CheckPause disruption.PauseCheck
	Now        func() time.Time

	// Have, Instances and Marks are as observed when the plan was made.
	Have      topology.Topology
	Instances []topology.Instance
	Marks     map[topology.Ref]topology.Tags
	// RestoredAt is when etcd was last restored; see [kube.Node.Stale].
	RestoredAt time.Time
	// Plan says which instances go, and Rolling at which pace.
	Plan    diff.Plan
	Rolling map[topology.Ref]topology.RollingUpdate
	// Proceeds is false if only what is in flight goes on. Paused is the reason, if there is a plan.
	Proceeds bool
	Paused   condition.Condition
}

// A Remover removes the nodes of one cluster during one reconcile. Each method goes as far as it can now, and returns a
// [*condition.WaitError] for the rest. It is safe for concurrent use on different groups.
type Remover struct {
	cfg    Config
	aws    cloud
	groups resource.Groups

	// inUse has the instances whose cordon, and the groups whose suspension, this reconcile still needs, by ID and name.
	// overdue has the groups with an overdue drain, by name, and tainted the instances that it has tainted.
	inUse, overdue, tainted set
	// scalesDown is set if a scale-down is progressing in this reconcile. It needs the surplus nodes of all groups tainted.
	scalesDown atomic.Bool
}

// A set is safe for concurrent use.
type set struct{ members sync.Map }

func (s *set) add(name string) { s.members.Store(name, true) }

func (s *set) has(name string) bool {
	_, found := s.members.Load(name)
	return found
}

// NewRemover makes no call.
func NewRemover(cfg Config) *Remover {
	return &Remover{cfg: cfg, aws: cloud{cfg.Clients, cfg.Resources}, groups: cfg.Resources.Groups}
}

// IsOld reports whether the plan replaces or removes an instance.
func (r *Remover) IsOld(m topology.Instance) bool {
	plan := r.cfg.Plan
	return plan.ReplacesMembersOf(m.Group) || slices.ContainsFunc(plan.Changes, func(c diff.Change) bool { return diff.Among(c.Old, m) })
}

// withRemovalReason sets the fields of a node that Kubernetes cannot know.
func (r *Remover) withRemovalReason(node kube.Node, m topology.Instance) kube.Node {
	node.Stale = r.isStale(m)
	node.Surplus = diff.Among(r.cfg.Plan.Change(cmp.Or(m.Group, m.Detached)).Surplus(), m)
	return node
}

// isStale is [kube.Node.Stale].
func (r *Remover) isStale(m topology.Instance) bool {
	return m.Role == topology.Worker && !m.Launched.IsZero() && m.Launched.Before(r.cfg.RestoredAt)
}

// WithPermits is for calls that stay within the rolling update settings of a group without etcd members.
func (r *Remover) WithPermits(ctx context.Context, phase disruption.Phase, observedAt func() time.Time) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return r.cfg.CheckPause.Issue(ctx, disruption.WorkerBudget, phase, observedAt())
	})
}

// requireKubernetes waits if running workers of the group could not be drained, and the manifests do not allow that.
func (r *Remover) requireKubernetes(group topology.AutoScalingGroup) error {
	if r.cfg.Kubernetes != nil || group.Role == topology.Bastion || r.cfg.Rolling[group.Ref()].CloudOnly {
		return nil
	}
	return condition.WaitIdle(condition.Of(condition.DrainNeedsKubernetes, "group", group.Ref()))
}
