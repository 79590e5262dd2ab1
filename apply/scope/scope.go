// Package scope holds what the operations of one reconcile share.
//
// A [Scope] has the observed state, the target, and the clients that change the cluster. [New] decides once whether the target
// is the one in the manifests, or only the completion of work in flight.
package scope

import (
	"context"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/monitor"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Etcd probes etcd members and transfers leadership; [etcdclient.Prober] implements it. If an implementation is also a
// [controlplane.Maintainer], it is used for etcd maintenance.
type Etcd interface {
	controlplane.Etcd
	controlplane.Leadership
}

// Kubernetes is the API of a cluster; [kube.Cluster] implements it.
type Kubernetes interface {
	controlplane.Nodes
	monitor.Kubernetes
	node.Kubernetes
	CriticalWorkloads(ctx context.Context, namespace string) ([]kube.Workload, error)
}

// RestoreFinisher compares the restored etcd main with a sample of its backup, and deletes the entries of API servers that are
// gone.
type RestoreFinisher func(ctx context.Context, main etcdclient.Cluster, sample keysample.Sample) (etcdclient.Restored, error)

// Config connects operations to a cluster.
type Config struct {
	Clients awsapi.Clients
	Cluster string
	// Commit is the commit being applied; it goes into the tokens that make
	// creating calls idempotent.
	Commit string
	// Etcd probes the cluster's etcd members.
	Etcd Etcd
	// FinishRestore is required to restore etcd.
	FinishRestore RestoreFinisher
	// Nodes is the cluster's Kubernetes API. Without it no node can be drained, and instances count as ready when AWS says so.
	Nodes Kubernetes
	// Records stores the record of the latest rollout. It is required if Nodes is set: no replacement starts without it.
	Records monitor.Records
	// Keys generates the contents of the secrets in the state store. Without it, no secret can be created.
	Keys resource.Keys
	// Now returns the current time. If nil, AWS's clock is used.
	Now func() time.Time
	// CheckPause reads the state store, and is called immediately before each new disruption, from several goroutines.
	// It returns nil, or a [*condition.WaitError]: with the code [condition.Paused] if the cluster is paused, and with
	// another code if the store cannot be read. If CheckPause is nil, no disruption starts.
	CheckPause disruption.PauseCheck
}

// A Mode says how much of the plan may be applied.
type Mode int

const (
	// Apply applies the plan.
	Apply Mode = iota
	// FinishInFlight starts no step of the plan. It repairs the cluster, and either finishes removing each node that is already
	// out of service or returns it to service.
	FinishInFlight
	// Advise only reads, in order to report what would be done.
	Advise
)

// A Scope is the state that the operations share. It lasts for one reconcile.
type Scope struct {
	Observed
	Hooks
	// Target is what the operations work towards. In [FinishInFlight] mode it covers only the work in flight.
	Target
	// Proposed is the target of the manifests, in every mode.
	Proposed Target
	// Paused is the reason why no further step of the plan may start. It is zero if steps may start.
	Paused condition.Condition

	Config       Config
	Resources    *resource.Client
	Nodes        *node.Remover
	ControlPlane *controlplane.Run
	Health       *monitor.Monitor
	// Runner runs the steps. Package apply sets its Apply and ApplyEarly functions, because only it knows the operations.
	Runner step.Runner

	mode Mode
}

// New returns the scope for one reconcile. It makes no API call.
func New(cfg Config, in Input, mode Mode) *Scope {
	if cfg.Now == nil {
		cfg.Now = awsapi.Now
	}
	if in.Steps == nil {
		in.Steps = order.Steps(in.Plan, nil)
	}
	s := &Scope{Observed: in.Observed, Hooks: in.Hooks, Target: in.Target, Proposed: in.Target, Paused: in.Paused, Config: cfg, mode: mode}
	if mode == FinishInFlight {
		s.Target = in.inFlightTarget()
	}
	if s.Progress == nil {
		s.Progress = func(step.Outcome) {}
	}
	s.Resources = resource.New(resource.Config{
		Clients: cfg.Clients, Cluster: cfg.Cluster, Commit: cfg.Commit, Now: cfg.Now, Keys: cfg.Keys,
		Plan: s.Plan, Bindings: s.Bindings, Created: s.Created, SaveCreated: s.SaveCreated,
	})
	s.Health = &monitor.Monitor{Kubernetes: cfg.Nodes, Records: cfg.Records, Checks: s.Checks, ReadOnly: mode == Advise}
	s.Nodes = node.NewRemover(node.Config{
		Clients: cfg.Clients, Resources: s.Resources, Kubernetes: cfg.Nodes, Health: s.Health, CheckPause: cfg.CheckPause, Now: cfg.Now,
		Have: s.Have, Instances: s.Instances, Marks: s.Marks, RestoredAt: s.Restore.Started, Plan: s.Plan, Rolling: s.Rolling, AppliesPlan: s.AppliesPlan(), Paused: s.Paused,
	})
	s.ControlPlane = s.newControlPlane()
	s.Runner = step.Runner{Changed: s.ControlPlane.MarkChanged, Progress: s.Progress, Now: cfg.Now}
	return s
}

// AppliesPlan reports whether the plan is being applied.
func (s *Scope) AppliesPlan() bool { return s.mode == Apply }

// Now returns the current time, by default from AWS's clock.
func (s *Scope) Now() time.Time { return s.Config.Now() }

// CheckPause returns nil if a disruption in that phase may go ahead now, and otherwise a [*condition.WaitError].
func (s *Scope) CheckPause(ctx context.Context, phase disruption.Phase) error {
	return s.Config.CheckPause.Allow(ctx, phase)
}

// WithPermits returns a context that authorizes AWS calls which can remove capacity, in the name of the given issuer. It checks
// only the pause before each call, and does not observe the cluster again.
func (s *Scope) WithPermits(ctx context.Context, by disruption.Issuer, phase disruption.Phase) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return s.Config.CheckPause.Issue(ctx, by, phase, time.Now())
	})
}

// RunSteps runs the given steps of the plan. Each step goes to the operation that handles it.
func (s *Scope) RunSteps(ctx context.Context, steps []order.Step) []step.Outcome {
	defer s.Resources.FinishCreations(ctx)
	return s.Runner.Run(ctx, steps)
}

// AdmitStep returns a [*condition.WaitError] if a step may not start, whichever operation handles it. If the plan was made before
// AWS showed a newly created resource, only creations and in-place updates may start. During a pause only rollouts continue, to
// finish the replacements that have begun.
func (s *Scope) AdmitStep(c diff.Change) error {
	needsFreshRead := c.Effect != diff.Create && c.Effect != diff.InPlace && !s.Plan.IsTeardown()
	if stale := s.StaleRead(); needsFreshRead && stale.Code != "" {
		return condition.WaitIdle(stale)
	}
	if s.Plan.Change(c.Ref).Effect != diff.Roll {
		return condition.WaitIdle(s.Paused)
	}
	return nil
}

// StaleRead returns a condition that names a resource which Quorate has created, but AWS did not show yet when the plan was made.
// It is zero if there is none.
func (s *Scope) StaleRead() condition.Condition { return findStaleRead(s.Created, s.Target) }

// MinSize returns the minimum number of instances that a desired group must have once the plan is applied. That differs from the
// manifest's value if a scheduled action sets it.
func (s *Scope) MinSize(want topology.AutoScalingGroup) int {
	change := s.Plan.Change(want.Ref())
	if planned, isGroup := change.Want.(topology.AutoScalingGroup); isGroup && change.Has("min") {
		return planned.Min
	}
	if have, exists := topology.Find[topology.AutoScalingGroup](s.Have, want.Ref()); exists {
		return have.Min
	}
	return want.Min
}
