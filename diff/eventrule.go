package diff

import "github.com/quorate/quorate/topology"

// canonicalize returns the canonical form of a JSON document as computed by rewrite, or the document itself if it is invalid.
func canonicalize(document string, rewrite func(string) (string, error)) string {
	if text, err := rewrite(document); err == nil {
		return text
	}
	return document
}

var eventRuleFields = []fieldComparator{
	compareWith(patternChange),
	compareFields(InPlace, "enabled", "target"),
	missingTags,
}

func patternChange(want, have topology.EventRule) []FieldChange {
	want.Pattern = canonicalize(want.Pattern, topology.CanonicalPattern)
	have.Pattern = canonicalize(have.Pattern, topology.CanonicalPattern)
	return compareFields(InPlace, "pattern")(want, have)
}
