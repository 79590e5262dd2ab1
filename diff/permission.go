package diff

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// A grant is one action on one resource in a statement of an IAM policy.
type grant struct {
	deny     bool
	action   string
	resource string
	// rest is the remainder of the statement as JSON, such as its Condition and Principal.
	rest string
}

// covers reports whether g applies to every request that other applies to. It is conservative: it can return false for
// equivalent grants, but never true for a narrower one.
func (g grant) covers(other grant) bool {
	if g.deny != other.deny {
		return false
	}
	if g.rest != other.rest && g.rest != "{}" { // g has a condition or principal that other does not share
		return false
	}

	// IAM ignores the case of actions, but not that of resources.
	coversAction := topology.MatchName(strings.ToLower(g.action), strings.ToLower(other.action))
	return coversAction && topology.MatchName(g.resource, other.resource)
}

// isCoveredBy reports whether one of the grants covers g.
func (g grant) isCoveredBy(grants []grant) bool {
	return slices.ContainsFunc(grants, func(other grant) bool { return other.covers(g) })
}

// parseGrants expands IAM policy documents into one grant for each action and resource. An invalid document yields no grants,
// since IAM would reject it.
func parseGrants(documents ...string) []grant {
	var grants []grant
	for _, document := range documents {
		canonical := canonicalize(document, topology.CanonicalPolicy)
		var policy struct{ Statement any }
		if err := json.Unmarshal([]byte(canonical), &policy); err != nil {
			continue
		}

		for _, item := range asList(policy.Statement) {
			if statement, ok := item.(map[string]any); ok {
				grants = append(grants, expandStatement(statement)...)
			}
		}
	}
	return grants
}

// expandStatement returns one grant for each action and resource of a decoded statement.
func expandStatement(statement map[string]any) []grant {
	rest := maps.Clone(statement)
	for _, key := range []string{"Sid", "Effect", "Action", "Resource"} {
		delete(rest, key)
	}

	var grants []grant
	for _, action := range asList(statement["Action"]) {
		for _, resource := range asList(statement["Resource"]) {
			g := grant{deny: statement["Effect"] == "Deny", rest: formatValue(rest)}
			g.action, _ = action.(string)
			g.resource, _ = resource.(string)
			grants = append(grants, g)
		}
	}
	return grants
}

// asList returns a list as it is, and any other value as a list of one.
func asList(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

// lostActions returns the sorted actions that the change from have to want takes away: those that are no longer allowed, and
// those that are newly denied.
func lostActions(want, have []grant) []string {
	var actions []string
	for _, g := range have {
		if !g.deny && !g.isCoveredBy(want) {
			actions = append(actions, g.action)
		}
	}

	for _, g := range want {
		if g.deny && !g.isCoveredBy(have) {
			actions = append(actions, g.action)
		}
	}

	slices.Sort(actions)
	return slices.Compact(actions)
}
