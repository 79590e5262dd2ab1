package diff

import "github.com/quorate/quorate/internal/topology"

var eventRuleFields = []fieldComparator{
	compareWith(patternChange),
	compareFields(InPlace, "enabled", "target"),
	missingTags,
}

// patternChange compares the event patterns by their meaning, so that the order of keys and white space make no difference.
func patternChange(want, have topology.EventRule) []FieldChange {
	want.Pattern = canonicalize(want.Pattern, topology.CanonicalPattern)
	have.Pattern = canonicalize(have.Pattern, topology.CanonicalPattern)
	return compareFields(InPlace, "pattern")(want, have)
}

// canonicalize returns the canonical form of a JSON document as computed by rewrite, or the document itself if it is invalid.
func canonicalize(document string, rewrite func(string) (string, error)) string {
	canonical, err := rewrite(document)
	if err != nil {
		return document
	}
	return canonical
}
