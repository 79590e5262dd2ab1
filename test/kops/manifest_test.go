//go:build integration

package kops

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"go.yaml.in/yaml/v4"
)

// edit is a YAML patch for a manifest. Its target is "Cluster", a subnet type, or the role of instance groups.
type edit struct{ target, text string }

// removeBastions deletes the documents of the bastion groups.
var removeBastions = edit{"Bastion", "role: null"}

// applyEdits applies edits to a manifest. Maps are merged; everything else is replaced.
func applyEdits(t *testing.T, manifest string, edits []edit) string {
	t.Helper()
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for decoder := yaml.NewDecoder(bytes.NewReader([]byte(manifest))); ; {
		var document map[string]any
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		spec, _ := document["spec"].(map[string]any)
		for _, e := range edits {
			e.apply(t, document["kind"], spec)
		}
		if document["kind"] == "InstanceGroup" && spec["role"] == nil {
			continue
		}
		if err := encoder.Encode(document); err != nil {
			t.Fatal(err)
		}
	}
	if err := encoder.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func (e edit) apply(t *testing.T, kind any, spec map[string]any) {
	var patch map[string]any
	if err := yaml.Unmarshal([]byte(e.text), &patch); err != nil {
		t.Fatalf("%s: %v", e.text, err)
	}
	if e.target == kind || e.target == spec["role"] {
		mergeMaps(spec, patch)
	}

	subnets, _ := spec["subnets"].([]any)
	for _, s := range subnets {
		if s, ok := s.(map[string]any); ok && s["type"] == e.target {
			mergeMaps(s, patch)
		}
	}
}

// mergeMaps merges patch into base. A map that is merged into a list of maps is merged into each item.
func mergeMaps(base, patch map[string]any) {
	for key, value := range patch {
		patchValue, isMap := value.(map[string]any)
		baseValue, isList := base[key].([]any)
		if isList && isMap {
			for _, item := range baseValue {
				if item, ok := item.(map[string]any); ok {
					mergeMaps(item, patchValue)
				}
			}
			continue
		}
		if baseValue, ok := base[key].(map[string]any); ok && isMap {
			mergeMaps(baseValue, patchValue)
			continue
		}
		base[key] = value
		if value == nil {
			delete(base, key)
		}
	}
}
