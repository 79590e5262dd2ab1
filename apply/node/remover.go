// Package node drains nodes and removes them from the cluster.
//
// It is the only package that cordons, deregisters, drains, detaches or terminates a node, lowers a desired capacity, or
// deletes a group. internal/archtest enforces that. Start with [Remover].
//
// A worker leaves in the actions that [Worker.Next] chooses, whatever the reason, behind the gate of apply/availability. This package
// does not decide which workers go. Every suspension, cordon, taint and deregistration is undone once it is no longer needed
// (release.go).
//
// A [ControlPlane] takes one control-plane node out, in the actions that [Replacement.Next] chooses, behind the quorum gate.
// An operation that must skip the drain uses [Remover.WithoutDrain].
//
// Pods are evicted before a node has left the load balancers of Services: with externalTrafficPolicy: Local, waiting would keep a
// Service's only pod on a node that gets no traffic. An empty node that has to wait is detached, so that its successor launches
// in the same zone. A node with pods may have to return, so its group is raised instead. A surplus node is terminated only after
// its pods run elsewhere; a rollout cannot wait like that, because a pod may need the node's successor.
package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// Kubernetes drains nodes; [kubeclient.Cluster] implements it.
type Kubernetes interface {
	actual.NodeLister
	// Cordon starts a drain without evicting any pod. It returns the node as it is afterwards.
	Cordon(ctx context.Context, node kube.Node) (kube.Node, error)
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
	Gate       *availability.Gate
	Log        *slog.Logger
	Now        func() time.Time
	// OnMark is called when a group's surge tag has been written. If kops deleted that before the next observation, the surge would
	// pass for the group's size, and stay.
	OnMark func(group topology.Ref, key, value string)
	// OnCordon, if set, is called when a node has been cordoned, and with the zero value when it has been returned.
	OnCordon func(group topology.Ref, instance string, cordon groupstatus.CordonCopy)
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
	if cfg.Kubernetes != nil && cfg.OnCordon != nil {
		cfg.Kubernetes = cordonCopier{Kubernetes: cfg.Kubernetes, cfg: cfg, instances: in.Instances}
	}
	return &Remover{
		cfg:    cfg,
		in:     in,
		aws:    cloud{clients: cfg.Clients, resources: cfg.Resources},
		groups: cfg.Resources.Groups,
	}
}

// DeleteEmptyGroup deletes a worker group, unless it has launched an instance since the plan was made.
func (r *Remover) DeleteEmptyGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	live, err := r.groups.Describe(ctx, group)
	if err != nil {
		return fmt.Errorf("observe the group's instances: %w", err)
	}
	if n := len(resource.ActiveInstances(live)); n > 0 && !isBeingDeleted(live) {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return r.aws.deleteGroup(ctx, group.Name)
}
