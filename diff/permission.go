package diff

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// A grant is one action on one resource in a statement of an IAM policy.
type grant struct {
	deny             bool
	action, resource string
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
	return topology.MatchName(strings.ToLower(g.action), strings.ToLower(other.action)) && topology.MatchName(g.resource, other.resource)
}

// parseGrants expands IAM policy documents into one grant for each action and resource. An invalid document yields no grants,
// since IAM would reject it.
func parseGrants(documents ...string) (grants []grant) {
	for _, document := range documents {
		var policy struct{ Statement any }
		_ = json.Unmarshal([]byte(canonicalize(document, topology.CanonicalPolicy)), &policy)
		for _, s := range asList(policy.Statement) {
			statement, ok := s.(map[string]any)
			if !ok {
				continue
			}

			deny := statement["Effect"] == "Deny"
			actions := asList(statement["Action"])
			resources := asList(statement["Resource"])
			for _, key := range []string{"Sid", "Effect", "Action", "Resource"} {
				delete(statement, key)
			}

			for _, action := range actions {
				for _, resource := range resources {
					a, _ := action.(string)
					r, _ := resource.(string)
					grants = append(grants, grant{deny, a, r, formatValue(statement)})
				}
			}
		}
	}
	return grants
}

func asList(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

// lostActions returns the sorted actions that the change from have to want takes away: those that are no longer allowed, and
// those that are newly denied.
func lostActions(want, have []grant) (actions []string) {
	for _, g := range have {
		if !g.deny && !slices.ContainsFunc(want, func(w grant) bool { return w.covers(g) }) {
			actions = append(actions, g.action)
		}
	}

	for _, g := range want {
		if g.deny && !slices.ContainsFunc(have, func(h grant) bool { return h.covers(g) }) {
			actions = append(actions, g.action)
		}
	}

	slices.Sort(actions)
	return slices.Compact(actions)
}
