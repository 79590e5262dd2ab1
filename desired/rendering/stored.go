package rendering

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// manifestFiles returns the manifests to write to the state store, by path. A manifest keeps the metadata of its stored version,
// and an unchanged one keeps its exact stored text.
func (j *job) manifestFiles(ctx context.Context, created createOutput) (map[string]string, error) {
	files := maps.Clone(created.Files)
	for path, text := range created.Files {
		stored, exists := j.request.Store[path]
		if !exists {
			continue
		}

		switch {
		case strings.HasPrefix(path, sshFolder) && strings.TrimSpace(stored) == strings.TrimSpace(text):
			files[path] = stored
		case path == clusterFile || strings.HasPrefix(path, groupsFolder):
			wanted := parseObject(text)
			old := parseObject(stored)
			unchanged, err := j.isSameSpec(ctx, wanted, old)
			if err != nil {
				return nil, err
			}

			files[path] = mergeStoredMetadata(wanted, old, unchanged).String()
			if files[path] == old.String() {
				files[path] = stored
			}
		}
	}
	return files, nil
}

// isSameSpec reports whether two manifests have the same spec, ignoring the values that kops assigns to a Cluster. After a `kops
// replace` the stored Cluster lacks those values, and Quorate does not add them.
func (j *job) isSameSpec(ctx context.Context, wanted, stored object) (bool, error) {
	if reflect.DeepEqual(wanted["spec"], stored["spec"]) {
		return true, nil
	}
	if wanted["kind"] != "Cluster" || !isSubset(stored["spec"], wanted["spec"]) {
		return false, nil
	}

	// Let kops assign its values to the stored spec, and compare again.
	docs := j.documents
	docs.cluster = maps.Clone(wanted)
	docs.cluster["spec"] = stored["spec"]
	docs.groups = nil
	docs.others = nil

	created, err := j.createManifests(ctx, docs)
	if err != nil {
		return false, err
	}
	assigned := parseObject(created.Files[clusterFile])
	return reflect.DeepEqual(assigned["spec"], wanted["spec"]), nil
}

// isSubset reports whether whole can be derived from part by adding fields and extending strings. kops's assignments do nothing
// else, so this check saves a run of kops for most changes.
func isSubset(part, whole any) bool {
	switch part := part.(type) {
	case map[string]any:
		fields, _ := whole.(map[string]any)
		for name, value := range part {
			if !isSubset(value, fields[name]) {
				return false
			}
		}
		return true
	case []any:
		items, _ := whole.([]any)
		return slices.EqualFunc(part, items, isSubset)
	case string:
		text, _ := whole.(string)
		return strings.HasPrefix(text, part)
	}
	return part == whole
}

// annotationPrefix is the prefix of Quorate's annotations. The state store has them if a user gave the whole manifest to kops.
// They do not count as a difference.
const annotationPrefix = "quorate.dev/"

// mergeStoredMetadata updates wanted with what only the stored version knows, and returns it: the creation time, the generation,
// and whether it has the cluster label, which depends on the kops command that created it. The generation is incremented unless
// sameSpec is set.
func mergeStoredMetadata(wanted, stored object, sameSpec bool) object {
	metadata := wanted.mapField("metadata")
	old := stored.mapField("metadata")
	copyStoreMetadata(metadata, old)
	if created, has := old["creationTimestamp"]; has { // it may be null
		metadata["creationTimestamp"] = created
	}

	if sameSpec {
		wanted["spec"] = stored["spec"]
	} else {
		number, _ := old["generation"].(json.Number)
		generation, _ := number.Int64()
		metadata["generation"] = generation + 1
	}

	oldLabels, _ := old["labels"].(map[string]any)
	storedWithoutLabel := oldLabels[kopsspec.ClusterLabel] == nil && wanted["kind"] != "Cluster"
	if labels, has := metadata["labels"].(map[string]any); has && storedWithoutLabel {
		delete(labels, kopsspec.ClusterLabel)
		if len(labels) == 0 {
			delete(metadata, "labels")
		}
	}
	return wanted
}

// copyStoreMetadata copies the creation time, the generation and Quorate's annotations. They are hidden from kops, so that its
// output does not depend on them.
func copyStoreMetadata(to, from object) {
	for _, name := range []string{"creationTimestamp", "generation"} {
		if from[name] != nil {
			to[name] = from[name]
		}
	}

	annotations, _ := from["annotations"].(map[string]any)
	for name, value := range annotations {
		if strings.HasPrefix(name, annotationPrefix) {
			to.mapField("annotations")[name] = value
		}
	}
}
