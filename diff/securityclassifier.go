package diff

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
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

	have, want parsedManifests
}

func (c classifier) classifyDocument(before, after map[string]any) []SecurityFinding {
	root := fieldEdit{classifier: c, before: before, after: after}
	findings := root.classify(securityRule{category: unclassified})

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
func (e fieldEdit) classify(rule securityRule) []SecurityFinding {
	isUnsetInNewDocument := e.isNew && e.after == nil
	if isUnsetInNewDocument || reflect.DeepEqual(e.before, e.after) {
		return nil
	}

	own, found, hasChildRules := findSecurityRule(e.kind, e.path)
	if found {
		rule = own
	}

	flagsEveryEdit := rule.check == nil && rule.category != harmless
	if before, after, ok := e.children(); ok && (hasChildRules || flagsEveryEdit) {
		var findings []SecurityFinding
		for _, key := range unionKeys(before, after) {
			child := e.child(key, before, after)
			findings = append(findings, child.classify(rule)...)
		}
		return findings
	}

	hasValue := !isEmpty(e.before) || !isEmpty(e.after)
	if hasChildRules && hasValue { // the value has no children to which those rules could be applied
		rule = securityRule{category: unclassified}
	}
	return e.toFindings(rule)
}

// toFindings applies the rule to the edit as a whole, and returns one finding or none.
func (e fieldEdit) toFindings(rule securityRule) []SecurityFinding {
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

	return []SecurityFinding{e.newFinding(rule.category, summary)}
}

func (e fieldEdit) newFinding(category, summary string) SecurityFinding {
	return SecurityFinding{
		Category: category,
		Summary:  summary,
		Path:     e.location(),
		Before:   formatRedacted(e.path, e.before),
		After:    formatRedacted(e.path, e.after),
	}
}

// location returns the [SecurityFinding.Path] of the field.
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
	return namedChildren(value)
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
	value := formatRedacted(e.path, e.after)
	isOneLine := !isCollection(e.after) && !strings.Contains(value, "\n") && !strings.Contains(value, redacted)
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
	return slices.DeleteFunc(slices.Clone(asList(e.after)), func(item any) bool {
		return item == nil || containsValue(asList(e.before), item)
	})
}
