package upgrade

import (
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/yamldoc"
)

// versions are the values of one field. Each is nil if the field is not set there.
type versions struct {
	// written is what the files say, and rendered what kops would store for that: with its defaults, and in its spelling.
	written, rendered any
	// stored is what the state store has, and applied what Quorate has put there.
	stored, applied any
}

func (v versions) isInFiles(value any) bool {
	return reflect.DeepEqual(value, v.written) || reflect.DeepEqual(value, v.rendered)
}

// certainty says how far [versions.applied] can be trusted.
type certainty int

const (
	// noRecord means that it says nothing.
	noRecord certainty = iota
	// inDoubt means that Quorate may have left another value in the state store.
	inDoubt
	certain
)

// A merger compares the versions of one document.
type merger struct {
	certainty certainty
	// force takes the state store's value where it is not known to be the newer one.
	force bool
}

// A decision is the verdict on one field. Its edit goes from the files to the state store.
type decision struct {
	manifest.Edit
	verdict Verdict
}

// merge returns the value that the files are to have at a path, and a decision for each field in which the state store differs.
func (m merger) merge(path []string, v versions) (merged any, decisions []decision) {
	if v.isInFiles(v.stored) {
		return v.written, nil
	}

	children, canSplit := m.split(v)
	if !canSplit {
		verdict := m.decide(v)
		decisions = []decision{{Edit: manifest.Edit{Path: path, Old: v.written, New: v.stored}, verdict: verdict}}
		if verdict.isCopied() {
			return v.stored, decisions
		}
		return v.written, decisions
	}

	written, _ := yamldoc.NamedChildren(v.written)
	fields := cloneFields(written)
	for _, key := range slices.Sorted(maps.Keys(children)) {
		value, below := m.merge(append(slices.Clip(path), key), children[key])
		decisions = append(decisions, below...)
		if value != nil {
			fields[key] = value
		} else if written[key] != nil {
			delete(fields, key)
		}
	}

	switch _, isList := v.stored.([]any); {
	case !slices.ContainsFunc(decisions, func(d decision) bool { return d.verdict.isCopied() }):
		return v.written, decisions
	case isList:
		return arrangeItems(fields, v), decisions
	}
	return fields, decisions
}

// decide says who has changed a field in which the files and the state store differ.
func (m merger) decide(v versions) Verdict {
	switch {
	case m.certainty != noRecord && reflect.DeepEqual(v.stored, v.applied):
		return Unapplied
	case m.certainty == certain && v.isInFiles(v.applied):
		return Copied
	case m.force:
		return Forced
	case m.certainty == certain:
		return Conflicting
	}
	return Undecided
}

// split returns the versions of each field of a mapping, or of each named item of a list. It returns false if the value must be
// compared as a whole.
func (m merger) split(v versions) (children map[string]versions, canSplit bool) {
	// The files need not have a mapping that kops fills in, and an edit in it must not bring the defaults beside it.
	ours := v.written
	if _, isMap := v.rendered.(map[string]any); ours == nil && isMap {
		ours = v.rendered
	}

	_, oursSplits := yamldoc.NamedChildren(ours)
	stored, storedSplits := yamldoc.NamedChildren(v.stored)
	if !oursSplits || !storedSplits || reflect.TypeOf(ours) != reflect.TypeOf(v.stored) {
		return nil, false
	}

	// Another order is an edit of the list itself.
	earlier := v.applied
	if m.certainty == noRecord {
		earlier = ours
	}
	if !haveSameOrder(listNames(earlier), listNames(v.stored)) {
		return nil, false
	}

	written, _ := yamldoc.NamedChildren(v.written)
	rendered, _ := yamldoc.NamedChildren(v.rendered)
	applied, _ := yamldoc.NamedChildren(v.applied)
	children = map[string]versions{}
	for _, key := range lists.UnionKeys(written, stored) {
		children[key] = versions{written: written[key], rendered: rendered[key], stored: stored[key], applied: applied[key]}
	}
	return children, true
}

// listNames returns the names of a list's items, and none for any other value.
func listNames(value any) (names []string) {
	items, _ := value.([]any)
	for _, item := range items {
		names = append(names, yamldoc.ItemName(item))
	}
	return names
}

// haveSameOrder compares the names that both lists have.
func haveSameOrder(a, b []string) bool {
	return slices.Equal(lists.Subtract(a, lists.Subtract(a, b)), lists.Subtract(b, lists.Subtract(b, a)))
}

// arrangeItems returns the merged items in the order of the files. A new one follows the item that it follows in the state store.
func arrangeItems(merged map[string]any, v versions) []any {
	names := listNames(v.written)
	next := 0
	for _, name := range listNames(v.stored) {
		if !slices.Contains(names, name) {
			names = slices.Insert(names, next, name)
		}
		next = slices.Index(names, name) + 1
	}

	items := []any{}
	for _, name := range names {
		if item, stays := merged[name]; stays {
			items = append(items, item)
		}
	}
	return items
}
