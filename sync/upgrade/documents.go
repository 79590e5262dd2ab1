package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// bareMarker matches the line at which kops splits a file. The line break before it belongs to no document.
var bareMarker = regexp.MustCompile(`\A---\r?\n`)

// splitDocuments yields the bytes of each YAML document of a file, with the marker that begins it.
func splitDocuments(text []byte) iter.Seq[span] {
	return func(yield func(span) bool) {
		start := 0
		for _, marker := range append(documentStart.FindAllIndex(text, -1), []int{len(text)}) {
			if !yield(span{start, marker[0]}) {
				return
			}
			start = marker[0]
		}
	}
}

// A document is one manifest.
type document struct {
	fields map[string]any
	// path is that of its file, and at its place there.
	path string
	at   span
}

// readDocuments returns the documents of files, in their order.
func readDocuments(files ...templates.File) (documents []document, _ error) {
	for _, file := range files {
		for at := range splitDocuments(file.Data) {
			if bareMarker.Match(file.Data[at.end:]) {
				at.end = at.start + len(trimLineBreak(file.Data[at.start:at.end]))
			}

			fields, err := parseAsKops(file.Data[at.start:at.end])
			if err != nil { // the parser's message may quote a secret
				return nil, fmt.Errorf("%s:%d: kops cannot read this document", file.Path, 1+bytes.Count(file.Data[:at.start], []byte("\n")))
			}
			if len(fields) > 0 {
				documents = append(documents, document{fields: fields, path: file.Path, at: at})
			}
		}
	}
	return documents, nil
}

// kindObject is the kind of every document that is not kops's, which kops installs in the cluster.
const kindObject = "object"

func (d document) kind() string {
	if !strings.HasPrefix(yamldoc.String(d.fields, "apiVersion"), "kops") {
		return kindObject
	}
	return yamldoc.String(d.fields, "kind")
}

func (d document) name() string { return yamldoc.String(d.fields, "metadata", "name") }

// sshKey returns the public key of an SSHCredential, without its type and its comment.
func (d document) sshKey() string {
	words := strings.Fields(yamldoc.String(d.fields, "spec", "publicKey"))
	if len(words) < 2 {
		return ""
	}
	return words[1]
}

// title tells the document from the others of its cluster. The state store does not keep the name of an SSH key.
func (d document) title() string {
	const shownKeyLength = 16

	switch d.kind() {
	case kopsspec.KindCluster:
		return kopsspec.KindCluster
	case kopsspec.KindSSHCredential:
		key := d.sshKey()
		return kopsspec.KindSSHCredential + " …" + key[max(0, len(key)-shownKeyLength):]
	case kindObject:
		if group, _, _ := strings.Cut(manifest.GroupKind(d.fields), "/"); group != "" {
			return manifest.Title(d.fields) + " (" + group + ")"
		}
	}
	return manifest.Title(d.fields)
}

// Paths in a cluster's folder of the state store.
const (
	groupFolder = "instancegroup/"
	objectsFile = "clusteraddons/default"
)

// storePath returns the file in which a state store keeps the document. For an SSH key it is the folder.
func (d document) storePath() string {
	switch d.kind() {
	case kopsspec.KindCluster:
		return topology.ClusterManifest
	case kopsspec.KindInstanceGroup:
		return groupFolder + d.name()
	case kopsspec.KindSSHCredential:
		return topology.SSHKeyFolder
	}
	return objectsFile
}

// selectCluster returns the documents of one cluster among those of a unit.
func selectCluster(all []document, name string) []document {
	isCluster := func(d document) bool { return d.kind() == kopsspec.KindCluster }
	return slices.DeleteFunc(slices.Clone(all), func(d document) bool {
		switch d.kind() {
		case kopsspec.KindCluster:
			return d.name() != name
		case kindObject:
			return slices.ContainsFunc(all, func(other document) bool { return isCluster(other) && other.path == d.path && other.name() != name })
		}
		label := yamldoc.String(d.fields, "metadata", "labels", kopsspec.ClusterLabel)
		return label != name && label != ""
	})
}

// indexByTitle fails if it is unknown which of two documents counts.
func indexByTitle(documents []document) (map[string]document, error) {
	index := map[string]document{}
	for _, d := range documents {
		if other, isTaken := index[d.title()]; isTaken {
			return nil, errors.New(d.title() + " is in " + other.path + " and in " + d.path + "; keep one of them")
		}
		index[d.title()] = d
	}
	return index, nil
}

// isOwnMetadata reports whether a label or an annotation is one in which only Git counts.
func isOwnMetadata(key string) bool {
	return key == kopsspec.ClusterLabel || strings.HasPrefix(key, "quorate.dev/")
}

var metadataSections = []string{"labels", "annotations"}

// editable returns the fields that can be edited with kops, or nil for the zero document.
func (d document) editable() any {
	switch {
	case d.fields == nil:
		return nil
	case d.kind() == kindObject:
		return d.fields
	case d.kind() == kopsspec.KindSSHCredential:
		return map[string]any{} // another key is another document
	}

	metadata := map[string]any{}
	for _, section := range metadataSections {
		entries := cloneFields(yamldoc.Value(d.fields, "metadata", section))
		maps.DeleteFunc(entries, func(key string, _ any) bool { return isOwnMetadata(key) })
		metadata[section] = entries
	}
	return map[string]any{"metadata": metadata, "spec": d.fields["spec"]}
}

// withEditable returns the document's fields with other [document.editable] ones.
func (d document) withEditable(editable map[string]any) map[string]any {
	if d.kind() == kindObject {
		return editable
	}

	metadata := cloneFields(d.fields["metadata"])
	for _, section := range metadataSections {
		old := cloneFields(metadata[section])
		entries := cloneFields(yamldoc.Value(editable, "metadata", section))
		for key, value := range old {
			if isOwnMetadata(key) {
				entries[key] = value
			}
		}

		if len(entries) > 0 {
			metadata[section] = entries
		} else if len(old) > 0 {
			delete(metadata, section)
		}
	}

	fields := maps.Clone(d.fields)
	fields["metadata"] = metadata
	if spec := editable["spec"]; spec != nil {
		fields["spec"] = spec
	}
	return fields
}

// cloneFields returns a copy of a mapping, and an empty one for any other value.
func cloneFields(value any) map[string]any {
	fields, _ := value.(map[string]any)
	clone := map[string]any{}
	maps.Copy(clone, fields)
	return clone
}
