package diff

import (
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// applyLifecycles applies the lifecycle overrides (as in kops update cluster --lifecycle-overrides) to one resource. It returns
// want with the actual values in the fields that Quorate does not manage, and adds a warning or a forbidden change to the plan if
// those fields differ. have is nil if the resource does not exist. It returns false if there is nothing more to plan.
func (p Policy) applyLifecycles(plan *Plan, want, have topology.Resource) (topology.Resource, bool) {
	isMissing := have == nil
	if len(p.Lifecycles) == 0 {
		return want, true
	}
	if isMissing && topology.OwnershipOf(want) == topology.Shared {
		return want, true
	}

	ref := want.Ref()
	if override := p.Lifecycles.Of(ref, ""); isMissing && !override.Lifecycle.Manages() {
		plan.reportOverridden(Change{Ref: ref, Want: want}, override)
		return nil, false
	}

	for _, task := range topology.TasksOf(ref.Kind) {
		override := p.Lifecycles.Find(task.Name, ref.Name)
		isNeededToCreate := isMissing && task.Name == "LaunchTemplate" // a new group needs a template
		if override.Lifecycle.Manages() || isNeededToCreate {
			continue
		}

		adjusted := p.withActualTaskFields(want, have, task)
		if fields := listDifferences(want, adjusted); len(fields) > 0 {
			refused := plan.reportOverridden(Change{Ref: ref, Want: want, Have: have, Fields: fields}, override)
			if refused {
				return nil, false
			}
		}
		want = adjusted
	}
	return want, true
}

// withActualTaskFields returns a copy of want in which the fields that belong to one kops task have the values of have, or zero
// values if have is nil.
func (p Policy) withActualTaskFields(want, have topology.Resource, task topology.Task) topology.Resource {
	return rewriteFields(want, func(name string, field reflect.Value) {
		if name == "ownership" || p.Lifecycles.Of(want.Ref(), name).Task != task.Name {
			return
		}

		if have == nil {
			field.SetZero()
		} else {
			field.Set(reflect.ValueOf(fieldValue(have, name)))
		}
	})
}

// listDifferences returns the fields in which want and have differ. For a resource that the cluster does not own, only immutable
// fields and the desired tags count.
func listDifferences(want, have topology.Resource) []FieldChange {
	if topology.OwnershipOf(want) == topology.Shared {
		change, _ := diffSharedResource(Change{Ref: want.Ref(), Want: want, Have: have})
		return change.Fields
	}
	return kindRules[want.Ref().Kind].compare(want, have)
}

// reportOverridden handles a change that a lifecycle override prevents. ExistsAndValidates forbids the change, and
// ExistsAndWarnIfChanges adds a warning. A change without fields means that the resource is missing.
func (p *Plan) reportOverridden(c Change, override topology.LifecycleOverride) (refused bool) {
	problem := "does not exist"
	if len(c.Fields) > 0 {
		var paths []string
		for _, f := range c.Fields {
			paths = append(paths, f.Path)
		}
		problem = "differs from the manifests in " + printable.JoinFirst(paths, 5, ", ")
	}

	if override.Lifecycle == topology.ExistsAndValidates {
		c.forbid(condition.Of(condition.LifecycleValidationFailed, "problem", problem, "override", override))
		p.Changes = append(p.Changes, c)
		return true
	}
	if override.Lifecycle == topology.ExistsAndWarnIfChanges {
		p.warnf("%s %s (%s)", c.Ref, problem, override)
	}
	return false
}

// refuseMissingDependencies forbids each change that depends on a missing resource which a lifecycle override keeps Quorate
// from creating.
func (p Policy) refuseMissingDependencies(plan *Plan, have topology.Topology) {
	for i, c := range plan.Changes {
		if c.Want == nil || c.Effect == Forbid {
			continue
		}

		for _, ref := range topology.Dependencies(c.Want) {
			if _, exists := have.Get(ref); !exists && !p.Lifecycles.Manages(ref) {
				override := p.Lifecycles.Of(ref, "")
				plan.Changes[i].forbid(condition.Of(condition.LifecycleDependencyMissing, "resource", ref, "override", override))
			}
		}
	}
}

// warnOfUnusedOverrides warns about lifecycle overrides whose name matches no resource. The name probably has a typo, so
// Quorate would manage the resource that the user meant to exclude.
func (p Policy) warnOfUnusedOverrides(plan *Plan, have topology.Topology) {
	for _, override := range p.Lifecycles {
		namesResource := override.Name != "" && override.Name != "*"
		if namesResource && !matchesAnyResource(override, p.want) && !matchesAnyResource(override, have) {
			plan.warnf("the lifecycle override %s matches no resource; use a name that quorate render --resources lists", override)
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
