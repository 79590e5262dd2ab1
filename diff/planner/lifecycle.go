package planner

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// applyLifecycles applies the lifecycle overrides (as in kops update cluster --lifecycle-overrides) to one resource. It returns
// want with the actual values in the fields that Quorate does not manage, and adds a warning or a forbidden change to the plan if
// those fields differ. have is nil if the resource does not exist. It returns false if there is nothing more to plan.
func applyLifecycles(in diff.Input, plan *diff.Plan, want, have topology.Resource) (topology.Resource, bool) {
	isMissing := have == nil
	if len(in.Lifecycles) == 0 {
		return want, true
	}
	if isMissing && topology.OwnershipOf(want) == topology.Shared {
		return want, true
	}

	ref := want.Ref()
	if override := in.Lifecycles.Of(ref, ""); isMissing && !override.Lifecycle.Manages() {
		reportOverridden(plan, diff.Change{Ref: ref, Want: want}, override)
		return nil, false
	}

	for _, task := range topology.TasksOf(ref.Kind) {
		override := in.Lifecycles.Find(task.Name, ref.Name)
		isNeededToCreate := isMissing && task.Name == "LaunchTemplate" // a new group needs a template
		if override.Lifecycle.Manages() || isNeededToCreate {
			continue
		}

		adjusted := diff.CopyFields(want, have, func(field string) bool {
			return field != "ownership" && in.Lifecycles.Of(ref, field).Task == task.Name
		})
		if fields := listDifferences(want, adjusted); len(fields) > 0 {
			refused := reportOverridden(plan, diff.Change{Ref: ref, Want: want, Have: have, Fields: fields}, override)
			if refused {
				return nil, false
			}
		}
		want = adjusted
	}
	return want, true
}

// listDifferences returns the fields in which want and have differ. For a resource that the cluster does not own, only immutable
// fields and the desired tags count.
func listDifferences(want, have topology.Resource) []diff.FieldChange {
	if topology.OwnershipOf(want) == topology.Shared {
		return diff.CompareShared(want, have).Fields
	}
	return diff.Compare(want, have)
}

// reportOverridden handles a change that a lifecycle override prevents. ExistsAndValidates forbids the change, and
// ExistsAndWarnIfChanges adds a warning. A change without fields means that the resource is missing.
func reportOverridden(plan *diff.Plan, c diff.Change, override topology.LifecycleOverride) (refused bool) {
	problem := "does not exist"
	if len(c.Fields) > 0 {
		var paths []string
		for _, f := range c.Fields {
			paths = append(paths, f.Path)
		}
		problem = "differs from the manifests in " + printable.JoinFirst(paths, 5, ", ")
	}

	if override.Lifecycle == topology.ExistsAndValidates {
		c.Refuse(condition.Of(condition.LifecycleValidationFailed, "problem", problem, "override", override))
		plan.Changes = append(plan.Changes, c)
		return true
	}
	if override.Lifecycle == topology.ExistsAndWarnIfChanges {
		plan.Warnf("%s %s (%s)", c.Ref, problem, override)
	}
	return false
}

// refuseMissingDependencies forbids each change that depends on a missing resource which a lifecycle override keeps Quorate
// from creating.
func refuseMissingDependencies(in diff.Input, plan *diff.Plan) {
	for i, c := range plan.Changes {
		if c.Want == nil || c.Effect == diff.Forbid {
			continue
		}

		for _, ref := range topology.Dependencies(c.Want) {
			if _, exists := in.Have.Get(ref); !exists && !in.Lifecycles.Manages(ref) {
				override := in.Lifecycles.Of(ref, "")
				plan.Changes[i].Refuse(condition.Of(condition.LifecycleDependencyMissing, "resource", ref, "override", override))
			}
		}
	}
}

// warnOfUnusedOverrides warns about lifecycle overrides whose name matches no resource. The name probably has a typo, so
// Quorate would manage the resource that the user meant to exclude.
func warnOfUnusedOverrides(in diff.Input, plan *diff.Plan) {
	for _, override := range in.Lifecycles {
		namesResource := override.Name != "" && override.Name != "*"
		if namesResource && !matchesAnyResource(override, in.Want) && !matchesAnyResource(override, in.Have) {
			plan.Warnf("the lifecycle override %s matches no resource; use a name that quorate render --resources lists", override)
		}
	}
}

func matchesAnyResource(override topology.LifecycleOverride, resources topology.Topology) bool {
	isOverriddenTask := func(task topology.Task) bool { return task.Name == override.Task }
	for ref := range resources.All() {
		if topology.MatchName(override.Name, ref.Name) && slices.ContainsFunc(topology.TasksOf(ref.Kind), isOverriddenTask) {
			return true
		}
	}
	return false
}
