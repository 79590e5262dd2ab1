package groupstatus

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// Protections has the IDs of the instances that Quorate has protected. A tag or an annotation on each says the same. With only that
// mark, its loss would make the protection a user's, which nobody lifts.
type Protections struct {
	// ScaleIn is the protection from Auto Scaling, and ScaleDown that from the cluster autoscaler.
	ScaleIn   []string `json:"scaleIn,omitempty"`
	ScaleDown []string `json:"scaleDown,omitempty"`
}

// IsZero reports whether no instance is listed.
func (p Protections) IsZero() bool { return len(p.ScaleIn)+len(p.ScaleDown) == 0 }

// With returns the instances that are in either.
func (p Protections) With(other Protections) Protections {
	join := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	return Protections{ScaleIn: join(p.ScaleIn, other.ScaleIn), ScaleDown: join(p.ScaleDown, other.ScaleDown)}
}

// Without returns the instances that are not in other.
func (p Protections) Without(other Protections) Protections {
	subtract := func(a, b []string) []string {
		return slices.DeleteFunc(slices.Clone(a), func(id string) bool { return slices.Contains(b, id) })
	}
	return Protections{ScaleIn: subtract(p.ScaleIn, other.ScaleIn), ScaleDown: subtract(p.ScaleDown, other.ScaleDown)}
}

// Among returns the instances that are in both.
func (p Protections) Among(other Protections) Protections { return p.Without(p.Without(other)) }

// advance keeps what has been protected without a break. A protection that is set again after it was lifted is a user's.
//
// Nothing is kept for a group at rest. Quorate protects none of its instances, so the list is of an older record that was put back.
func (p Protections) advance(seen Observation) Protections {
	kept := p.Among(seen.Protected)
	if kept.IsZero() || (!seen.Marks.IsSet() && !seen.Shrinks) {
		return Protections{}
	}
	return kept
}

// WithProtections returns a copy in which a group has other protections. Save that before one is lifted, because a user may set
// the next.
func (all ByGroup) WithProtections(group topology.Ref, protections Protections) ByGroup {
	status := all[group]
	status.Protections = protections
	return all.with(group, status)
}

// with returns a copy in which a group has another status.
func (all ByGroup) with(group topology.Ref, status Status) ByGroup {
	changed := ByGroup{}
	maps.Copy(changed, all)
	changed[group] = status
	if status.IsZero() {
		delete(changed, group)
	}
	return changed
}
