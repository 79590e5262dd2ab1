package diff

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// applyLifecycles returns what is wanted of a resource, with the fields that Quorate does not manage as they were found. It
// adds a warning or a refusal for those that differ. have is nil if the resource is missing. ok is false if there is
// nothing more to plan for it.
func (p Policy) applyLifecycles(plan *Plan, want, have topology.Resource) (_ topology.Resource, ok bool) {
	ref := want.Ref()
	if len(p.Lifecycles) == 0 || have == nil && topology.Owner(want) == topology.Shared {
		return want, true
	}
	if o := p.Lifecycles.Of(ref, ""); have == nil && !o.Lifecycle.Manages() {
		plan.reportOverridden(Change{Ref: ref, Want: want}, o)
		return nil, false
	}
	for _, task := range topology.TasksOf(ref.Kind) {
		o := p.Lifecycles.Find(task.Name, ref.Name)
		if o.Lifecycle.Manages() || have == nil && task.Name == "LaunchTemplate" { // a new group needs a template
			continue
		}
		found := p.asFound(want, have, task)
		if fields := listDifferences(want, found); len(fields) > 0 && plan.reportOverridden(Change{Ref: ref, Want: want, Have: have, Fields: fields}, o) {
			return nil, false
		}
		want = found
	}
	return want, true
}

// asFound replaces the fields of one task by those of have, or by zero values if have is nil.
func (p Policy) asFound(want, have topology.Resource, task topology.Task) topology.Resource {
	return rewriteFields(want, func(name string, field reflect.Value) {
		switch {
		case name == "ownership" || p.Lifecycles.Of(want.Ref(), name).Task != task.Name:
		case have == nil:
			field.SetZero()
		default:
			field.Set(reflect.ValueOf(valueOf(have, name)))
		}
	})
}

func listDifferences(want, have topology.Resource) []FieldChange {
	if topology.Owner(want) == topology.Shared {
		c, _ := sharedChange(Change{Ref: want.Ref(), Want: want, Have: have}, true)
		return c.Fields
	}
	return rows[want.Ref().Kind].compare(want, have)
}

// reportOverridden reports a change that is not made, as its lifecycle asks. A change without fields is a missing resource.
func (p *Plan) reportOverridden(c Change, o topology.LifecycleOverride) (refused bool) {
	problem := "does not exist"
	if len(c.Fields) > 0 {
		var paths []string
		for _, f := range c.Fields {
			paths = append(paths, f.Path)
		}
		problem = "differs from the manifests in " + printable.Some(paths, 5, ", ")
	}
	if o.Lifecycle == topology.ExistsAndValidates {
		c.Effect = Forbid
		c.Reason = condition.Of(condition.LifecycleValidationFailed, "problem", problem, "override", o)
		p.Changes = append(p.Changes, c)
		return true
	}
	if o.Lifecycle == topology.ExistsAndWarnIfChanges {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s %s (%s)", c.Ref, problem, o))
	}
	return false
}

// refuseMissingDependencies forbids the changes that need a resource which is missing and which Quorate does not create.
func (p Policy) refuseMissingDependencies(plan *Plan, have topology.Topology) {
	for i, c := range plan.Changes {
		if c.Want == nil || c.Effect == Forbid {
			continue
		}
		for _, ref := range topology.Needs(c.Want) {
			if _, exists := have.Get(ref); !exists && !p.Lifecycles.Manages(ref) {
				plan.Changes[i].Effect = Forbid
				plan.Changes[i].Reason = condition.Of(condition.LifecycleDependencyMissing, "resource", ref, "override", p.Lifecycles.Of(ref, ""))
			}
		}
	}
}

// warnOfUnusedOverrides finds names with a typo: the resource that was meant would be managed.
func (p Policy) warnOfUnusedOverrides(plan *Plan, have topology.Topology) {
	for _, o := range p.Lifecycles {
		if o.Name != "" && o.Name != "*" && !namesAny(o, p.want) && !namesAny(o, have) {
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("the lifecycle override %s matches no resource; use a name that quorate topology lists", o))
		}
	}
}

func namesAny(o topology.LifecycleOverride, t topology.Topology) bool {
	for ref := range t.All() {
		if topology.MatchName(o.Name, ref.Name) && slices.ContainsFunc(topology.TasksOf(ref.Kind), func(t topology.Task) bool { return t.Name == o.Task }) {
			return true
		}
	}
	return false
}

// KeepOverridden takes the deletions out of a teardown that lifecycle overrides forbid.
func (p *Plan) KeepOverridden(overrides topology.LifecycleOverrides) { p.keepDeletions(overrides, nil) }

// keepDeletions takes the deletions out of a plan that a lifecycle override forbids, and those of resources that an overridden
// or unmanaged one uses.
func (p *Plan) keepDeletions(overrides topology.LifecycleOverrides, unmanaged []topology.Resource) {
	kept := map[topology.Ref]string{}
	for _, r := range unmanaged {
		p.keepUsedBy(r, kept)
	}
	// Resources come after what they need, so one round from the end decides everything.
	for _, c := range slices.Backward(p.Changes) {
		if c.Effect == Delete && !overrides.Manages(c.Ref) {
			kept[c.Ref] = "it has the lifecycle override " + overrides.Of(c.Ref, "").String()
		}
		if kept[c.Ref] != "" {
			p.keepUsedBy(c.Have, kept)
		}
	}
	for _, c := range p.Changes {
		if rule, is := c.Have.(topology.SecurityGroupRule); is && c.Effect == Delete {
			kept[c.Ref] = p.keepRule(rule, kept)
		}
		if why := kept[c.Ref]; why != "" && overrides.Of(c.Ref, "").Lifecycle != topology.Ignore {
			p.Kept = append(p.Kept, Kept{c.Ref, why})
		}
	}
	p.Changes = slices.DeleteFunc(p.Changes, func(c Change) bool { return kept[c.Ref] != "" })
}

func (p *Plan) keepUsedBy(r topology.Resource, kept map[topology.Ref]string) {
	for _, need := range topology.Needs(r) {
		if !isChild(r) && p.Change(need).Effect == Delete {
			kept[need] = r.Ref().String() + " uses it, and is not deleted"
		}
	}
}

// keepRule returns why a rule is kept, or "". AWS deletes no security group while a rule refers to it.
func (p *Plan) keepRule(rule topology.SecurityGroupRule, kept map[topology.Ref]string) string {
	switch {
	case slices.ContainsFunc(topology.Needs(rule), func(group topology.Ref) bool { return p.Change(group).Effect == Delete && kept[group] == "" }):
		return ""
	case p.ends && kept[rule.Group] != "" && len(rule.Tags) == 0: // a teardown does not know who added it
		return "its security group is not deleted"
	}
	return kept[rule.Ref()]
}
