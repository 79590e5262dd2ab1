package input

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// A Target is the desired state of a cluster, with the plan and the settings for reaching it.
type Target struct {
	Want topology.Topology
	Plan diff.Plan
	// Steps are the changes of the plan, in the order that reviewers saw. If nil, [Cluster.WithMode] orders them by zone.
	Steps []order.Step
	// Rolling has the rolling update settings of each group.
	Rolling map[topology.Ref]topology.RollingUpdate
	// StrandsWorkloads is set if a user has confirmed that the new node labels leave a workload without a node.
	StrandsWorkloads bool
	// EndedHalts has, by group, the halt that the manifests fix, or whose retry a user has confirmed.
	EndedHalts map[topology.Ref]groupstatus.Halt
}

// Expected returns the groups and etcd members that should work now: the desired ones, except for pending member replacements.
func (t Target) Expected() topology.Topology { return t.Plan.BeforeReplacements(t.Want) }

// StaleRead returns a condition that names a resource which Quorate has created but the plan does not know, or zero if there
// is none. Such a plan may mistake references to that resource for foreign ones, so it must not remove or replace anything.
func (t Target) StaleRead(created creation.Log) condition.Condition {
	for _, ref := range slices.SortedFunc(maps.Keys(created), topology.CompareRefs) {
		entry := created[ref]
		_, wanted := t.Want.Get(ref)
		if entry.ID == "" || !wanted {
			continue
		}
		if !t.Plan.IsTeardown() || creation.CanDuplicate(ref.Kind) {
			return creation.NotVisibleUntil(ref, entry)
		}
	}
	return condition.Condition{}
}

// OutdatedInstance returns the instance of a group that the plan replaces, if there is one.
func (t Target) OutdatedInstance(group topology.Ref) (topology.Instance, bool) {
	for _, old := range t.Plan.Change(group).Old {
		if old.Group == group {
			return old.Instance, true
		}
	}
	return topology.Instance{}, false
}

// StepOf returns the step that changes a resource, or the zero Step.
func (t Target) StepOf(ref topology.Ref) order.Step {
	if i := slices.IndexFunc(t.Steps, func(step order.Step) bool { return step.Change.Ref == ref }); i >= 0 {
		return t.Steps[i]
	}
	return order.Step{}
}
