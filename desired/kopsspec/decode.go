package kopsspec

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Documents are the kops documents of one or more files, in the order they were written.
type Documents struct {
	Clusters       []Cluster
	InstanceGroups []InstanceGroup
	SSHCredentials []SSHCredential
	// Objects are documents of other API groups, which kops applies to the cluster as they are.
	Objects []Object
}

// Object is a Kubernetes object among the manifests, which kops installs as an addon.
type Object struct {
	Kind, Namespace, Name string
	// Raw is the whole document.
	Raw    any
	Source Source
}

// Decode parses the documents of a file. It returns every problem that it can find, in the order of [SortProblems], and the
// documents as far as they could be read. An invalid value is treated as not set.
//
// Decode checks only the fields that Quorate reads; [Schema.Check] checks the others. Whatever the input, its cost is bounded
// by [MaxBytes] and the other limits of this package.
func Decode(file string, data []byte) (Documents, []Problem) {
	return DecodeCorrected(file, data, nil)
}

// DecodeCorrected is like [Decode], but reads each misspelled key that the corrections list as the key that was meant. The documents
// serve only to find further problems. They must never be applied, because the file says something else.
func DecodeCorrected(file string, data []byte, corrections Corrections) (Documents, []Problem) {
	data = Text(data)
	if problem, bad := checkText(file, data); bad {
		return Documents{}, []Problem{problem}
	}

	d := decoder{file: file, corrections: corrections}
	for chunk := range splitDocuments(data) {
		if !d.decodeChunk(chunk) {
			break
		}
	}

	SortProblems(d.problems)
	if problem, isTemplate := explainTemplate(data, d.problems); isTemplate {
		return Documents{}, []Problem{problem}
	}
	return d.docs, d.problems
}

// A decoder collects the documents and problems of one file.
type decoder struct {
	file          string
	corrections   Corrections
	documentCount int
	docs          Documents
	problems      []Problem
}

// decodeChunk parses a chunk, the text between two "---" markers, and decodes its documents. It returns false if the file has too
// many documents to continue.
func (d *decoder) decodeChunk(c chunk) bool {
	for node, err := range parseDocuments(c.text) { // a chunk has one document, unless it uses the "..." marker
		if err != nil {
			d.problems = append(d.problems, explainSyntaxError(c, syntaxProblem(d.file, c.lineOffset, err)))
			return true
		}

		// The parts of a joined document share the limits of one, because their aliases reach into each other.
		expansion := expander{file: d.file, lineOffset: c.lineOffset, maxValues: MaxValues}
		for i, part := range splitJoinedDocuments(node) {
			root := expansion.expand(part, 0)
			if expansion.limitExceeded || root.isNull() {
				break
			}
			if i > 0 {
				d.errorf(root, "", "another document begins here, with its own apiVersion and kind; add a line with --- above it")
			}

			d.documentCount++
			if d.documentCount > MaxDocuments {
				at := Position{File: d.file, Line: root.line, Column: root.column}
				message := fmt.Sprintf("the file has more than %d documents; split it into several", MaxDocuments)
				d.problems = append(d.problems, newLimitError(at, message))
				return false
			}
			d.correctKeys(root)
			d.decodeDocument(root)
		}
		d.problems = append(d.problems, expansion.problems...)
	}
	return true
}

func (d *decoder) errorf(v *value, path, format string, args ...any) {
	at := Position{File: d.file, Line: v.line, Column: v.column}
	d.problems = append(d.problems, newSyntaxError(at, path, fmt.Sprintf(format, args...)))
}

// decodeDocument validates one document and adds it to d.docs, as a kops document or as an addon.
func (d *decoder) decodeDocument(root *value) {
	if d.reportEncryptedValue(root) {
		return
	}
	kind, ok := d.readKind(root)
	if !ok {
		return
	}

	start := Position{File: d.file, Line: root.line, Column: root.column}
	if !isKopsAPIVersion(root.get("apiVersion").text) {
		d.docs.Objects = append(d.docs.Objects, Object{
			Kind:      kind,
			Namespace: root.lookup("metadata", "namespace").text,
			Name:      root.lookup("metadata", "name").text,
			Raw:       plainValue(root),
			Source:    Source{file: d.file, start: start},
		})
		return
	}

	if d.reportPlaceholder(root) {
		return
	}

	check := newChecker(d.file)
	check.start = start
	check.kind = kind
	check.root = root
	tree, _ := check.checkValue(root, kindSchemas()[kind], "").(map[string]any)
	d.problems = append(d.problems, check.problems...)
	d.addKopsDocument(kind, tree, check.Source)
}

// readKind returns the kind of a document. It adds an error and returns false if the document is neither a supported kops
// document nor a valid addon.
func (d *decoder) readKind(v *value) (string, bool) {
	if v.kind != yaml.MappingNode {
		d.errorf(v, "", "a document must be a mapping that starts with apiVersion and kind, found %s", v.describe())
		return "", false
	}

	if d.reportMisspelledTypeKeys(v) {
		return "", false
	}

	version := v.get("apiVersion")
	kind := v.get("kind")
	if version == nil || kind == nil {
		d.errorf(v, "", "the document has no apiVersion or no kind; "+
			"a cluster starts with apiVersion: kops.k8s.io/v1alpha2 and kind: Cluster; "+
			"if the file is not a manifest, list it in .quorateignore")
		return "", false
	}

	var isValid bool
	if isKopsAPIVersion(version.text) {
		isValid = d.checkVersion(version) && d.checkKind(kind)
	} else {
		isValid = d.checkForeignDocument(v, version, kind) && d.checkAddon(v)
	}
	if !isValid {
		return "", false
	}
	return kind.text, true
}

// isKopsAPIVersion reports whether an apiVersion is in kops's API group.
func isKopsAPIVersion(version string) bool {
	group, _, _ := strings.Cut(version, "/")
	return group == "kops.k8s.io" || group == "kops"
}

// checkForeignDocument reports whether a document outside kops's API group may be treated as an addon, and adds an error if
// not. It rejects documents without a clear type, Quorate's own files, and kops documents that are misspelled or inside a List.
// If an instance group were mistaken for an addon, Quorate would delete the group.
func (d *decoder) checkForeignDocument(v, version, kind *value) bool {
	for _, f := range v.fields {
		// Some JSON decoders ignore case, and would see another type than the one that was checked.
		isTypeKey := strings.EqualFold(f.key, "apiVersion") || strings.EqualFold(f.key, "kind")
		if isTypeKey && f.value != version && f.value != kind {
			d.errorf(f.value, JoinYAMLPath("", f.key), "%q differs from apiVersion or kind only in case; remove it", f.key)
			return false
		}
	}

	switch {
	case version.text == "" || kind.text == "":
		d.errorf(version, "apiVersion", "the document has an empty apiVersion or kind; write both, such as v1 and ConfigMap")
	case readAPIGroup(v) == "quorate.dev":
		d.errorf(version, "apiVersion",
			"%q is not read here; rules belong in quorate.yaml at the root of the repository",
			truncate(version.text))
	case resemblesKops(v):
		d.errorf(version, "apiVersion", "%q is not the version of a kops document; write kops.k8s.io/v1alpha2", truncate(version.text))
	case slices.ContainsFunc(v.lookup("items").items, resemblesKops):
		d.errorf(kind, "kind", "kops documents in a list are not read; write each as a document of its own, separated by ---")
	default:
		return true
	}
	return false
}

// checkVersion reports whether v is the supported kops apiVersion, and adds an error if not.
func (d *decoder) checkVersion(v *value) bool {
	if v.text == "kops.k8s.io/v1alpha2" || v.text == "kops/v1alpha2" {
		return true
	}
	d.errorf(v, "apiVersion",
		"version %q is not supported; write the document as kops.k8s.io/v1alpha2, the form that `kops get -o yaml` prints",
		truncate(v.text))
	return false
}

// checkKind reports whether v is a supported kops kind, and adds an error if not.
func (d *decoder) checkKind(v *value) bool {
	schemas := kindSchemas()
	if _, ok := schemas[v.text]; ok {
		return true
	}

	known := strings.Join(slices.Sorted(maps.Keys(schemas)), ", ")
	if name, ok := SuggestName(v.text, maps.Keys(schemas)); ok {
		d.errorf(v, "kind", "unknown kind %q; did you mean %q?", truncate(v.text), name)
	} else {
		d.errorf(v, "kind", "unknown kind %q; cluster files hold the kinds %s", truncate(v.text), known)
	}
	return false
}

// addKopsDocument decodes a validated document into the struct for its kind, and adds it to d.docs.
func (d *decoder) addKopsDocument(kind string, tree map[string]any, source Source) {
	raw, _ := tree["spec"].(map[string]any)
	tree, _ = dropUnknownFields(tree, kindSchemas()[kind]).(map[string]any)

	var err error
	switch kind {
	case KindCluster:
		doc := Cluster{Raw: raw, Source: source}
		err = decodeViaJSON(tree, &doc)
		d.docs.Clusters = append(d.docs.Clusters, doc)
	case KindInstanceGroup:
		doc := InstanceGroup{Raw: raw, Source: source}
		err = decodeViaJSON(tree, &doc)
		d.docs.InstanceGroups = append(d.docs.InstanceGroups, doc)
	case KindSSHCredential:
		doc := SSHCredential{Source: source}
		err = decodeViaJSON(tree, &doc)
		d.docs.SSHCredentials = append(d.docs.SSHCredentials, doc)
	}
	if err != nil {
		d.problems = append(d.problems, source.Problem(Error, "", fmt.Sprintf("the document cannot be read: %v", err)))
	}
}

// dropUnknownFields returns v without the fields that s lacks. encoding/json matches field names regardless of case, so it
// would otherwise accept a field that kops ignores.
func dropUnknownFields(v any, s *schema) any {
	switch v := v.(type) {
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = dropUnknownFields(item, s.listItem)
		}
		return items
	case map[string]any:
		if s.fields == nil {
			return v
		}

		object := map[string]any{}
		for key, value := range v {
			if known := s.fields[key]; known != nil {
				object[key] = dropUnknownFields(value, known)
			}
		}
		return object
	}
	return v
}

// decodeViaJSON fills a struct from a tree of plain values. The checker has already verified their names and types.
func decodeViaJSON(tree map[string]any, into any) error {
	data, err := json.Marshal(tree)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
