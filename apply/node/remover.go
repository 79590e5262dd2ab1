// Package node drains nodes and removes them from the cluster.
//
// It is the only package that cordons, deregisters, drains, detaches or terminates a node, lowers a desired capacity, or
// deletes a group. internal/archtest enforces that. Start with [Remover].
//
// Workers are removed by one procedure (removal.go), whatever the reason. It follows these rules:
//
//   - apply/pace limits how many workers are removed at once, and only nodes that serve count as capacity.
//   - An instance ends only after it has left its load balancers (balancers.go, departure.go).
//   - Every evicted workload gets back as many ready pods as it had; see apply/rollout.
//   - A drain that exceeds its time limit continues, and is reported to an operator.
//   - Without access to Kubernetes, no running worker is removed unless the manifests allow that.
//   - Every suspension, cordon, taint, deregistration and raised size is undone once it is no longer needed (release.go, surge.go).
//
// A [ControlPlane] takes one control-plane node out, in the moves that [Replacement.Next] chooses, behind the quorum gate.
// An operation that must skip the drain uses [Remover.WithoutDrain].
package node

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/topology"
)

// Kubernetes drains nodes; [kubeclient.Cluster] implements it.
type Kubernetes interface {
	actual.NodeLister
	// Cordon starts a drain without evicting any pod.
	Cordon(ctx context.Context, node kube.Node) error
	// Drain advances a drain, and returns what is left.
	Drain(ctx context.Context, node kube.Node, options kubeclient.DrainOptions) (kubeclient.Progress, error)
	// RecordDrained returns when a drain was first found complete.
	RecordDrained(ctx context.Context, node kube.Node) (time.Time, error)
	// PostponeDrain uncordons a node that cannot be drained now, and marks it for a later attempt.
	PostponeDrain(ctx context.Context, node kube.Node) error
	// Uncordon uncordons a node that is no longer to be removed.
	Uncordon(ctx context.Context, node kube.Node) error
	// SetTaint adds or removes the taint that makes the scheduler prefer other nodes.
	SetTaint(ctx context.Context, node kube.Node, tainted bool) error
	// ProtectAsSurge tells the cluster autoscaler to keep a node, or takes that back.
	ProtectAsSurge(ctx context.Context, node kube.Node, protected bool) error
}

// Config configures a [Remover].
type Config struct {
	Clients   awsapi.Clients
	Resources *resource.Client
	// Kubernetes is nil without access to the cluster's API.
	Kubernetes Kubernetes
	Reader     actual.Reader
	Recorder   *Recorder
	Log        *slog.Logger
	CheckPause disruption.PauseCheck
	Now        func() time.Time

	// SpendCanary records that a working node is about to be drained, although its group has no working new node.
	SpendCanary func(ctx context.Context, group topology.Ref, instance string) error
	// RestoredAt is when etcd was last restored. The kubelet of an older worker may neither start nor stop pods.
	RestoredAt time.Time
}

// A Remover removes the nodes of one cluster during one reconcile. Each method does as much as is possible now, and returns a
// [*condition.WaitError] if work remains. It is safe for concurrent use on different groups.
type Remover struct {
	cfg    Config
	in     input.Cluster
	aws    cloud
	groups resource.Groups

	drainCache kubeclient.DrainCache

	// keepCordoned has the IDs of the instances that must stay cordoned.
	keepCordoned syncSet
	// keepSuspended has the names of the groups whose launches must stay suspended.
	keepSuspended syncSet
	// overdue has the names of the groups with an overdue drain.
	overdue syncSet
	// tainted has the IDs of the instances that this reconcile has tainted.
	tainted syncSet
	// budgetWanted is set if a drain waits for those of other groups.
	budgetWanted atomic.Bool

	// cordonOnce cordons the workers of a cluster that stops. cordoned has its nodes from before that, by instance ID.
	cordonOnce sync.Once
	cordoned   map[string]kube.Node
	cordonErr  error
}

// A syncSet is a set of strings that is safe for concurrent use.
type syncSet struct{ members sync.Map }

func (s *syncSet) add(name string) { s.members.Store(name, true) }

func (s *syncSet) has(name string) bool {
	_, found := s.members.Load(name)
	return found
}

// maxParallelNodes bounds the nodes that are being worked on at one moment. At 0.3 s a call, terminations then stay near the 20 a second
// that internal/awsapi assumes for Auto Scaling.
const maxParallelNodes = 8

// forEach calls work for several items at once. After an error it begins no further item, and returns the first error.
func forEach[T any](items []T, work func(i int, item T) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(maxParallelNodes)

	for i, item := range items {
		if failed.Err() != nil {
			break
		}
		group.Go(func() (err error) {
			defer condition.Recover(&err)
			return work(i, item)
		})
	}
	return group.Wait()
}

// NewRemover returns a Remover. It makes no API call.
func NewRemover(cfg Config, in input.Cluster) *Remover {
	return &Remover{
		cfg:    cfg,
		in:     in,
		aws:    cloud{clients: cfg.Clients, resources: cfg.Resources},
		groups: cfg.Resources.Groups,
	}
}

// IsOld reports whether the plan replaces or removes an instance.
func (r *Remover) IsOld(instance topology.Instance) bool {
	plan := r.in.Plan
	return plan.ReplacesMembersOf(instance.Group) ||
		slices.ContainsFunc(plan.Changes, func(c diff.Change) bool { return diff.ContainsInstance(c.Old, instance) })
}

// isStale reports whether the instance is a worker that was launched before the last etcd restore. Its kubelet may report Ready,
// but neither start nor stop pods.
func (r *Remover) isStale(instance topology.Instance) bool {
	return instance.Role == topology.Worker && !instance.Launched.IsZero() && instance.Launched.Before(r.cfg.RestoredAt)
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
func (r *Remover) requireKubernetes(group topology.InstanceGroup) error {
	if r.cfg.Kubernetes != nil || group.InstanceRole() == topology.Bastion || r.in.Rolling[group.Ref()].CloudOnly {
		return nil
	}
	return condition.WaitIdle(condition.Of(condition.DrainNeedsKubernetes, "group", group.Ref()))
}
