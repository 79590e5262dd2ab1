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

// A SecurityFinding is a change of the manifests that widens access, weakens a protection, or that is not classified.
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
	// Annotations are those of quorate.dev, which a state store lacks, by instance group. The Cluster's are under "".
	Annotations map[string]map[string]string
}

// maxSummary is the length of [SecurityFinding.Summary] in characters.
const maxSummary = 100

// ClassifySecurity sets [Plan.Security] to the findings of the change from the applied manifests to the wanted ones. The table in
// securityrules.go decides. A cluster without an applied Cluster document is new; see [setByKopsCreate].
func (p *Plan) ClassifySecurity(applied, wanted Manifests) {
	have := parseManifests(applied)
	want := parseManifests(wanted)
	newCluster := have.cluster == nil
	findings := classifier{kind: kindCluster, title: kindCluster, isNew: newCluster, newCluster: newCluster}.compare(have.cluster, want.cluster)
	for _, name := range slices.Sorted(maps.Keys(want.groups)) {
		findings = append(findings, classifyGroup(name, have, want)...)
	}
	for _, c := range p.Changes {
		if key, is := c.Want.(topology.KeyPair); is && !newCluster && key.Ownership == topology.Owned && (c.Effect == Create || c.Effect == Replace) {
			findings = append(findings, SecurityFinding{Category: authentication, Summary: "A new SSH key can log in to the nodes", Path: "SSHCredential", After: key.PublicKey})
		}
	}
	findings = append(findings, classifyObjects(have.objects, want.objects)...)
	for i, f := range findings {
		findings[i].Summary = printable.Line(f.Summary)
		if runes := []rune(findings[i].Summary); len(runes) > maxSummary {
			findings[i].Summary = string(runes[:maxSummary-1]) + "…"
		}
	}
	// Unclassified findings come last, because a comment has room for the first few only.
	slices.SortStableFunc(findings, func(a, b SecurityFinding) int {
		return slices.Index(securityCategories, a.Category) - slices.Index(securityCategories, b.Category)
	})
	p.Security = findings
}

type parsedManifests struct {
	cluster map[string]any
	groups  map[string]map[string]any // by name
	objects map[string]map[string]any // by API version, kind, namespace and name
}

func parseManifests(m Manifests) parsedManifests {
	parsed := parsedManifests{groups: map[string]map[string]any{}, objects: map[string]map[string]any{}}
	for _, file := range m.Documents {
		for _, doc := range decodeDocuments(file) {
			isKops := strings.HasPrefix(textAt(doc, "apiVersion"), "kops")
			name := textAt(doc, "metadata", "name")
			switch {
			case isKops && doc["kind"] == kindCluster:
				parsed.cluster = withAnnotations(doc, m.Annotations[""])
			case isKops && doc["kind"] == kindGroup:
				parsed.groups[name] = withAnnotations(doc, m.Annotations[name])
			default:
				key := textAt(doc, "apiVersion") + " " + objectTitle(doc)
				for parsed.objects[key] != nil { // a second object of one name must not hide the first
					key += "+"
				}
				parsed.objects[key] = doc
			}
		}
	}
	return parsed
}

// decodeDocuments turns a text that it cannot read into an object of an unknown kind, which is sensitive.
func decodeDocuments(file string) (docs []map[string]any) {
	for decoder := yaml.NewDecoder(strings.NewReader(file)); ; {
		var doc map[string]any
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return docs
		case err != nil:
			return append(docs, map[string]any{"kind": "Unreadable", "sha256": fmt.Sprintf("%x", sha256.Sum256([]byte(file)))})
		case len(doc) > 0:
			docs = append(docs, doc)
		}
	}
}

// withAnnotations replaces the quorate.dev annotations of a document.
func withAnnotations(doc map[string]any, own map[string]string) map[string]any {
	annotations := map[string]any{}
	stored, _ := valueAt(doc, "metadata", "annotations").(map[string]any)
	for name, value := range stored {
		if !strings.HasPrefix(name, "quorate.dev/") {
			annotations[name] = value
		}
	}
	for name, value := range own {
		annotations[name] = value
	}
	if metadata, is := doc["metadata"].(map[string]any); is {
		if metadata["annotations"] = annotations; len(annotations) == 0 {
			delete(metadata, "annotations")
		}
	}
	return doc
}

// classifyGroup compares a new instance group with the most similar existing group of its role: a copy grants nothing new.
func classifyGroup(name string, have, want parsedManifests) []SecurityFinding {
	group := want.groups[name]
	c := classifier{kind: kindGroup, title: kindGroup + " " + name, owner: name, newCluster: have.cluster == nil, have: have, want: want}
	if before, exists := have.groups[name]; exists {
		return c.compare(before, group)
	}
	c.isNew = true
	fewest := c.compare(nil, group)
	for _, other := range slices.Sorted(maps.Keys(have.groups)) {
		if peer := have.groups[other]; textAt(peer, "spec", "role") == textAt(group, "spec", "role") {
			if findings := c.compare(peer, group); len(findings) < len(fewest) {
				fewest = findings
			}
		}
	}
	return fewest
}

// A classifier compares two versions of one document.
type classifier struct {
	// kind selects the rules, title begins each path, and owner is the name of the instance group, if it is one.
	kind, title, owner string
	// isNew says that the document did not exist, so that a field that it lacks was not removed.
	isNew, newCluster bool
	have, want        parsedManifests
}

// A fieldEdit is a field whose value differs. One side is nil if it is added or removed.
type fieldEdit struct {
	classifier
	path          []string
	before, after any
}

func (c classifier) compare(before, after map[string]any) []SecurityFinding {
	return fieldEdit{classifier: c, before: before, after: after}.classify(securityRule{category: unclassified})
}

// classify applies the most specific rule. A field without a rule of its own inherits that of its parent.
func (e fieldEdit) classify(rule securityRule) (findings []SecurityFinding) {
	if reflect.DeepEqual(e.before, e.after) || e.isNew && e.after == nil {
		return nil
	}
	own, found, deeper := findSecurityRule(e.kind, e.path)
	if found {
		rule = own
	}
	if before, after, ok := e.children(); ok && (deeper || rule.check == nil && rule.category != harmless) {
		for _, key := range unionKeys(before, after) {
			child := fieldEdit{e.classifier, append(slices.Clone(e.path), key), before[key], after[key]}
			findings = append(findings, child.classify(rule)...)
		}
		return findings
	}
	if deeper && !isEmpty(e.before, e.after) { // the rules of its fields cannot be applied
		rule = securityRule{category: unclassified}
	}
	return e.report(rule)
}

func (e fieldEdit) report(rule securityRule) []SecurityFinding {
	if rule.category == harmless || e.newCluster && setByKopsCreate(rule.category, e.path) {
		return nil
	}
	summary := e.describe()
	if rule.check != nil {
		if summary = rule.check(e); summary == "" {
			return nil
		}
	}
	return []SecurityFinding{{
		Category: rule.category, Summary: summary, Path: e.title + " " + joinPath(e.path), Before: showValue(e.path, e.before), After: showValue(e.path, e.after),
	}}
}

// listsByName are the lists into which rules reach by the names of items. Removing an item from one is harmless.
var listsByName = []string{"subnets", "etcdClusters", "etcdMembers", "containers"}

// children are the fields of both sides, or the items of one of [listsByName].
func (e fieldEdit) children() (before, after map[string]any, ok bool) {
	lists := len(e.path) > 0 && slices.Contains(listsByName, e.path[len(e.path)-1])
	split := func(value any) (map[string]any, bool) {
		if items, isList := value.([]any); value == nil || isList && (len(items) == 0 || !lists) {
			return nil, len(items) == 0
		}
		return fieldsOf(value)
	}
	before, beforeOK := split(e.before)
	after, afterOK := split(e.after)
	ok = beforeOK && afterOK && len(before)+len(after) > 0
	if _, isList := e.after.([]any); isList && lists {
		before = maps.Clone(before)
		maps.DeleteFunc(before, func(name string, _ any) bool { return after[name] == nil })
	}
	return before, after, ok
}

// describe is the summary of an edit whose rule has nothing better to say.
func (e fieldEdit) describe() string {
	subject := strings.TrimPrefix(joinPath(e.path), "spec.")
	if name, is := strings.CutPrefix(subject, "metadata.annotations["); is {
		subject = strings.TrimSuffix(name, "]")
	}
	if e.owner != "" {
		subject += " of " + e.owner
	}
	value := showValue(e.path, e.after)
	switch {
	case e.after == nil:
		return subject + " is removed"
	case !isCollection(e.after) && !strings.Contains(value, "\n") && !strings.Contains(value, redacted) && len(subject)+len(value) < maxSummary-len(" is set to "):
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

// isEmpty reports that each value is nil, or a collection without items.
func isEmpty(values ...any) bool {
	return !slices.ContainsFunc(values, func(v any) bool { return v != nil && (!isCollection(v) || reflect.ValueOf(v).Len() > 0) })
}

func unionKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

func valueAt(value any, path ...string) any {
	for _, key := range path {
		fields, _ := value.(map[string]any)
		value = fields[key]
	}
	return value
}

func textAt(value any, path ...string) string {
	text, _ := valueAt(value, path...).(string)
	return text
}

// joinPath writes keys that have dots in brackets: spec.nodeLabels[example.com/team].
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
