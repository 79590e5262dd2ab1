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

// Object is an object of Kubernetes that the manifests bring along.
type Object struct {
	Kind, Namespace, Name string
	// Raw is the whole document.
	Raw    any
	Source Source
}

// Decode reads the kops documents of a file. It returns every problem it can find, in the order of [SortProblems],
// and the documents as far as they could be read: a value that is wrong is as if it were not written.
// Only the fields that Quorate reads are checked; [Schema.Check] knows the others.
// The cost is bounded by the limits of this package whatever the data.
func Decode(file string, data []byte) (Documents, []Problem) {
	d := decoder{file: file}
	if p, bad := textProblem(file, data); bad {
		return Documents{}, []Problem{p}
	}
	for c := range chunks(data) {
		if !d.chunk(c) {
			break
		}
	}
	SortProblems(d.found)
	if p, is := explainTemplate(data, d.found); is {
		return Documents{}, []Problem{p}
	}
	return d.docs, d.found
}

type decoder struct {
	file  string
	count int
	docs  Documents
	found []Problem
}

// chunk reports false once the file has too many documents to go on.
func (d *decoder) chunk(c chunk) bool {
	for node, err := range nodes(c.text) { // one, unless it uses the "..." marker
		if err != nil {
			d.found = append(d.found, syntaxProblem(d.file, c.before, err))
			return true
		}
		e := expander{file: d.file, before: c.before, most: MaxValues}
		v := e.expand(node, 0)
		d.found = append(d.found, e.found...)
		if e.full || v.isNull() {
			continue
		}
		if d.count++; d.count > MaxDocuments {
			d.problem(v, "", "the file has more than %d documents; split it by cluster", MaxDocuments)
			return false
		}
		d.document(v)
	}
	return true
}

func (d *decoder) problem(v *value, path, format string, args ...any) {
	d.found = append(d.found, Problem{
		File: d.file, Line: v.line, Column: v.column, Path: path,
		Severity: Error, Message: fmt.Sprintf(format, args...), Syntax: true,
	})
}

func (d *decoder) document(v *value) {
	if d.refuseEncrypted(v) {
		return
	}
	kind, ok := d.kind(v)
	if !ok {
		return
	}
	start := Position{d.file, v.line, v.column}
	if !isKops(v.get("apiVersion").text) {
		d.docs.Objects = append(d.docs.Objects, Object{
			kind, v.lookup("metadata", "namespace").text, v.lookup("metadata", "name").text, plainValue(v), Source{file: d.file, start: start},
		})
		return
	}
	if d.findPlaceholder(v) {
		return
	}
	c := newChecker(d.file)
	c.start = start
	c.kind = kind
	c.root = v
	tree, _ := c.check(v, kinds()[kind], "").(map[string]any)
	d.found = append(d.found, c.found...)
	d.keep(kind, tree, c.Source)
}

// kind finds out which schema a document claims to follow.
func (d *decoder) kind(v *value) (string, bool) {
	if v.kind != yaml.MappingNode {
		d.problem(v, "", "a document must be a mapping that starts with apiVersion and kind, found %s", v.describe())
		return "", false
	}
	version := v.get("apiVersion")
	kind := v.get("kind")
	if version == nil || kind == nil {
		d.problem(v, "", "the document has no apiVersion or no kind; a cluster starts with apiVersion: kops.k8s.io/v1alpha2 and kind: Cluster; "+
			"if the file is not a manifest, list it in .quorateignore")
		return "", false
	}
	if !isKops(version.text) {
		return kind.text, d.checkObject(v, version, kind) && d.checkAddon(v)
	}
	return kind.text, d.checkVersion(version) && d.checkKind(kind)
}

// isKops tells whether a version is one of kops's own documents.
func isKops(version string) bool {
	group, _, _ := strings.Cut(version, "/")
	return group == "kops.k8s.io" || group == "kops"
}

// checkObject refuses what no API server could read, what is meant for Quorate itself, and what is meant for kops: an
// instance group that passed for an addon would be deleted.
func (d *decoder) checkObject(v, version, kind *value) bool {
	for _, f := range v.fields {
		// Some JSON decoders ignore case, and would see another type than the one that was checked.
		if f.value != version && f.value != kind && (strings.EqualFold(f.key, "apiVersion") || strings.EqualFold(f.key, "kind")) {
			d.problem(f.value, Join("", f.key), "%q differs from apiVersion or kind only in case; remove it", f.key)
			return false
		}
	}
	switch group, _, _ := strings.Cut(version.text, "/"); {
	case version.text == "" || kind.text == "":
		d.problem(version, "apiVersion", "the document has an empty apiVersion or kind; write both, such as v1 and ConfigMap")
	case group == "quorate.dev":
		d.problem(version, "apiVersion", "%q is not read here; rules belong in quorate.yaml at the root of the repository", abridge(version.text))
	case resemblesKops(v):
		d.problem(version, "apiVersion", "%q is not the version of a kops document; write kops.k8s.io/v1alpha2", abridge(version.text))
	case slices.ContainsFunc(v.lookup("items").items, resemblesKops):
		d.problem(kind, "kind", "kops documents in a list are not read; write each as a document of its own, separated by ---")
	default:
		return true
	}
	return false
}

func (d *decoder) checkVersion(v *value) bool {
	if v.text == "kops.k8s.io/v1alpha2" || v.text == "kops/v1alpha2" {
		return true
	}
	d.problem(v, "apiVersion", "version %q is not read; write the document as kops.k8s.io/v1alpha2, the form that `kops get -o yaml` prints", abridge(v.text))
	return false
}

func (d *decoder) checkKind(v *value) bool {
	names := kinds()
	if _, ok := names[v.text]; ok {
		return true
	}
	known := strings.Join(slices.Sorted(maps.Keys(names)), ", ")
	if name, ok := Nearest(v.text, maps.Keys(names)); ok {
		d.problem(v, "kind", "unknown kind %q; did you mean %q?", abridge(v.text), name)
	} else {
		d.problem(v, "kind", "unknown kind %q; cluster files hold the kinds %s", abridge(v.text), known)
	}
	return false
}

// keep decodes a checked document into its struct.
func (d *decoder) keep(kind string, tree map[string]any, source Source) {
	raw, _ := tree["spec"].(map[string]any)
	tree, _ = ownFields(tree, kinds()[kind]).(map[string]any)
	var err error
	switch kind {
	case "Cluster":
		doc := Cluster{Raw: raw, Source: source}
		err = convert(tree, &doc)
		d.docs.Clusters = append(d.docs.Clusters, doc)
	case "InstanceGroup":
		doc := InstanceGroup{Raw: raw, Source: source}
		err = convert(tree, &doc)
		d.docs.InstanceGroups = append(d.docs.InstanceGroups, doc)
	case "SSHCredential":
		doc := SSHCredential{Source: source}
		err = convert(tree, &doc)
		d.docs.SSHCredentials = append(d.docs.SSHCredentials, doc)
	}
	if err != nil {
		d.found = append(d.found, source.Problem(Error, "", fmt.Sprintf("the document cannot be read: %v", err)))
	}
}

// ownFields drops the fields that the structs do not have: their decoder ignores case, and kops's does not.
func ownFields(v any, s *schema) any {
	switch v := v.(type) {
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = ownFields(item, s.list)
		}
		return items
	case map[string]any:
		if s.fields == nil {
			return v
		}
		object := map[string]any{}
		for key, value := range v {
			if known := s.fields[key]; known != nil {
				object[key] = ownFields(value, known)
			}
		}
		return object
	}
	return v
}

// convert goes through JSON, whose decoder matches names and types; the check before it has made sure
// that they do match.
func convert(tree map[string]any, into any) error {
	data, err := json.Marshal(tree)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
