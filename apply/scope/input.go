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

// Input is what one reconcile is about.
type Input struct {
	Observed
	Target
	Hooks
	// Paused is why nothing more of the plan may begin; zero if it may.
	Paused condition.Condition
	// Approved is the pace of each group in the last manifests that were allowed to proceed.
	Approved map[topology.Ref]topology.RollingUpdate
}

// Observed is the cluster as it was when the plan was made.
type Observed struct {
	Have      topology.Topology
	Bindings  topology.Bindings
	Instances []topology.Instance
	// Desired is the desired capacity of each group.
	Desired map[topology.Ref]int
	// Marks are the tags by which the service remembers what it did about a group; see [topology.MarkTags].
	Marks map[topology.Ref]topology.Tags
	// RetiredVolumes were those of replaced etcd members.
	RetiredVolumes []topology.RetiredVolume
	// Created are the recent creations that Have lacks.
	Created creation.Log
	// Restore is the newest one on record.
	Restore restore.Restore
	// Stopped says that these manifests, or the last that were allowed to proceed, have the cluster at zero.
	Stopped bool
}

// A Target is what a reconcile works towards.
type Target struct {
	Want topology.Topology
	Plan diff.Plan
	// Steps are the changes of the plan in the order in which they were shown; nil means that of [order.Steps] by zone.
	Steps []order.Step
	// Status is the control plane by which the steps were ordered; nil if it was not observed. It expires like a fresh observation.
	Status *controlplane.Status
	// Rolling is the pace of each group.
	Rolling     map[topology.Ref]topology.RollingUpdate
	Maintenance controlplane.MaintenancePolicy
	// Checks are those of the cluster's environment.
	Checks validation.Checks
	// Digest stands for what the manifests say.
	Digest string
	// EndedHalts are the halts that the manifests fix, or whose retry is confirmed, by group.
	EndedHalts    map[topology.Ref]repair.Mark
	Confirmations confirm.Scope
}

// Hooks call back into the reconciler. ConfirmCommit and Progress may be called from several goroutines.
type Hooks struct {
	// ConfirmCommit is called before an irreversible step begins; see [controlplane.Input].
	ConfirmCommit func(context.Context) error
	// SaveCreated is [resource.Config.SaveCreated].
	SaveCreated func(ctx context.Context, changes creation.Log) error
	// SaveRestore records the next phase of a restore.
	SaveRestore func(context.Context, restore.Restore) error
	// Progress, if set, is told each outcome as it comes.
	Progress func(step.Outcome)
}

// inFlightTarget is the target while the manifests may not proceed. It wants what AWS has, keeps halts and the approved pace,
// and forces no drain. A rollout that needs another step or a new size first cannot finish, so its nodes return to service.
func (in Input) inFlightTarget() Target {
	t := in.Target
	t.Want = in.Have
	t.Status = nil
	t.EndedHalts = nil
	t.Plan.Changes = slices.DeleteFunc(slices.Clone(in.Plan.Changes), func(c diff.Change) bool {
		behind := func(s order.Step) bool { return s.Change.Ref == c.Ref && len(s.After) > 0 }
		return c.Effect != diff.Roll || c.Has("min") || c.Stops() || slices.ContainsFunc(in.Steps, behind)
	})
	t.Rolling = map[topology.Ref]topology.RollingUpdate{}
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Have) { // also those that the manifests remove
		t.Rolling[g.Ref()] = in.inFlightPace(g.Ref())
	}
	return t
}

// inFlightPace is the approved pace, without the permissions that the manifests withdraw.
func (in Input) inFlightPace(group topology.Ref) topology.RollingUpdate {
	proposed := in.Rolling[group]
	pace, recorded := in.Approved[group]
	if !recorded {
		pace.MaxSurge.N = 1
	}
	pace.AllowDowntime = pace.AllowDowntime && proposed.AllowDowntime
	pace.CloudOnly = pace.CloudOnly && proposed.CloudOnly
	pace.SurgeOnly = pace.SurgeOnly || proposed.SurgeOnly
	pace.ForceAfter = 0
	pace.Unmanaged = false
	pace.ReadyWithin = cmp.Or(repair.Read(in.Marks[group]).From.Limit, pace.RecoveryLimit())
	return pace
}

// StaleRead names a resource that Quorate has created and that the plan does not know of; zero if there is none. Such a
// plan may take references to it for foreign ones, so nothing is removed or replaced on its word.
func (in Input) StaleRead() condition.Condition { return staleRead(in.Created, in.Target) }

func staleRead(created creation.Log, t Target) condition.Condition {
	for _, ref := range slices.SortedFunc(maps.Keys(created), topology.CompareRefs) {
		e := created[ref]
		_, wanted := t.Want.Get(ref)
		if e.ID != "" && wanted && (!t.Plan.EndsCluster() || creation.Repeatable(ref.Kind)) {
			return resource.NotShownUntil(ref, e)
		}
	}
	return condition.Condition{}
}

// HasControlPlane reports that the cluster is more than about to be created.
func (o Observed) HasControlPlane() bool { return len(topology.ControlPlaneGroups(o.Have)) > 0 }

// IsStopped reports that the cluster is down because manifests asked for it. If a user scaled it to zero, it is broken.
func (o Observed) IsStopped() bool {
	groups := topology.ControlPlaneGroups(o.Have)
	return o.Stopped && len(groups) > 0 && !slices.ContainsFunc(groups, func(g topology.AutoScalingGroup) bool {
		return g.Max > 0 || len(topology.Members(g.Ref(), o.Instances)) > 0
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
