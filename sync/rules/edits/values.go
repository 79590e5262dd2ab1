package edits

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/lists"
)

// A field is a place in a cluster's manifests that holds a scalar, a list or an empty map. A Kubernetes object is one field, because
// nothing checks whether half of an edit leaves it meaningful.
type field struct {
	// document is the kind and the name. path has the keys, joined by separator.
	document, path string
}

// separator is in no key that YAML accepts unquoted.
const separator = "\x00"

const clusterDocument = "Cluster"

func annotationField(document, name string) field {
	return field{document: document, path: strings.Join([]string{"metadata", "annotations", name}, separator)}
}

// steering are the fields that pause, resume and confirm. They never queue, so they are no edits.
var steering = []field{annotationField(clusterDocument, "quorate.dev/paused"), annotationField(clusterDocument, confirm.Annotation)}

// values has the JSON of each field of one version of the manifests, without those of steering.
type values map[field]string

// A version is the manifests of a cluster, taken apart.
type version struct {
	values values
	// steered has the fields of steering, and documents the names of the documents in their order.
	steered   values
	documents []string
}

func read(cluster desired.Cluster) version {
	v := version{values: values{}, steered: values{}}
	annotations := cluster.Annotations()

	for _, text := range cluster.Documents() {
		var header struct {
			APIVersion, Kind string
			Metadata         struct{ Namespace, Name string }
		}
		_ = json.Unmarshal([]byte(text), &header) // what is missing only makes the name shorter

		name := header.Kind + " " + strings.TrimPrefix(header.Metadata.Namespace+"/"+header.Metadata.Name, "/")
		isKops := strings.HasPrefix(header.APIVersion, "kops.k8s.io/")
		var own map[string]string
		switch {
		case isKops && header.Kind == clusterDocument:
			name, own = clusterDocument, annotations[""]
		case isKops && header.Kind == "InstanceGroup":
			own = annotations[header.Metadata.Name]
		default:
			for slices.Contains(v.documents, name) { // a duplicate must not hide the first
				name += "+"
			}
			v.documents = append(v.documents, name)
			v.values[field{document: name}] = text
			continue
		}

		v.documents = append(v.documents, name)
		v.values.add(field{document: name}, json.RawMessage(text))
		delete(v.values, field{document: name, path: "metadata" + separator + "annotations"}) // null, in place of none
		for key, value := range own {
			encoded, _ := json.Marshal(value) // a string always encodes
			v.values[annotationField(name, key)] = string(encoded)
		}
	}

	for _, at := range steering {
		if value, isSet := v.values[at]; isSet {
			v.steered[at] = value
			delete(v.values, at)
		}
	}
	return v
}

// add records the fields at and below a place.
func (v values) add(at field, value json.RawMessage) {
	var children map[string]json.RawMessage
	if json.Unmarshal(value, &children) != nil || len(children) == 0 {
		v[at] = string(value)
		return
	}

	for key, child := range children {
		v.add(field{document: at.document, path: strings.TrimPrefix(at.path+separator+key, separator)}, child)
	}
}

// differ returns the fields that two versions do not share, sorted.
func differ(a, b values) (fields []field) {
	for at, value := range a {
		if b[at] != value {
			fields = append(fields, at)
		}
	}
	for at := range b {
		if a[at] == "" {
			fields = append(fields, at)
		}
	}
	slices.SortFunc(fields, compareFields)
	return fields
}

func compareFields(a, b field) int {
	return cmp.Or(strings.Compare(a.document, b.document), strings.Compare(a.path, b.path))
}

// with returns a copy in which some fields are as in another version.
func (v values) with(other values, fields []field) values {
	edited := maps.Clone(v)
	for _, at := range fields {
		if edited[at] = other[at]; other[at] == "" {
			delete(edited, at)
		}
	}
	return edited
}

// build puts manifests together again, and validates them as far as that needs no kops.
func (v version) build() (desired.Cluster, error) {
	all := maps.Clone(v.values)
	maps.Copy(all, v.steered)

	// A parent sorts before its children, so these replace an empty map that stands in their place.
	documents := map[string]any{}
	for _, at := range slices.SortedFunc(maps.Keys(all), compareFields) {
		parent, key := documents, at.document
		for next := range strings.FieldsFuncSeq(at.path, func(r rune) bool { return string(r) == separator }) {
			child, isMap := parent[key].(map[string]any)
			if !isMap {
				child = map[string]any{}
				parent[key] = child
			}
			parent, key = child, next
		}
		parent[key] = json.RawMessage(all[at])
	}

	var texts [][]byte
	for _, name := range slices.Concat(v.documents, lists.Subtract(slices.Sorted(maps.Keys(documents)), v.documents)) {
		document, exists := documents[name]
		if !exists {
			continue
		}
		if all[field{document: name}] == "" && all[field{document: name, path: "kind"}] == "" {
			return desired.Cluster{}, errors.New("another commit adds or removes " + name)
		}

		text, err := json.Marshal(document)
		if err != nil {
			return desired.Cluster{}, err
		}
		texts = append(texts, text)
	}

	clusters, problems := desired.Build([]desired.File{{Name: "manifests", Data: bytes.Join(texts, []byte("\n---\n"))}})
	for _, problem := range problems {
		if problem.Severity == desired.Error {
			return desired.Cluster{}, errors.New(problem.Message) // its position is in no file
		}
	}
	if len(clusters) != 1 {
		return desired.Cluster{}, errors.New("the manifests do not describe one cluster")
	}
	return clusters[0], nil
}
