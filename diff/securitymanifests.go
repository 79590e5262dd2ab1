package diff

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Manifests are one version of a cluster's manifests.
type Manifests struct {
	// Documents are YAML texts as a kops state store has them: the Cluster, the InstanceGroups, and the addon objects.
	Documents []string
	// Annotations holds the quorate.dev annotations, which the state store does not keep, by instance group name. The Cluster's
	// annotations are under "".
	Annotations map[string]map[string]string
}

// parsedManifests are the decoded documents of [Manifests].
type parsedManifests struct {
	cluster map[string]any
	groups  map[string]map[string]any // by name
	objects map[string]map[string]any // by "APIVERSION KIND NAMESPACE/NAME", with a "+" for each earlier duplicate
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

// asMap returns all documents under keys that do not collide.
func (m parsedManifests) asMap() map[string]any {
	all := map[string]any{kindCluster: m.cluster}
	for name, group := range m.groups {
		all[kindGroup+" "+name] = group
	}
	for key, object := range m.objects {
		all["object "+key] = object
	}
	return all
}
