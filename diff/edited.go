package diff

import "github.com/quorate/quorate/topology"

// EditedManifests returns the paths in the state store ("config", "instancegroup/NAME") of the documents whose spec is not the
// stored one. A plan's own changes of these files cannot tell that: kops adds defaults when it writes them.
func EditedManifests(documents []string, have topology.Topology) map[string]bool {
	edited := map[string]bool{}
	for _, text := range documents {
		document := readFields(text)
		metadata, _ := document["metadata"].(map[string]any)
		name, _ := metadata["name"].(string)
		kind, _ := document["kind"].(string)
		path := map[string]string{"Cluster": "config", "InstanceGroup": "instancegroup/" + name}[kind]
		stored, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: path}.Ref())
		if path != "" && !same(document["spec"], readFields(stored.Content)["spec"]) {
			edited[path] = true
		}
	}
	return edited
}

func readFields(text string) map[string]any {
	document, _ := readDocument(text)
	fields, _ := document.(map[string]any)
	return fields
}
