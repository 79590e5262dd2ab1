// Package manifest decodes the manifests of a cluster without a schema, to compare two versions of them. Start with [Parse] and [Edits].
package manifest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// The kinds of kops's manifests.
const (
	KindCluster = "Cluster"
	KindGroup   = "InstanceGroup"
)

// A Set is one version of a cluster's manifests.
type Set struct {
	// Documents are YAML texts as a kops state store has them: the Cluster, the InstanceGroups, and the addon objects.
	Documents []string
	// Annotations holds the quorate.dev annotations, which the state store does not keep, by instance group name. The Cluster's
	// annotations are under "".
	Annotations map[string]map[string]string
	// Completed is the Cluster with the defaults that kops has filled in. It is empty if they are unknown.
	Completed string
}

// Parsed has the decoded documents of a [Set]. Cluster is nil if the set has none.
type Parsed struct {
	Cluster map[string]any
	Groups  map[string]map[string]any // by name
	Objects map[string]map[string]any // by "APIVERSION KIND NAMESPACE/NAME", with a "+" for each earlier duplicate
	// Completed is [Set.Completed], or nil. It is no manifest, so it has no edits.
	Completed map[string]any
}

// Parse decodes the documents of a set, and gives them its annotations.
func Parse(m Set) Parsed {
	parsed := Parsed{Groups: map[string]map[string]any{}, Objects: map[string]map[string]any{}}
	for _, file := range m.Documents {
		for _, doc := range Decode(file) {
			isKops := strings.HasPrefix(yamldoc.String(doc, "apiVersion"), "kops")
			name := yamldoc.String(doc, "metadata", "name")
			switch {
			case isKops && doc["kind"] == KindCluster:
				parsed.Cluster = withAnnotations(doc, m.Annotations[""])
			case isKops && doc["kind"] == KindGroup:
				parsed.Groups[name] = withAnnotations(doc, m.Annotations[name])
			default:
				key := yamldoc.String(doc, "apiVersion") + " " + Title(doc)
				for parsed.Objects[key] != nil { // a duplicate name must not hide the first object
					key += "+"
				}
				parsed.Objects[key] = doc
			}
		}
	}

	if docs := Decode(m.Completed); len(docs) == 1 && docs[0]["kind"] == KindCluster {
		parsed.Completed = docs[0]
	}
	return parsed
}

// CompletedIn returns [Set.Completed] from the state store files among the resources.
func CompletedIn(resources topology.Topology) string {
	file, _ := topology.Find[topology.StoreFile](resources, topology.StoreFile{Path: topology.CompletedSpec}.Ref())
	return file.Content
}

// Decode parses the YAML documents in a file. At a parse error it stops and adds a placeholder object of an unknown
// kind with the file's hash, so that any change to an invalid file is reported as sensitive.
func Decode(file string) []map[string]any {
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
	stored, _ := yamldoc.Value(doc, "metadata", "annotations").(map[string]any)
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

// GroupKind returns the API group and kind of an object, such as "apps/Deployment", or "/Pod" for the core group.
func GroupKind(object map[string]any) string {
	group, _, named := strings.Cut(yamldoc.String(object, "apiVersion"), "/")
	if !named {
		group = ""
	}
	return group + "/" + yamldoc.String(object, "kind")
}

// Title returns "KIND NAMESPACE/NAME", or "KIND NAME" for an object without a namespace.
func Title(object map[string]any) string {
	name := strings.TrimPrefix(yamldoc.String(object, "metadata", "namespace")+"/"+yamldoc.String(object, "metadata", "name"), "/")
	return strings.TrimSpace(yamldoc.String(object, "kind") + " " + name)
}

// FindEdited returns the state store paths ("config", "instancegroup/NAME") of the manifests whose spec differs from the
// stored one. Comparing the desired files with the stored ones would not show that, because kops adds defaults when it writes
// them.
func FindEdited(documents []string, have topology.Topology) map[string]bool {
	edited := map[string]bool{}
	for _, text := range documents {
		document := yamldoc.ParseMap(text)
		path := storePathOf(document)
		if path == "" {
			continue
		}

		stored, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: path}.Ref())
		if !yamldoc.EqualAsText(document["spec"], yamldoc.ParseMap(stored.Content)["spec"]) {
			edited[path] = true
		}
	}
	return edited
}

// storePathOf returns where the state store keeps a Cluster or an InstanceGroup, or "" for a document of any other kind.
func storePathOf(document map[string]any) string {
	switch yamldoc.String(document, "kind") {
	case KindCluster:
		return "config"
	case KindGroup:
		return "instancegroup/" + yamldoc.String(document, "metadata", "name")
	}
	return ""
}
