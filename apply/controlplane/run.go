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

// A Run is all that one reconcile does with the control plane. It remembers what this reconcile saw and did; the next one
// checks again.
type Run struct {
	Observer
	Input
	// Writer and Remover are nil if a caller only wants to know what would be done.
	Writer  Writer
	Remover Remover
	// Leadership is moved before a leader goes.
	Leadership Leadership
	// Maintainer is nil if etcd cannot be maintained.
	Maintainer Maintainer
	// SuspendValidation, if set, is called before any node is judged if the Kubernetes API is read-only.
	SuspendValidation func(context.Context)
	// CheckPause is called before each new disruption. If it is nil, none starts.
	CheckPause disruption.PauseCheck
	// Validator compares nodes, pods and checks with the cluster before the rollout.
	Validator Validator
	// CheckImage returns a condition if a version of the group's launch template has a deregistered image.
	CheckImage func(ctx context.Context, group topology.AutoScalingGroup, version string) condition.Condition

	// seen is the control plane before the first step, and changed that something was done since.
	seen    *Status
	changed atomic.Bool
	// reconfigured is the group whose settings the gate has allowed to change in this run.
	reconfigured atomic.Pointer[topology.Ref]
	// haltReason is why nothing rolls in this run, if so, halted that an author must resume it, and ended that a node is being
	// ended because it is broken.
	haltReason    condition.Condition
	halted, ended bool
	// noRoute is set if new nodes could not be observed while the API is read-only.
	noRoute condition.Condition
	// broken are the groups whose node is to be ended for that, or was begun to be.
	broken []topology.Ref
}

// Input is what a run goes by.
type Input struct {
	// Plan leads from Have to Want.
	Plan       diff.Plan
	Want, Have topology.Topology
	// Marks are the tags by which the service remembers what it did about a group, as they were when the plan was made.
	Marks map[topology.Ref]topology.Tags
	// Planned is how the control plane was seen when the steps were put in order; nil if it was not observed. It is believed for
	// as long as what the run sees itself.
	Planned *Status
	// Digest stands for what the manifests say, and Paused is why nothing more is to be begun.
	Digest string
	Paused condition.Condition
	// EndedHalts are the marks of halts that no longer count, by group.
	EndedHalts    map[topology.Ref]repair.Mark
	Confirmations confirm.Scope
	// Policy says how etcd is maintained.
	Policy MaintenancePolicy
	// ConfirmCommit returns a [*condition.WaitError] unless the manifests are known to be the newest. It is called before an
	// irreversible step begins. Nil needs no confirmation.
	ConfirmCommit func(context.Context) error
}

// A Validator knows what has got worse since the rollout began; see apply/validation.
type Validator interface {
	// MayReplace returns the zero condition if the replacement of a working instance may begin.
	MayReplace(group topology.Ref, instance string, drains bool) condition.Condition
	// RecordDrain is called before each step of a drain.
	RecordDrain(ctx context.Context, node kube.Node) error
	Health(group topology.Ref) repair.Health
	// ChangedAddons are the sorted names of the addons that the rollout has changed.
	ChangedAddons() []string
}

// Writer changes what removes no node. Nothing of it asks whether it may: that was done.
type Writer interface {
	Groups
	Instances
	Snapshots
	// Detach takes a volume from a dead instance, as it was advised.
	Detach(ctx context.Context, a repair.Advice, now time.Time) error
}

// Status is the control plane as it was seen when nothing had been done yet; if something was, or that is a while ago, it
// is checked again.
func (r *Run) Status(ctx context.Context) (Status, error) {
	if r.seen != nil && !r.changed.Load() && !r.seen.old() {
		return *r.seen, nil
	}
	return r.Check(ctx)
}

// Check observes the control plane now.
func (r *Run) Check(ctx context.Context) (Status, error) {
	return r.Observe(ctx, r.Plan.BeforeReplacements(r.Want))
}

// Seen is the control plane before the first step; nil if it was not observed.
func (r *Run) Seen() *Status { return r.seen }

// Changed notes that something was changed, so that what was seen before counts no longer.
func (r *Run) Changed() { r.changed.Store(true) }

// first is the control plane as the plan saw it, if that was just now, and by all who can be asked.
func (r *Run) first(ctx context.Context) (Status, error) {
	if r.Planned == nil || r.Planned.old() || r.Nodes != nil && r.Planned.joined == nil {
		return r.Check(ctx)
	}
	seen := *r.Planned
	seen.rolling = r.Rolling
	return seen, nil
}

// old is the instance of a group that the plan replaces.
func (r *Run) old(group topology.Ref) (topology.Instance, bool) {
	for _, m := range r.Plan.Change(group).Old {
		if m.Group == group {
			return m.Instance, true
		}
	}
	return topology.Instance{}, false
}
