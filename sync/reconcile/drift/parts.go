package drift

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// Parts is a set of resource parts. A part is a field, or several related fields that count as one. Each resource's list is
// sorted.
type Parts map[topology.Ref][]string

// wholeResource stands for all parts of a resource, and for whether it exists.
const wholeResource = "*"

func (p Parts) add(ref topology.Ref, parts ...string) {
	if len(parts) > 0 {
		all := slices.Concat(p[ref], parts)
		slices.Sort(all)
		p[ref] = slices.Compact(all)
	}
}

// AddResource adds all parts of a resource, and whether it exists.
func (p Parts) AddResource(ref topology.Ref) { p.add(ref, wholeResource) }

func (p Parts) has(ref topology.Ref, part string) bool {
	return slices.Contains(p[ref], part) || slices.Contains(p[ref], wholeResource)
}

func (p Parts) union(other Parts) Parts {
	all := Parts{}
	maps.Copy(all, p)
	for ref, parts := range other {
		all.add(ref, parts...)
	}
	return all
}

// changedParts lists what differs between two desired topologies.
func changedParts(before, after topology.Topology) Parts {
	changed := Parts{}
	for ref, want := range after.All() {
		if old, existed := before.Get(ref); existed {
			changed.add(ref, diff.DifferingParts(want, old)...)
		} else {
			changed.add(ref, wholeResource)
		}
	}

	for ref := range before.All() {
		if _, stays := after.Get(ref); !stays {
			changed.add(ref, wholeResource)
		}
	}
	return changed
}

// withoutApplied drops the parts that AWS already has as desired. A later manual change to them then counts as drift, even while
// a rollout has stopped after a failure. A group's launch template stays pending until the manifests are fully applied, because a
// rollback can revert it.
func (p Parts) withoutApplied(want, have topology.Topology) Parts {
	pending := Parts{}
	for ref, parts := range p {
		wanted, isWanted := want.Get(ref)
		found, exists := have.Get(ref)
		if isWanted != exists {
			pending.add(ref, parts...)
		}
		if !isWanted || !exists {
			continue
		}

		differing := diff.DifferingParts(wanted, found)
		if ref.Kind == topology.KindAutoScalingGroup {
			differing = append(differing, diff.TemplatePart)
		}
		pending.add(ref, slices.DeleteFunc(differing, func(part string) bool { return !p.has(ref, part) })...)
	}
	return pending
}

// sideEffects returns the parts that Quorate changes temporarily while it applies a plan. Changing them back does not count as
// correcting drift.
func sideEffects(plan diff.Plan) Parts {
	parts := Parts{}
	for _, change := range plan.Changes {
		replacesResource := change.Effect == diff.Replace && !change.RestoresEtcd()
		deletesGroup := change.Effect == diff.Delete && change.Ref.Kind == topology.KindAutoScalingGroup

		switch {
		case change.Member != nil:
			parts.add(change.Ref, wholeResource)
			parts.add(change.Member.From.Ref(), "min", "max", "suspendedProcesses")
		case replacesResource, deletesGroup:
			parts.add(change.Ref, wholeResource)
		case change.Has(diff.SurplusField):
			parts.add(change.Ref, "suspendedProcesses")
		}
	}
	return parts
}

// AddChangedTo returns some resources together with those of [Report.Changed], sorted.
func (r Report) AddChangedTo(refs []topology.Ref) []topology.Ref {
	return slices.Compact(topology.SortRefs(slices.AppendSeq(slices.Clone(refs), maps.Keys(r.Changed))))
}
