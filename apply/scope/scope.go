// Package scope answers: what do the operations of one reconcile share?
//
// A [Scope] has the observation, the target, and the clients that change the cluster. [New] decides once whether the
// target is that of the manifests, or only the end of what is in flight.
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
	"github.com/quorate/quorate/topology"
)

// Etcd asks etcd members how they are, and hands leadership over; [etcdclient.Prober] does it over the network. One that is also
// a [controlplane.Maintainer] is used for maintenance.
type Etcd interface {
	controlplane.Etcd
	controlplane.Leadership
}

// Kubernetes is the API of a cluster; [kube.Cluster] implements it.
type Kubernetes interface {
	controlplane.Nodes
	monitor.Kubernetes
	node.Kubernetes
}

// RestoreFinisher is [etcdclient.Prober.FinishRestore].
type RestoreFinisher func(ctx context.Context, main etcdclient.Cluster, sample keysample.Sample) (etcdclient.Restored, error)

// Config connects operations to a cluster.
type Config struct {
	Clients awsapi.Clients
	Cluster string
	// Commit is the commit being applied; it goes into the tokens that make
	// creating calls idempotent.
	Commit string
	// Etcd asks the members of the cluster how they are.
	Etcd Etcd
	// FinishRestore is required to restore etcd.
	FinishRestore RestoreFinisher
	// Nodes is the cluster's Kubernetes API. Without it instances are replaced without being drained
	// first, and count as ready when AWS says so.
	Nodes Kubernetes
	// Records is required with Nodes. Without it no replacement begins.
	Records monitor.Records
	// Keys makes what is in the secrets of the state store. Without it none can be made.
	Keys resource.Keys
	// Now is the time; nil means AWS's clock.
	Now func() time.Time
	// CheckPause reads the state store, and is called immediately before each new disruption, from several goroutines.
	// It returns nil, or a [*condition.WaitError]: with the code [condition.Paused] if the cluster is paused, and with
	// another code if the store cannot be read. If CheckPause is nil, no disruption starts.
	CheckPause disruption.PauseCheck
}

// A Mode says how much of the plan may be carried out.
type Mode int

const (
	// Apply carries out the plan.
	Apply Mode = iota
	// FinishInFlight begins nothing of the plan. It repairs, and brings what was begun to a safe point.
	FinishInFlight
	// Advise only reads, to say what would be done.
	Advise
)

// A Scope lasts for one reconcile.
type Scope struct {
	Observed
	Hooks
	// Target is that of the manifests, but in [FinishInFlight] mode only what is in flight. Proposed is always the former.
	Target
	Proposed Target
	// Paused is why nothing more of the plan may begin.
	Paused condition.Condition

	Config       Config
	Resources    *resource.Client
	Nodes        *node.Remover
	ControlPlane *controlplane.Run
	Health       *monitor.Monitor
	// Runner is completed by whatever knows the operations.
	Runner step.Runner

	mode Mode
}

// New makes no call.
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
		Have: s.Have, Instances: s.Instances, Marks: s.Marks, RestoredAt: s.Restore.Started, Plan: s.Plan, Rolling: s.Rolling, Proceeds: s.Proceeds(), Paused: s.Paused,
	})
	s.ControlPlane = s.newControlPlane()
	s.Runner = step.Runner{Changed: s.ControlPlane.Changed, Progress: s.Progress, Now: cfg.Now}
	return s
}

// Proceeds reports that the plan is carried out.
func (s *Scope) Proceeds() bool { return s.mode == Apply }

// Now is AWS's time.
func (s *Scope) Now() time.Time { return s.Config.Now() }

// CheckPause is [disruption.PauseCheck.Allow].
func (s *Scope) CheckPause(ctx context.Context, phase disruption.Phase) error {
	return s.Config.CheckPause.Allow(ctx, phase)
}

// WithPermits attaches an issuer that observes nothing more before a call.
func (s *Scope) WithPermits(ctx context.Context, by disruption.Issuer, phase disruption.Phase) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return s.Config.CheckPause.Issue(ctx, by, phase, time.Now())
	})
}

// RunSteps runs steps of the plan, each by the operation that handles it.
func (s *Scope) RunSteps(ctx context.Context, steps []order.Step) []step.Outcome {
	defer s.Resources.FinishCreations(ctx)
	return s.Runner.Run(ctx, steps)
}

// AdmitStep returns a wait for a step that may not begin, whichever operation handles it. From a stale observation only
// creations and changes in place proceed. During a pause only rollouts do, up to their next safe point.
func (s *Scope) AdmitStep(c diff.Change) error {
	needsFreshRead := c.Effect != diff.Create && c.Effect != diff.InPlace && !s.Plan.EndsCluster()
	if stale := s.StaleRead(); needsFreshRead && stale.Code != "" {
		return condition.WaitIdle(stale)
	}
	if s.Plan.Change(c.Ref).Effect != diff.Roll {
		return condition.WaitIdle(s.Paused)
	}
	return nil
}

// StaleRead is [Input.StaleRead].
func (s *Scope) StaleRead() condition.Condition { return staleRead(s.Created, s.Target) }

// MinSize is how many instances make a wanted group whole. That is AWS's number unless the plan changes it: a schedule may have set it.
func (s *Scope) MinSize(want topology.AutoScalingGroup) int {
	if have, exists := topology.Find[topology.AutoScalingGroup](s.Have, want.Ref()); exists && !s.Plan.Change(want.Ref()).Has("min") {
		return have.Min
	}
	return want.Min
}
