//go:build integration

package security

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/kopsfields"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/yamldoc"
	"github.com/quorate/quorate/test/framework/difftest"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// This file has the fields and the manifests for the tests in kops_test.go.

// A kopsField is a place for one scalar in a manifest.
type kopsField struct {
	kind string
	path []string
}

// The steps of a path into a list, and into a map with free keys.
const (
	eachItem  = "ITEM"
	eachKey   = "KEY"
	eachValue = "VALUE"
)

func (f kopsField) String() string { return f.kind + "." + joinPath(f.path) }

// listKopsFields returns all fields of a Cluster and an InstanceGroup, from the CRDs in the source of the default kops.
func listKopsFields(t *testing.T) (fields []kopsField) {
	t.Helper()
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", "k8s.io/kops")
	download.Dir = filepath.Join(testprocess.Root(), "hack/tools/kops")
	module, err := download.Output()
	if err != nil {
		t.Fatalf("find the source of kops: %v\n%s", err, module)
	}
	source := yamldoc.String(manifest.Decode(string(module))[0], "Dir")

	for _, kind := range kopsKinds {
		crd := readYAMLFile(t, filepath.Join(source, "k8s/crds", "kops.k8s.io_"+strings.ToLower(kind)+"s.yaml"))[0]
		version := yamldoc.AsList(yamldoc.Value(crd, "spec", "versions"))[0]
		paths := listSchemaPaths("spec", yamldoc.Value(version, "schema", "openAPIV3Schema", "properties", "spec"))

		// A CRD does not describe the metadata.
		paths = append(paths, "apiVersion", "kind", "metadata.{name,generation,creationTimestamp}", "metadata.{labels,annotations}.{KEY,VALUE}")
		for _, entry := range rulePathsByKind()[kind] {
			if path := joinPath(entry.keys); strings.HasPrefix(path, "metadata.annotations[") {
				paths = append(paths, path)
			}
		}

		for _, path := range expandAlternatives(paths) {
			fields = append(fields, kopsField{kind: kind, path: splitRulePath(path)})
		}
	}
	return fields
}

// listSchemaPaths returns the paths of the scalars in an OpenAPI schema.
func listSchemaPaths(path string, schema any) (paths []string) {
	if items := yamldoc.Value(schema, "items"); items != nil {
		return listSchemaPaths(path+"."+eachItem, items)
	}
	if values := yamldoc.Value(schema, "additionalProperties"); values != nil {
		return append(listSchemaPaths(path+"."+eachValue, values), path+"."+eachKey)
	}

	properties, isObject := yamldoc.Value(schema, "properties").(map[string]any)
	if !isObject {
		return []string{path}
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		paths = append(paths, listSchemaPaths(path+"."+name, properties[name])...)
	}
	return paths
}

// keepTextFields leaves out the fields of a spec that the kops binary decodes as a number, boolean, duration or quantity.
func keepTextFields(t *testing.T, manifests kopsFixture, fields []kopsField) []kopsField {
	t.Helper()
	textOf := func(f kopsField) string { return "<" + f.String() + ">" }
	for _, f := range fields {
		if f.path[0] == "spec" {
			manifests = manifests.with(f, textOf(f))
		}
	}

	text := encodeJSON(t, manifests.edited[manifest.KindCluster]) + "\n---\n" + encodeJSON(t, manifests.edited[manifest.KindGroup])
	documents, _ := kopsspec.Decode("cluster.yaml", []byte(text))
	sources := []kopsspec.Source{documents.Clusters[0].Source, documents.InstanceGroups[0].Source}
	prober := kopsfields.Prober{Find: rendertest.Config().Kops.Find, Cache: &durable.Cache{}}
	schema, err := prober.Schema(t.Context(), "", sources)
	if err != nil {
		t.Fatal(err)
	}

	wellTyped := ""
	for _, source := range sources {
		spec, _ := schema.Check(source)
		wellTyped += fmt.Sprint(spec)
	}
	return slices.DeleteFunc(slices.Clone(fields), func(f kopsField) bool {
		return f.path[0] == "spec" && !strings.Contains(wellTyped, textOf(f))
	})
}

// A kopsFixture has the manifests of a cluster.
type kopsFixture struct {
	// edited has the Cluster and the InstanceGroup that get the probes, by kind.
	edited map[string]map[string]any
	others []any
}

// A variant replaces fields in the specs of the edited documents.
type variant struct {
	name, cluster, group string
	// excludes names a field that kops does not allow in this variant.
	excludes string
}

func loadFixture(t *testing.T, v variant) kopsFixture {
	t.Helper()
	documents := readYAMLFile(t, "testdata/harmless.yaml")
	manifests := kopsFixture{
		edited: map[string]map[string]any{manifest.KindCluster: documents[0], manifest.KindGroup: documents[3]},
		others: []any{documents[1], documents[2]},
	}

	for kind, fields := range map[string]string{manifest.KindCluster: v.cluster, manifest.KindGroup: v.group} {
		if fields != "" {
			document := difftest.WithSpec(t, encodeJSON(t, manifests.edited[kind]), fields)
			manifests.edited[kind] = manifest.Decode(document)[0]
		}
	}
	return manifests
}

// with returns a copy of the manifests that has the text in the field.
func (m kopsFixture) with(f kopsField, text string) kopsFixture {
	m.edited = maps.Clone(m.edited)
	m.edited[f.kind] = withText(m.edited[f.kind], f.path, text).(map[string]any)
	return m
}

// withText returns a copy of the value that has the text at the path. In a list, it edits the last item.
func withText(value any, path []string, text string) any {
	if len(path) == 0 {
		return text
	}
	if path[0] == eachItem {
		items := slices.Clone(yamldoc.AsList(value))
		last := len(items) - 1
		items[last] = withText(items[last], path[1:], text)
		return items
	}

	original, _ := value.(map[string]any)
	fields := map[string]any{}
	maps.Copy(fields, original)
	if path[0] == eachKey {
		fields[text] = "x"
	} else {
		fields[path[0]] = withText(fields[path[0]], path[1:], text)
	}
	return fields
}

// accepts reports whether the field can be set to the text without a finding.
func (m kopsFixture) accepts(f kopsField, text string) bool {
	findings := classifier{kind: f.kind}.classifyDocument(m.edited[f.kind], m.with(f, text).edited[f.kind])
	return len(findings) == 0
}

// hasBlockOf reports whether the manifests have the map in which the field is set.
func (m kopsFixture) hasBlockOf(f kopsField) bool {
	var block any
	var value any = m.edited[f.kind]
	for _, key := range f.path {
		if key == eachItem {
			items := yamldoc.AsList(value)
			value = items[len(items)-1]
			continue
		}
		block = value
		value = yamldoc.Value(block, key)
	}
	return block != nil
}

var errRejected = errors.New("kops rejects the manifests")

// render runs kops. The error wraps errRejected if kops has found problems.
func (m kopsFixture) render(t *testing.T, renderer *rendering.Renderer) (rendering.Result, error) {
	t.Helper()
	request := rendering.Request{
		StateStore: "s3://state",
		Account:    rendering.Account{ID: "123456789012", Partition: "aws", Region: "us-east-1", Zones: []string{"us-east-1a", "us-east-1b"}},
		HostedZone: rendering.HostedZone{ID: "Z1", Name: "example.com"},
		Images:     map[string]rendering.Image{"ami-1": {ID: "ami-1", Architecture: "x86_64", RootDevice: "/dev/sda1"}},
	}
	for _, document := range append([]any{m.edited[manifest.KindCluster], m.edited[manifest.KindGroup]}, m.others...) {
		request.Manifests = append(request.Manifests, encodeJSON(t, document))
	}

	result, err := renderer.Render(t.Context(), "", request)
	if err != nil {
		return rendering.Result{}, err
	}
	if len(result.Problems) > 0 {
		return result, fmt.Errorf("%w: %v", errRejected, result.Problems)
	}
	return result, nil
}

func readYAMLFile(t *testing.T, path string) []map[string]any {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return manifest.Decode(string(content))
}

func encodeJSON(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
