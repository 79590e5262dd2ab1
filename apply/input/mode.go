package input

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// Mode determines what one reconcile may do. Only decideMode in sync/reconcile chooses it.
type Mode string

// The modes.
const (
	// ModeApply applies the plan, and repairs unhealthy nodes.
	ModeApply Mode = "Apply"
	// ModeFinishInFlight starts no new step of the plan. It only finishes work that must not be left half done, such as replacing a
	// node that is already out of service, and repairs unhealthy nodes.
	ModeFinishInFlight Mode = "FinishInFlight"
	// ModePlanOnly observes, and changes nothing.
	ModePlanOnly Mode = "PlanOnly"
	// ModeTeardown deletes the cluster.
	ModeTeardown Mode = "Teardown"
)

// AppliesPlan reports whether the plan is applied in this mode.
func (m Mode) AppliesPlan() bool { return m == ModeApply || m == ModeTeardown }

// WithMode returns the input for a reconcile in the given mode. In [ModeFinishInFlight] its target covers only the work that has
// begun.
func (in Cluster) WithMode(mode Mode) Cluster {
	in.Mode = mode
	if in.Steps == nil {
		in.Steps = order.Steps(in.Plan, nil)
	}

	in.Proposed = in.Target
	if in.Whole != nil {
		in.Proposed = *in.Whole
	}
	if mode == ModeFinishInFlight {
		in.Target = in.inFlightTarget()
	}

	in.Dispositions = ListDispositions(in.Plan, in.Instances)
	return in
}

// HasUsablePlan is false if there is no plan, or if the plan has a forbidden change. None of its steps is attempted then.
func (in Cluster) HasUsablePlan() bool {
	return !in.Unplanned && len(in.Proposed.Plan.Forbidden()) == 0
}

// inFlightTarget returns the target to use while the manifests may not proceed, as during a pause, so that only work that has
// begun continues. Its desired state is what AWS already has. It keeps halts and the approved rolling update settings, and forces
// no drain.
//
// It drops rollouts that first need another step or a new group size. They cannot finish, so their nodes return to service.
func (in Cluster) inFlightTarget() Target {
	target := in.Target
	if !in.HasUsablePlan() {
		target = Target{}
	}
	target.Want = in.Have()
	target.EndedHalts = nil

	target.Plan.Changes = slices.DeleteFunc(slices.Clone(target.Plan.Changes), func(change diff.Change) bool {
		return !in.canFinish(change)
	})

	target.Rolling = map[topology.Ref]topology.RollingUpdate{}
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) { // including groups that the manifests remove
		target.Rolling[group.Ref()] = in.inFlightSettings(group.Ref())
	}
	for _, pool := range topology.NodePoolsIn(in.Approved) {
		target.Rolling[pool] = in.inFlightSettings(pool)
	}
	return target
}

// canFinish reports whether a change is a rollout that needs nothing from the manifests that may not proceed.
func (in Cluster) canFinish(change diff.Change) bool {
	// A commit that may not proceed releases no held node.
	if change.Effect != diff.Roll || in.inFlightSettings(change.Ref).Held {
		return false
	}

	resizes := change.Has("min") || change.Stops()
	needsTemplate := in.Plan.TemplateChange(change.Ref).Effect != diff.None
	needsOtherStep := len(in.StepOf(change.Ref).After) > 0
	return !resizes && !needsTemplate && !needsOtherStep
}

// inFlightSettings returns a group's rolling update settings from the last manifests that were allowed to proceed, without any
// permission that the new manifests withdraw. They never force a drain.
func (in Cluster) inFlightSettings(group topology.Ref) topology.RollingUpdate {
	proposed := in.Rolling[group]
	settings, recorded := in.Approved[group]
	if !recorded {
		settings.MaxSurge.N = 1
	}

	settings.AllowDowntime = settings.AllowDowntime && proposed.AllowDowntime
	settings.CloudOnly = settings.CloudOnly && proposed.CloudOnly
	settings.Held = settings.Held || proposed.Held
	settings.ForceAfter = 0
	settings.Unmanaged = false

	// A rollout keeps the time limit that it began with.
	rolledFrom := in.Facts.Marks[group].RolledFrom
	settings.ReadyWithin = cmp.Or(rolledFrom.Limit, settings.RecoveryLimit())
	return settings
}
