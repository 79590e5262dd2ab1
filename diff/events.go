package diff

import "github.com/quorate/quorate/internal/topology"

var queueFields = []fieldComparator{
	compareFields(InPlace, "retention", "policy"),
	missingTags,
}

var eventRuleFields = []fieldComparator{
	compareWith(patternChange),
	compareFields(InPlace, "enabled", "target"),
	missingTags,
}

// patternChange compares the event patterns by their meaning, so that the order of keys and white space make no difference.
func patternChange(want, have topology.EventRule) []FieldChange {
	want.Pattern = canonicalizePattern(want.Pattern)
	have.Pattern = canonicalizePattern(have.Pattern)
	return compareFields(InPlace, "pattern")(want, have)
}

// canonicalizePattern returns the canonical form of an event pattern, or the pattern itself if it is invalid.
func canonicalizePattern(pattern string) string {
	canonical, err := topology.CanonicalPattern(pattern)
	if err != nil {
		return pattern
	}
	return canonical
}

// One API call updates all of these fields without recreating the alarm.
var alarmFields = []fieldComparator{
	compareFields(InPlace, "description", "watches", "loadBalancer"),
	compareFields(InPlace, "namespace", "metric", "statistic"),
	compareFields(InPlace, "comparison", "threshold", "period", "periods", "datapoints", "missingData"),
	compareFields(InPlace, "alarmActions", "okActions", "noDataActions", "enabled"),
	missingTags,
}
