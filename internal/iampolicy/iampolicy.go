// Package iampolicy compares IAM policy documents by what they allow. Start with [Parse] and [Grant].
package iampolicy

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// A Grant is one action on one resource in a statement of an IAM policy.
type Grant struct {
	Deny     bool
	Action   string
	Resource string
	// rest is the remainder of the statement as JSON, such as its Condition and Principal.
	rest string
}

// covers reports whether g applies to every request that other applies to. It is conservative: it can return false for
// equivalent grants, but never true for a narrower one.
func (g Grant) covers(other Grant) bool {
	if g.Deny != other.Deny {
		return false
	}
	if g.rest != other.rest && g.rest != "{}" { // g has a condition or principal that other does not share
		return false
	}

	// IAM ignores the case of actions, but not that of resources.
	coversAction := topology.MatchName(strings.ToLower(g.Action), strings.ToLower(other.Action))
	return coversAction && topology.MatchName(g.Resource, other.Resource)
}

// IsCoveredBy reports whether one of the grants covers g.
func (g Grant) IsCoveredBy(grants []Grant) bool {
	return slices.ContainsFunc(grants, func(other Grant) bool { return other.covers(g) })
}

// Parse expands IAM policy documents into one grant for each action and resource. An invalid document yields no grants,
// since IAM would reject it.
func Parse(documents ...string) []Grant {
	var grants []Grant
	for _, document := range documents {
		var policy struct{ Statement any }
		if err := json.Unmarshal([]byte(canonicalize(document)), &policy); err != nil {
			continue
		}

		for _, item := range yamldoc.AsList(policy.Statement) {
			if statement, ok := item.(map[string]any); ok {
				grants = append(grants, expandStatement(statement)...)
			}
		}
	}
	return grants
}

// expandStatement returns one grant for each action and resource of a decoded statement.
func expandStatement(statement map[string]any) []Grant {
	rest := maps.Clone(statement)
	for _, key := range []string{"Sid", "Effect", "Action", "Resource"} {
		delete(rest, key)
	}

	var grants []Grant
	for _, action := range yamldoc.AsList(statement["Action"]) {
		for _, resource := range yamldoc.AsList(statement["Resource"]) {
			g := Grant{Deny: statement["Effect"] == "Deny", rest: string(topology.StableJSON(rest))}
			g.Action, _ = action.(string)
			g.Resource, _ = resource.(string)
			grants = append(grants, g)
		}
	}
	return grants
}

// LostActions returns the sorted actions that the change from have to want takes away: those that are no longer allowed, and
// those that are newly denied.
func LostActions(want, have []Grant) []string {
	var actions []string
	for _, g := range have {
		if !g.Deny && !g.IsCoveredBy(want) {
			actions = append(actions, g.Action)
		}
	}

	for _, g := range want {
		if g.Deny && !g.IsCoveredBy(have) {
			actions = append(actions, g.Action)
		}
	}

	slices.Sort(actions)
	return slices.Compact(actions)
}

// Subtract returns a policy document with what the old documents allow and the new one does not, or "". It leaves out
// the actions of ECR, which the manifests revoke with iam.allowContainerRegistry.
func Subtract(old []string, document string) string {
	allowed := Parse(document)
	actions := map[Grant][]string{} // by resource and condition
	for _, g := range Parse(old...) {
		if !g.Deny && !g.IsCoveredBy(allowed) && !strings.HasPrefix(g.Action, "ecr:") {
			scope := Grant{Resource: g.Resource, rest: g.rest}
			actions[scope] = append(actions[scope], g.Action)
		}
	}

	var statements []string
	for scope, names := range actions {
		slices.Sort(names)
		statement := map[string]any{"Effect": "Allow", "Action": slices.Compact(names), "Resource": scope.Resource}
		_ = json.Unmarshal([]byte(scope.rest), &statement) // Parse has encoded it
		statements = append(statements, string(topology.StableJSON(statement)))
	}
	if len(statements) == 0 {
		return ""
	}

	slices.Sort(statements)
	policy := `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
	return canonicalize(policy)
}

// InlinePolicies returns the canonical document of each inline policy.
func InlinePolicies(role topology.IAMRole) map[string]string {
	byName := map[string]string{}
	for _, policy := range role.InlinePolicies {
		byName[policy.Name] = canonicalize(policy.Document)
	}
	return byName
}

// IsInstanceRole reports whether kops creates the role for the cluster's instances, and not for a service account.
func IsInstanceRole(role topology.IAMRole) bool {
	return slices.ContainsFunc([]string{"masters", "nodes", "bastions", "apiservers"}, func(prefix string) bool {
		return role.Name == topology.IAMName(prefix+"."+role.Tags[topology.TagCluster])
	})
}

// canonicalize returns the canonical form of a policy document, or the document itself if it is invalid.
func canonicalize(document string) string {
	canonical, err := topology.CanonicalPolicy(document)
	if err != nil {
		return document
	}
	return canonical
}
