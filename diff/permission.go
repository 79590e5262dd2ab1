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

// covers reports whether g applies wherever other does. It may miss an equivalence, and never invents one.
func (g grant) covers(other grant) bool {
	return g.deny == other.deny && (g.rest == other.rest || g.rest == "{}") &&
		topology.MatchName(strings.ToLower(g.action), strings.ToLower(other.action)) && topology.MatchName(g.resource, other.resource)
}

// grantsOf reads policy documents. One that cannot be read grants nothing: IAM would refuse it.
func grantsOf(documents ...string) (grants []grant) {
	for _, document := range documents {
		var policy struct{ Statement any }
		_ = json.Unmarshal([]byte(canonical(document, topology.CanonicalPolicy)), &policy)
		for _, s := range asList(policy.Statement) {
			statement, is := s.(map[string]any)
			if !is {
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
					grants = append(grants, grant{deny, a, r, text(statement)})
				}
			}
		}
	}
	return grants
}

func asList(v any) []any {
	if list, is := v.([]any); is {
		return list
	}
	return []any{v}
}

// lostActions lists, sorted, the actions that have allows and want does not, and those that only want denies.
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
