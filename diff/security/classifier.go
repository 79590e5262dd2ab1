package security

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/diff/manifest"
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
	// isNewCluster limits the findings to what the cluster opens. That it is new is a finding already.
	isNewCluster bool

	have, want manifest.Parsed
}

func (c classifier) classifyDocument(before, after map[string]any) []Finding {
	root := fieldEdit{classifier: c, Edit: manifest.Edit{Old: before, New: after}}
	findings := root.classify(fieldRule{category: unclassified})

	reported := map[string]bool{}
	for _, finding := range findings {
		reported[finding.Path] = true
	}
	return append(findings, root.findInjections(reported)...)
}

// A fieldEdit is an edit of one document.
type fieldEdit struct {
	classifier
	manifest.Edit
}

// classify returns the findings for the field and everything below it. Each field uses its own rule if it has one, and
// otherwise the rule of its parent, which is the argument.
func (e fieldEdit) classify(rule fieldRule) []Finding {
	if reflect.DeepEqual(e.Old, e.New) {
		return nil
	}

	own, found, hasChildRules := findRule(e.kind, e.Path)
	if found {
		rule = own
	}

	flagsEveryEdit := rule.check == nil && rule.category != harmless
	if parts, isSplit := e.parts(); isSplit && (hasChildRules || flagsEveryEdit) {
		var findings []Finding
		for _, part := range parts {
			findings = append(findings, part.classify(rule)...)
		}
		return findings
	}

	hasValue := !yamldoc.IsEmpty(e.Old) || !yamldoc.IsEmpty(e.New)
	if hasChildRules && hasValue { // the value has no children to which those rules could be applied
		rule = fieldRule{category: unclassified}
	}
	return e.toFindings(rule)
}

// toFindings applies the rule to the edit as a whole, and returns one finding or none.
func (e fieldEdit) toFindings(rule fieldRule) []Finding {
	if rule.category == harmless || (e.isNewCluster && !e.mayOpen(rule)) || e.keepsDefault() {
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

// mayOpen reports whether a field is worth listing for a new cluster. Each has a network, stores, roles and an image, which would crowd
// "SSH is opened to 0.0.0.0/0" out of the comment.
func (e fieldEdit) mayOpen(rule fieldRule) bool {
	if slices.Contains([]string{"spec.role", "spec.channel", "spec.image"}, joinPath(e.Path)) {
		return false
	}
	return slices.Contains([]string{IAMAccess, Authentication, CodeOnNodes}, rule.category) || (rule.category == NetworkAccess && rule.check != nil)
}

func (e fieldEdit) newFinding(category, summary string) Finding {
	return Finding{
		Category: category,
		Summary:  summary,
		Path:     e.location(),
		Before:   redact.YAML(e.Path, e.Old),
		After:    redact.YAML(e.Path, e.New),
	}
}

// location returns the [Finding.Path] of the field.
func (e fieldEdit) location() string { return e.title + " " + joinPath(e.Path) }

// listsByName are the lists whose items the rules address by name. Removing an item from one of them is harmless.
var listsByName = []string{"subnets", "etcdClusters", "etcdMembers"}

// parts returns the edits of the field's own fields, or of its items if it is one of [listsByName].
func (e fieldEdit) parts() (parts []fieldEdit, isSplit bool) {
	edits, isSplit := e.Parts(e.splitValue)
	_, isList := e.New.([]any)
	for _, edit := range edits {
		if isRemovedItem := isList && e.isNamedList() && edit.New == nil; !isRemovedItem {
			parts = append(parts, fieldEdit{classifier: e.classifier, Edit: edit})
		}
	}
	return parts, isSplit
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
	return len(e.Path) > 0 && slices.Contains(listsByName, e.Path[len(e.Path)-1])
}

// subject names the field in a summary: "kubelet.maxPods of nodes".
func (e fieldEdit) subject() string {
	subject := strings.TrimPrefix(joinPath(e.Path), "spec.")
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
	value := redact.YAML(e.Path, e.New)
	isOneLine := !yamldoc.IsCollection(e.New) && !strings.Contains(value, "\n") && !strings.Contains(value, redact.Hidden)
	fitsSummary := len(subject)+len(value) < maxSummary-len(" is set to ")
	switch {
	case e.New == nil:
		return subject + " is removed"
	case isOneLine && fitsSummary:
		return subject + " is set to " + cmp.Or(value, `""`)
	case e.Old == nil:
		return subject + " is added"
	}
	return subject + " is changed"
}

// addedItems returns the list items that are in e.New but not in e.Old.
func (e fieldEdit) addedItems() []any {
	return slices.DeleteFunc(slices.Clone(yamldoc.AsList(e.New)), func(item any) bool {
		return item == nil || yamldoc.Contains(yamldoc.AsList(e.Old), item)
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
