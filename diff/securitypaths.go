package diff

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/topology"
)

// A rulePath is one expanded path of a rule, split into keys.
type rulePath struct {
	keys []string
	rule securityRule
}

// pathKey matches one key of a path, with or without brackets.
var pathKey = regexp.MustCompile(`\[([^\]]*)\]|[^.\[]+`)

// rulePathsByKind returns the expanded paths of [securityRules], in their order.
var rulePathsByKind = sync.OnceValue(func() map[string][]rulePath {
	byKind := map[string][]rulePath{}
	for _, rule := range securityRules {
		for _, path := range expandAlternatives(rule.paths) {
			keys := splitRulePath(path)
			for _, kind := range rule.kinds {
				byKind[kind] = append(byKind[kind], rulePath{keys: keys, rule: rule})
			}
		}
	}
	return byKind
})

// splitRulePath returns the keys of an expanded path, without their brackets.
func splitRulePath(path string) []string {
	keys := pathKey.FindAllString(path, -1)
	for i, key := range keys {
		keys[i] = strings.Trim(key, "[]")
	}
	return keys
}

// coversPath reports whether the keys of a rule match the field at path, or one of its parents.
func coversPath(keys, path []string) bool {
	return len(keys) <= len(path) && slices.EqualFunc(keys, path[:len(keys)], matchKey)
}

// expandAlternatives expands braces as a shell does.
func expandAlternatives(paths []string) []string {
	var expanded []string
	for _, path := range paths {
		head, rest, found := strings.Cut(path, "{")
		if !found {
			expanded = append(expanded, path)
			continue
		}

		alternatives, tail, _ := strings.Cut(rest, "}")
		for alternative := range strings.SplitSeq(alternatives, ",") {
			expanded = append(expanded, expandAlternatives([]string{head + alternative + tail})...)
		}
	}
	return expanded
}

// wildcardRuleDepth is the number of keys in a path such as spec.*.image.
const wildcardRuleDepth = 3

// findSecurityRule returns the rule for exactly this path, if there is one. hasChildRules reports whether other rules cover
// fields below the path. Rules that start with spec.* apply only below fields that have no rule of their own, so that a
// wildcard cannot override a specific rule.
func findSecurityRule(kind string, path []string) (rule securityRule, found, hasChildRules bool) {
	var named, wildcard []rulePath
	hasOwnRule := false
	for _, candidate := range rulePathsByKind()[kind] {
		depth := min(len(candidate.keys), len(path))
		if !slices.EqualFunc(candidate.keys[:depth], path[:depth], matchKey) {
			continue
		}
		if len(candidate.keys) > 2 && candidate.keys[1] == "*" {
			wildcard = append(wildcard, candidate)
			continue
		}

		named = append(named, candidate)
		if len(candidate.keys) <= min(len(path), wildcardRuleDepth) {
			hasOwnRule = true
		}
	}
	if !hasOwnRule {
		named = append(named, wildcard...)
	}

	for _, candidate := range named {
		if len(candidate.keys) == len(path) && !found {
			rule = candidate.rule
			found = true
		}
		if len(candidate.keys) > len(path) {
			hasChildRules = true
		}
	}
	return rule, found, hasChildRules
}

func matchKey(pattern, key string) bool { return pattern == "*" || topology.MatchName(pattern, key) }
