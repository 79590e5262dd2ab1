package diff

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A SecurityFinding is a change to the manifests that widens access, weakens a protection, or edits a field that is not known to
// be harmless.
type SecurityFinding struct {
	// Category is a short noun phrase, such as "network access".
	Category string `json:"category"`
	// Summary is one sentence of at most 100 characters, without a full stop: "SSH is opened to 0.0.0.0/0".
	Summary string `json:"summary"`
	// Path names the document and the field: "Cluster spec.sshAccess", or "ClusterRoleBinding metrics" for a whole object.
	Path string `json:"path"`
	// Before and After are the complete values as YAML, with secret values redacted. One is empty if the field is added or
	// removed. They come from a pull request: escape them before display.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// Manifests are one version of a cluster's manifests.
type Manifests struct {
	// Documents are YAML texts as a kops state store has them: the Cluster, the InstanceGroups, and the addon objects.
	Documents []string
	// Annotations holds the quorate.dev annotations, which the state store does not keep, by instance group name. The Cluster's
	// annotations are under "".
	Annotations map[string]map[string]string
}

// maxSummary is the maximum length of [SecurityFinding.Summary] in characters.
const maxSummary = 100

// ClassifySecurity sets [Plan.Security] to the security findings between the applied and the wanted manifests, according to a
// table of sensitive fields (securityrules.go). If applied has no Cluster document, the cluster is new, and fields that every new
// cluster sets, such as its network and images, are not reported.
func (p *Plan) ClassifySecurity(applied, wanted Manifests) {
	have := parseManifests(applied)
	want := parseManifests(wanted)

	findings := classifyCluster(have, want)
	for _, name := range slices.Sorted(maps.Keys(want.groups)) {
		findings = append(findings, classifyGroup(name, have, want)...)
	}
	if have.cluster != nil {
		findings = append(findings, classifyKeyPairs(p.Changes)...)
	}
	findings = append(findings, classifyObjects(have.objects, want.objects)...)

	for i, finding := range findings {
		findings[i].Summary = shortenSummary(finding.Summary)
	}

	// Unclassified findings come last, because a pull request comment only has room for the first few.
	slices.SortStableFunc(findings, func(a, b SecurityFinding) int {
		return slices.Index(securityCategories, a.Category) - slices.Index(securityCategories, b.Category)
	})
	p.Security = findings
}

func classifyCluster(have, want parsedManifests) []SecurityFinding {
	isNew := have.cluster == nil
	c := classifier{kind: kindCluster, title: kindCluster, isNew: isNew, newCluster: isNew}
	return c.classifyDocument(have.cluster, want.cluster)
}

// classifyKeyPairs returns a finding for each SSH key that the changes import.
func classifyKeyPairs(changes []Change) []SecurityFinding {
	var findings []SecurityFinding
	for _, change := range changes {
		key, isKeyPair := change.Want.(topology.KeyPair)
		if !isKeyPair || key.Ownership != topology.Owned {
			continue
		}

		if change.Effect == Create || change.Effect == Replace {
			findings = append(findings, SecurityFinding{
				Category: authentication,
				Summary:  "A new SSH key can log in to the nodes",
				Path:     "SSHCredential",
				After:    key.PublicKey,
			})
		}
	}
	return findings
}

// shortenSummary returns the summary as one line of at most maxSummary characters.
func shortenSummary(summary string) string {
	line := []rune(printable.Line(summary))
	if len(line) <= maxSummary {
		return string(line)
	}
	return string(line[:maxSummary-1]) + "…"
}

// parsedManifests are the decoded documents of [Manifests].
type parsedManifests struct {
	cluster map[string]any
	groups  map[string]map[string]any // by name
	objects map[string]map[string]any // by API version, kind, namespace and name
}

func parseManifests(m Manifests) parsedManifests {
	parsed := parsedManifests{groups: map[string]map[string]any{}, objects: map[string]map[string]any{}}
	for _, file := range m.Documents {
		for _, doc := range decodeDocuments(file) {
			isKops := strings.HasPrefix(stringAt(doc, "apiVersion"), "kops")
			name := stringAt(doc, "metadata", "name")
			switch {
			case isKops && doc["kind"] == kindCluster:
				parsed.cluster = withAnnotations(doc, m.Annotations[""])
			case isKops && doc["kind"] == kindGroup:
				parsed.groups[name] = withAnnotations(doc, m.Annotations[name])
			default:
				key := stringAt(doc, "apiVersion") + " " + objectTitle(doc)
				for parsed.objects[key] != nil { // a duplicate name must not hide the first object
					key += "+"
				}
				parsed.objects[key] = doc
			}
		}
	}
	return parsed
}

// decodeDocuments parses the YAML documents in a file. At a parse error it stops and adds a placeholder object of an unknown
// kind with the file's hash, so that any change to an invalid file is reported as sensitive.
func decodeDocuments(file string) []map[string]any {
	var docs []map[string]any
	decoder := yaml.NewDecoder(strings.NewReader(file))
	for {
		var doc map[string]any
		err := decoder.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return docs
		}
		if err != nil {
			hash := fmt.Sprintf("%x", sha256.Sum256([]byte(file)))
			return append(docs, map[string]any{"kind": "Unreadable", "sha256": hash})
		}

		if len(doc) > 0 {
			docs = append(docs, doc)
		}
	}
}

// withAnnotations replaces the quorate.dev annotations of doc with the given ones. It modifies and returns doc.
func withAnnotations(doc map[string]any, quorateAnnotations map[string]string) map[string]any {
	annotations := map[string]any{}
	stored, _ := valueAt(doc, "metadata", "annotations").(map[string]any)
	for name, value := range stored {
		if !strings.HasPrefix(name, "quorate.dev/") {
			annotations[name] = value
		}
	}
	for name, value := range quorateAnnotations {
		annotations[name] = value
	}

	if metadata, ok := doc["metadata"].(map[string]any); ok {
		metadata["annotations"] = annotations
		if len(annotations) == 0 {
			delete(metadata, "annotations")
		}
	}
	return doc
}

// classifyGroup returns the findings for one instance group. A new group is compared with the existing group of the same role
// that yields the fewest findings, because a copy of an existing group grants nothing new.
func classifyGroup(name string, have, want parsedManifests) []SecurityFinding {
	group := want.groups[name]
	c := classifier{
		kind:       kindGroup,
		title:      kindGroup + " " + name,
		owner:      name,
		newCluster: have.cluster == nil,
		have:       have,
		want:       want,
	}
	if before, exists := have.groups[name]; exists {
		return c.classifyDocument(before, group)
	}

	c.isNew = true
	fewest := c.classifyDocument(nil, group)
	for _, other := range slices.Sorted(maps.Keys(have.groups)) {
		peer := have.groups[other]
		if stringAt(peer, "spec", "role") != stringAt(group, "spec", "role") {
			continue
		}
		if findings := c.classifyDocument(peer, group); len(findings) < len(fewest) {
			fewest = findings
		}
	}
	return fewest
}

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

	have, want parsedManifests
}

// A fieldEdit is a field whose value differs. before is nil if the field is added, and after is nil if it is removed.
type fieldEdit struct {
	classifier
	path          []string
	before, after any
}

func (c classifier) classifyDocument(before, after map[string]any) []SecurityFinding {
	root := fieldEdit{classifier: c, before: before, after: after}
	return root.classify(securityRule{category: unclassified})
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
			child := fieldEdit{
				classifier: e.classifier,
				path:       append(slices.Clone(e.path), key),
				before:     before[key],
				after:      after[key],
			}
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

	summary := e.describe()
	if rule.check != nil {
		summary = rule.check(e)
		if summary == "" {
			return nil
		}
	}

	return []SecurityFinding{{
		Category: rule.category,
		Summary:  summary,
		Path:     e.title + " " + joinPath(e.path),
		Before:   formatRedacted(e.path, e.before),
		After:    formatRedacted(e.path, e.after),
	}}
}

// listsByName are the lists whose items the rules address by name. Removing an item from one of them is harmless.
var listsByName = []string{"subnets", "etcdClusters", "etcdMembers", "containers"}

// children returns the fields of both values by name, or their items if the field is one of [listsByName]. ok is false if the
// values cannot be split, or have no children.
func (e fieldEdit) children() (before, after map[string]any, ok bool) {
	isNamedList := len(e.path) > 0 && slices.Contains(listsByName, e.path[len(e.path)-1])
	split := func(value any) (map[string]any, bool) {
		if value == nil {
			return nil, true
		}

		items, isList := value.([]any)
		if isList && len(items) == 0 {
			return nil, true
		}
		if isList && !isNamedList {
			return nil, false
		}
		return namedChildren(value)
	}

	before, beforeOK := split(e.before)
	after, afterOK := split(e.after)
	ok = beforeOK && afterOK && len(before)+len(after) > 0

	if _, isList := e.after.([]any); isList && isNamedList {
		// Ignore the items that were removed.
		before = maps.Clone(before)
		maps.DeleteFunc(before, func(name string, _ any) bool { return after[name] == nil })
	}
	return before, after, ok
}

// describe returns the default summary of an edit, such as "sshKeyName is set to admin".
func (e fieldEdit) describe() string {
	subject := strings.TrimPrefix(joinPath(e.path), "spec.")
	if name, ok := strings.CutPrefix(subject, "metadata.annotations["); ok {
		subject = strings.TrimSuffix(name, "]")
	}
	if e.owner != "" {
		subject += " of " + e.owner
	}

	value := formatRedacted(e.path, e.after)
	isPlainValue := !isCollection(e.after) && !strings.Contains(value, "\n") && !strings.Contains(value, redacted)
	fitsSummary := len(subject)+len(value) < maxSummary-len(" is set to ")
	switch {
	case e.after == nil:
		return subject + " is removed"
	case isPlainValue && fitsSummary:
		return subject + " is set to " + value
	case e.before == nil || e.isNew:
		return subject + " is added"
	}
	return subject + " is changed"
}

func isCollection(value any) bool {
	kind := reflect.ValueOf(value).Kind()
	return kind == reflect.Map || kind == reflect.Slice
}

// isEmpty reports whether a value is nil or an empty collection.
func isEmpty(value any) bool {
	if value == nil {
		return true
	}
	return isCollection(value) && reflect.ValueOf(value).Len() == 0
}

// valueAt returns the value at a path of keys in nested maps, or nil.
func valueAt(value any, path ...string) any {
	for _, key := range path {
		fields, _ := value.(map[string]any)
		value = fields[key]
	}
	return value
}

func stringAt(value any, path ...string) string {
	text, _ := valueAt(value, path...).(string)
	return text
}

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
