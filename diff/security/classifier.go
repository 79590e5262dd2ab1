package security

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// A classifier finds the security-sensitive differences between two versions of one document.
type classifier struct {
	// kind selects the rules that apply.
	kind string
	// title is the prefix of each finding's path.
	title string
	// owner is the name of the instance group, or empty for other documents.
	owner string
	// isNew is set if the document did not exist before, so a field that it lacks does not count as removed.
	isNew bool
	// newCluster is set if the whole cluster is new.
	newCluster bool
	// onlyWeakened leaves out a field that merely has another value, as the names and stores of two clusters do.
	onlyWeakened bool

	have, want manifest.Parsed
}

func (c classifier) classifyDocument(before, after map[string]any) []Finding {
	root := fieldEdit{classifier: c, before: before, after: after}
	findings := root.classify(fieldRule{category: unclassified})

	// kops encodes addon objects as they are, so any text in them stays in its place.
	if !slices.Contains(kopsKinds, c.kind) {
		return findings
	}

	reported := map[string]bool{}
	for _, finding := range findings {
		reported[finding.Path] = true
	}
	return append(findings, root.findInjections(reported)...)
}

// A fieldEdit is a field whose value differs. before is nil if the field is added, and after is nil if it is removed.
type fieldEdit struct {
	classifier
	path          []string
	before, after any
}

// classify returns the findings for the field and everything below it. Each field uses its own rule if it has one, and
// otherwise the rule of its parent, which is the argument.
func (e fieldEdit) classify(rule fieldRule) []Finding {
	isUnsetInNewDocument := e.isNew && e.after == nil
	if isUnsetInNewDocument || reflect.DeepEqual(e.before, e.after) {
		return nil
	}

	own, found, hasChildRules := findRule(e.kind, e.path)
	if found {
		rule = own
	}

	flagsEveryEdit := rule.check == nil && rule.category != harmless
	if before, after, ok := e.children(); ok && (hasChildRules || flagsEveryEdit) {
		var findings []Finding
		for _, key := range lists.UnionKeys(before, after) {
			child := e.child(key, before, after)
			findings = append(findings, child.classify(rule)...)
		}
		return findings
	}

	hasValue := !yamldoc.IsEmpty(e.before) || !yamldoc.IsEmpty(e.after)
	if hasChildRules && hasValue { // the value has no children to which those rules could be applied
		rule = fieldRule{category: unclassified}
	}
	return e.toFindings(rule)
}

// toFindings applies the rule to the edit as a whole, and returns one finding or none.
func (e fieldEdit) toFindings(rule fieldRule) []Finding {
	if rule.category == harmless {
		return nil
	}
	if e.newCluster && isExpectedInNewCluster(rule.category, e.path) {
		return nil
	}

	if e.onlyWeakened && e.after != nil && rule.check == nil {
		return nil
	}

	summary := e.describe()
	if rule.check != nil {
		summary = rule.check(e)
		if summary == "" {
			return nil
		}
	}

	return []Finding{e.newFinding(rule.category, summary)}
}

func (e fieldEdit) newFinding(category, summary string) Finding {
	return Finding{
		Category: category,
		Summary:  summary,
		Path:     e.location(),
		Before:   redact.YAML(e.path, e.before),
		After:    redact.YAML(e.path, e.after),
	}
}

// location returns the [Finding.Path] of the field.
func (e fieldEdit) location() string { return e.title + " " + joinPath(e.path) }

// child returns the edit of one of the [fieldEdit.children].
func (e fieldEdit) child(key string, before, after map[string]any) fieldEdit {
	return fieldEdit{
		classifier: e.classifier,
		path:       append(slices.Clone(e.path), key),
		before:     before[key],
		after:      after[key],
	}
}

// listsByName are the lists whose items the rules address by name. Removing an item from one of them is harmless.
var listsByName = []string{"subnets", "etcdClusters", "etcdMembers", "containers"}

// children returns the fields of both values by name, or their items if the field is one of [listsByName]. ok is false if the
// values cannot be split, or have no children.
func (e fieldEdit) children() (before, after map[string]any, ok bool) {
	before, beforeOK := e.splitValue(e.before)
	after, afterOK := e.splitValue(e.after)
	if !beforeOK || !afterOK || len(before)+len(after) == 0 {
		return nil, nil, false
	}

	if _, isList := e.after.([]any); isList && e.isNamedList() {
		// Ignore the items that were removed.
		before = maps.Clone(before)
		maps.DeleteFunc(before, func(name string, _ any) bool { return after[name] == nil })
	}
	return before, after, true
}

// splitValue returns the children of one of the edit's values by name. It returns false if the value must be compared as a whole.
func (e fieldEdit) splitValue(value any) (map[string]any, bool) {
	if value == nil {
		return nil, true
	}

	items, isList := value.([]any)
	if isList && len(items) == 0 {
		return nil, true
	}
	if isList && !e.isNamedList() {
		return nil, false
	}
	return yamldoc.NamedChildren(value)
}

func (e fieldEdit) isNamedList() bool {
	return len(e.path) > 0 && slices.Contains(listsByName, e.path[len(e.path)-1])
}

// subject names the field in a summary: "kubelet.maxPods of nodes".
func (e fieldEdit) subject() string {
	subject := strings.TrimPrefix(joinPath(e.path), "spec.")
	if name, ok := strings.CutPrefix(subject, "metadata.annotations["); ok {
		subject = strings.TrimSuffix(name, "]")
	}
	if e.owner != "" {
		subject += " of " + e.owner
	}
	return subject
}

// describe returns the default summary of an edit, such as "sshKeyName is set to admin".
func (e fieldEdit) describe() string {
	subject := e.subject()
	value := redact.YAML(e.path, e.after)
	isOneLine := !yamldoc.IsCollection(e.after) && !strings.Contains(value, "\n") && !strings.Contains(value, redact.Placeholder)
	fitsSummary := len(subject)+len(value) < maxSummary-len(" is set to ")
	switch {
	case e.after == nil:
		return subject + " is removed"
	case isOneLine && fitsSummary:
		return subject + " is set to " + cmp.Or(value, `""`)
	case e.before == nil || e.isNew:
		return subject + " is added"
	}
	return subject + " is changed"
}

// addedItems returns the list items that are in e.after but not in e.before.
func (e fieldEdit) addedItems() []any {
	return slices.DeleteFunc(slices.Clone(yamldoc.AsList(e.after)), func(item any) bool {
		return item == nil || yamldoc.Contains(yamldoc.AsList(e.before), item)
	})
}

// A rulePath is one expanded path of a rule, split into keys.
type rulePath struct {
	keys []string
	rule fieldRule
}

// pathKey matches one key of a path, with or without brackets.
var pathKey = regexp.MustCompile(`\[([^\]]*)\]|[^.\[]+`)

// rulePathsByKind returns the expanded paths of [fieldRules], in their order.
var rulePathsByKind = sync.OnceValue(func() map[string][]rulePath {
	byKind := map[string][]rulePath{}
	for _, rule := range fieldRules {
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

// findRule returns the rule for exactly this path, if there is one. hasChildRules reports whether other rules cover
// fields below the path. Rules that start with spec.* apply only below fields that have no rule of their own, so that a
// wildcard cannot override a specific rule.
func findRule(kind string, path []string) (rule fieldRule, found, hasChildRules bool) {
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

// joinPath joins keys with dots. A key that contains a dot is put in brackets: spec.nodeLabels[example.com/team].
func joinPath(path []string) string {
	var b strings.Builder
	for _, key := range path {
		if strings.Contains(key, ".") {
			b.WriteString("[" + key + "]")
		} else {
			b.WriteString("." + key)
		}
	}
	return strings.TrimPrefix(b.String(), ".")
}
