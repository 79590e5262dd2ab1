//go:build integration

package kopstest_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"go.yaml.in/yaml/v4"
)

// edit is YAML that is laid over documents of a manifest: over the Cluster, over its subnets of a type, or over the
// groups of a role.
type edit struct{ of, text string }

// with lays edits over a manifest. Maps are merged; everything else is replaced.
func with(t *testing.T, manifest string, edits []edit) string {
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
			var over map[string]any
			if err := yaml.Unmarshal([]byte(e.text), &over); err != nil {
				t.Fatalf("%s: %v", e.text, err)
			}
			if e.of == document["kind"] || e.of == spec["role"] {
				lay(spec, over)
			}
			subnets, _ := spec["subnets"].([]any)
			for _, s := range subnets {
				if s, is := s.(map[string]any); is && s["type"] == e.of {
					lay(s, over)
				}
			}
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

// lay merges maps; what is laid over a list of maps is laid over each.
func lay(under, over map[string]any) {
	for key, value := range over {
		above, isMap := value.(map[string]any)
		below, isList := under[key].([]any)
		if isList && isMap {
			for _, item := range below {
				if item, is := item.(map[string]any); is {
					lay(item, above)
				}
			}
			continue
		}
		if below, is := under[key].(map[string]any); is && isMap {
			lay(below, above)
			continue
		}
		under[key] = value
	}
}
