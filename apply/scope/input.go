package scope

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// Input is the observed state, the target and the callbacks of one reconcile.
type Input struct {
	Observed
	Target
	Hooks
	// Paused is the reason why no further step of the plan may start. It is zero if steps may start.
	Paused condition.Condition
	// Approved has the rolling update settings of each group, from the last manifests that were allowed to proceed.
	Approved map[topology.Ref]topology.RollingUpdate
}

// Observed is the cluster as it was when the plan was made.
type Observed struct {
	Have      topology.Topology
	Bindings  topology.Bindings
	Instances []topology.Instance
	// Desired is the desired capacity of each group.
	Desired map[topology.Ref]int
	// Marks are the tags in which Quorate records its rollouts and repairs of each group.
	Marks map[topology.Ref]topology.Tags
	// RetiredVolumes are the volumes of etcd members that have been replaced.
	RetiredVolumes []topology.RetiredVolume
	// Created lists recently created resources that Have does not contain yet.
	Created creation.Log
	// Restore is the latest recorded etcd restore.
	Restore restore.Restore
	// Stopped is set if the current manifests, or the last ones that were allowed to proceed, scale the cluster to zero.
	Stopped bool
}

// A Target is the desired state of a cluster, with the plan and the settings for reaching it.
type Target struct {
	Want topology.Topology
	Plan diff.Plan
	// Steps are the changes of the plan, in the order that reviewers saw. If nil, [order.Steps] orders them by zone.
	Steps []order.Step
	// Status is the control-plane status that was used to order the steps, or nil if none was observed. A run reuses it for a few
	// seconds at most.
	Status *controlplane.Status
	// Rolling has the rolling update settings of each group.
	Rolling     map[topology.Ref]topology.RollingUpdate
	Maintenance controlplane.MaintenancePolicy
	// Checks are the health checks of the cluster's environment.
	Checks validation.Checks
	// Digest is a hash of the manifests.
	Digest string
	// EndedHalts has, by group, the record of a failed (halted) rollout that the manifests fix, or whose retry a user has
	// confirmed.
	EndedHalts    map[topology.Ref]repair.Mark
	Confirmations confirm.Scope
}

// Hooks call back into the reconciler. ConfirmCommit and Progress may be called from several goroutines.
type Hooks struct {
	// ConfirmCommit returns a wait unless the manifests are known to be the newest. It is called before a step that cannot be
	// undone.
	ConfirmCommit func(context.Context) error
	// SaveCreated merges changes into the stored log of created resources that AWS may not show yet.
	SaveCreated func(ctx context.Context, changes creation.Log) error
	// SaveRestore records the next phase of a restore.
	SaveRestore func(context.Context, restore.Restore) error
	// Progress, if set, is called with each outcome as soon as it is known.
	Progress func(step.Outcome)
}

// inFlightTarget returns the target to use while the manifests may not proceed, as during a pause, so that only work that has
// begun continues. Its desired state is what AWS already has. It keeps halts and the approved rolling update settings, and forces
// no drain.
//
// It drops rollouts that first need another step or a new group size. They cannot finish, so their nodes return to service.
func (in Input) inFlightTarget() Target {
	t := in.Target
	t.Want = in.Have
	t.Status = nil
	t.EndedHalts = nil
	t.Plan.Changes = slices.DeleteFunc(slices.Clone(in.Plan.Changes), func(c diff.Change) bool {
		if c.Effect != diff.Roll {
			return true
		}
		resizes := c.Has("min") || c.Stops()
		waitsForOtherStep := func(s order.Step) bool { return s.Change.Ref == c.Ref && len(s.After) > 0 }
		return resizes || slices.ContainsFunc(in.Steps, waitsForOtherStep)
	})
	t.Rolling = map[topology.Ref]topology.RollingUpdate{}
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Have) { // including groups that the manifests remove
		t.Rolling[g.Ref()] = in.inFlightSettings(g.Ref())
	}
	return t
}

// inFlightSettings returns a group's rolling update settings from the last manifests that were allowed to proceed, without any
// permission that the new manifests withdraw. They never force a drain.
func (in Input) inFlightSettings(group topology.Ref) topology.RollingUpdate {
	proposed := in.Rolling[group]
	settings, recorded := in.Approved[group]
	if !recorded {
		settings.MaxSurge.N = 1
	}
	settings.AllowDowntime = settings.AllowDowntime && proposed.AllowDowntime
	settings.CloudOnly = settings.CloudOnly && proposed.CloudOnly
	settings.SurgeOnly = settings.SurgeOnly || proposed.SurgeOnly
	settings.ForceAfter = 0
	settings.Unmanaged = false
	settings.ReadyWithin = cmp.Or(repair.ParseMarks(in.Marks[group]).RolledFrom.Limit, settings.RecoveryLimit())
	return settings
}

// StaleRead returns a condition that names a resource which Quorate has created but the plan does not know, or zero if there
// is none. Such a plan may mistake references to that resource for foreign ones, so it must not remove or replace anything.
func (in Input) StaleRead() condition.Condition { return findStaleRead(in.Created, in.Target) }

func findStaleRead(created creation.Log, t Target) condition.Condition {
	for _, ref := range slices.SortedFunc(maps.Keys(created), topology.CompareRefs) {
		entry := created[ref]
		_, wanted := t.Want.Get(ref)
		if entry.ID == "" || !wanted {
			continue
		}
		if !t.Plan.IsTeardown() || creation.CanDuplicate(ref.Kind) {
			return resource.NotVisibleUntil(ref, entry)
		}
	}
	return condition.Condition{}
}

// HasControlPlane reports whether AWS has a control-plane group. It is false for a cluster that is yet to be created.
func (o Observed) HasControlPlane() bool { return len(topology.ControlPlaneGroups(o.Have)) > 0 }

// IsStopped reports whether the control plane is at zero because the manifests asked for it. A cluster that a user scaled to
// zero by hand is broken, not stopped.
func (o Observed) IsStopped() bool {
	groups := topology.ControlPlaneGroups(o.Have)
	return o.Stopped && len(groups) > 0 && !slices.ContainsFunc(groups, func(g topology.AutoScalingGroup) bool {
		return g.Max > 0 || len(topology.ActiveInstances(g.Ref(), o.Instances)) > 0
	})
}

// CountInService counts the instances of a group that AWS has in service.
func (o Observed) CountInService(group topology.Ref) int {
	n := 0
	for _, m := range o.Instances {
		if m.Group == group && m.InService() {
			n++
		}
	}
	return n
}
