package diff

import "github.com/quorate/quorate/internal/topology"

// EditedManifests returns the state store paths ("config", "instancegroup/NAME") of the manifests whose spec differs from the
// stored one. Comparing the desired files with the stored ones would not show that, because kops adds defaults when it writes
// them.
func EditedManifests(documents []string, have topology.Topology) map[string]bool {
	edited := map[string]bool{}
	for _, text := range documents {
		document := readFields(text)
		path := storePathOf(document)
		if path == "" {
			continue
		}

		stored, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: path}.Ref())
		if !equalAsText(document["spec"], readFields(stored.Content)["spec"]) {
			edited[path] = true
		}
	}
	return edited
}

// storePathOf returns where the state store keeps a Cluster or an InstanceGroup, or "" for a document of any other kind.
func storePathOf(document map[string]any) string {
	switch stringAt(document, "kind") {
	case kindCluster:
		return "config"
	case kindGroup:
		return "instancegroup/" + stringAt(document, "metadata", "name")
	}
	return ""
}

// readFields returns the top-level fields of a single YAML document, or nil.
func readFields(text string) map[string]any {
	document, _ := readDocument(text)
	fields, _ := document.(map[string]any)
	return fields
}
