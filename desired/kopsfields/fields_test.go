//go:build integration

package kopsfields

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var otherKops = flag.String("kops", "", "the kops binary to ask instead of the default one")

func findBinary(t *testing.T) *kopsbin.Binary {
	t.Helper()
	if *otherKops != "" {
		return &kopsbin.Binary{Path: *otherKops, Digest: "one"}
	}
	return &kopsbin.Binary{Path: testprocess.Kops(t), Digest: "one"}
}

// newSchemaFunc returns the SchemaFunc of a new Prober, as after a restart. dir is the cache directory.
func newSchemaFunc(t *testing.T, binary *kopsbin.Binary, dir string) desired.SchemaFunc {
	p := &Prober{Cache: &durable.Cache{Dir: dir}, Find: func(context.Context, string) (kopsbin.Binary, error) { return *binary, nil }}
	return func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		return p.Schema(t.Context(), version, documents)
	}
}

// schemaProblems checks a manifest against the schema only, and returns the problems, one per line.
func schemaProblems(schemaOf desired.SchemaFunc, manifest string) (string, error) {
	docs, _ := kopsspec.Decode("cluster.yaml", []byte(manifest))
	var sources []kopsspec.Source
	for _, c := range docs.Clusters {
		sources = append(sources, c.Source)
	}
	for _, g := range docs.InstanceGroups {
		sources = append(sources, g.Source)
	}
	for _, k := range docs.SSHCredentials {
		sources = append(sources, k.Source)
	}
	schema, err := schemaOf("", sources)
	if err != nil {
		return "", err
	}
	var problems []kopsspec.Problem
	for _, s := range sources {
		_, found := schema.Check(s)
		problems = append(problems, found...)
	}
	kopsspec.SortProblems(problems)
	var report strings.Builder
	for _, p := range problems {
		fmt.Fprintln(&report, p)
	}
	return report.String(), nil
}

func TestProblemsMatchGoldenFiles(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		got, err := schemaProblems(newSchemaFunc(t, findBinary(t), ""), string(archive.Files[0].Data))
		if diff := cmp.Diff(string(archive.Files[1].Data), got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", file, err, diff)
		}
	}
}

func TestCachedFieldsDoNotRunKopsAfterARestart(t *testing.T) {
	binary, dir := findBinary(t), t.TempDir()
	manifest := strings.Replace(string(examples.HA), "maxSize:", "maxSiez:", 1)
	want, err := schemaProblems(newSchemaFunc(t, binary, dir), manifest)
	if err != nil || strings.Count(want, "\n") != 1 {
		t.Fatalf("got %q, %v; want one problem", want, err)
	}
	binary.Path = filepath.Join(os.DevNull, "kops")
	if got, err := schemaProblems(newSchemaFunc(t, binary, dir), strings.ReplaceAll(manifest, "us-east-1", "eu-west-1")); got != want {
		t.Errorf("same fields: got %q, %v; want the cached result", got, err)
	}
	binary.Digest = "two"
	if got, err := schemaProblems(newSchemaFunc(t, binary, dir), manifest); err == nil {
		t.Errorf("different kops: got %q, want a cache miss and an error from the missing kops", got)
	}
}

const clusterHeader = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.example.com}\nspec:\n"

func TestHostileKeysHaveBoundedCost(t *testing.T) {
	dir := t.TempDir()
	schemaOf := newSchemaFunc(t, findBinary(t), dir)
	keys := func(indent, format string) string {
		var b strings.Builder
		for i := range 20_000 {
			fmt.Fprintf(&b, indent+format+": x\n", i)
		}
		return b.String()
	}
	// Keys with a dot are not sent to kops, which keeps this test fast.
	if _, err := schemaProblems(schemaOf, clusterHeader+keys("  ", "field.%d")); !errors.Is(err, kopsspec.ErrTooManyFields) {
		t.Errorf("many unknown fields: got %v, want ErrTooManyFields", err)
	}
	if files, _ := os.ReadDir(dir); len(files) > 1 {
		t.Errorf("cache files = %v, want at most one", files)
	}
	if got, err := schemaProblems(schemaOf, clusterHeader+"  cloudLabels:\n"+keys("    ", "label%d")); got != "" || err != nil {
		t.Errorf("many keys of a map: got %.200q, %v; want no problems", got, err)
	}
	got, err := schemaProblems(schemaOf, clusterHeader+"  "+strings.Repeat("k", 1000)+": 1\n  '\"}, x': 1\n  '[]': 1\n  kubelet maxPods: 1\n  kubelet: {maxPods: 1}\n")
	if strings.Count(got, "has no field") != 4 || strings.Count(got, "\n") != 4 || len(got) > 1000 {
		t.Errorf("unusual keys: got %q, %v; want 4 short problems about unknown fields", got, err)
	}
}

func TestTooManyFieldsAreRefusedWithoutRunningKops(t *testing.T) {
	binary, dir := findBinary(t), t.TempDir()
	schemaOf := newSchemaFunc(t, binary, dir)
	if _, err := schemaProblems(schemaOf, clusterHeader+"  networkID: vpc-1\n"); err != nil {
		t.Fatal(err)
	}

	manifest := clusterHeader
	for i := range maxRuns*maxFieldsPerRun + 1 {
		manifest += fmt.Sprintf("  field%d: x\n", i)
	}
	binary.Path = filepath.Join(os.DevNull, "kops")
	if _, err := schemaProblems(schemaOf, manifest); !errors.Is(err, kopsspec.ErrTooManyFields) {
		t.Errorf("got %v, want ErrTooManyFields", err)
	}
}

func TestABuildReportsEachMistakeOnceAndTheMisspelledFieldFirst(t *testing.T) {
	files := []desired.File{{Name: "cluster.yaml", Data: []byte(clusterHeader + "  subnest: []\n  networkCIDR: 5\n")}}
	_, problems := desired.BuildChecked("", files, newSchemaFunc(t, findBinary(t), ""), nil)
	if got := desired.SummarizeProblems(problems).Whole; !strings.Contains(got, `did you mean "subnets"`) || strings.Count(fmt.Sprint(problems), "expected a string") != 1 {
		t.Errorf("summary = %q, want the misspelled field, and the type error once among the problems: %v", got, problems)
	}
}

// A pull request that is not checked with kops must have the same digest as its merged commit. Also, a newer kops may know the
// field.
func TestAnUnknownFieldStaysInTheManifests(t *testing.T) {
	files := []desired.File{{Name: "cluster.yaml", Data: []byte(strings.Replace(string(examples.HA), "\nspec:\n", "\nspec:\n  somethingNew: {size: 3}\n", 1))}}
	checked, problems := desired.BuildChecked("", files, newSchemaFunc(t, findBinary(t), ""), nil)
	unchecked, _ := desired.Build(files)
	if len(checked) != 1 || len(problems) != 1 {
		t.Fatalf("got %d clusters and problems %v, want one of each", len(checked), problems)
	}
	if checked[0].Digest != unchecked[0].Digest || !strings.Contains(checked[0].Documents()[0], `"somethingNew":{"size":3}`) {
		t.Errorf("digests = %s and %s, want them equal and the unknown field kept in %s", checked[0].Digest, unchecked[0].Digest, checked[0].Documents()[0])
	}
}

func TestMisspelledFieldsGetSuggestions(t *testing.T) {
	fields := map[string]string{
		"volumeSize": "rootVolumeSize", "volumeType": "rootVolumeType", "volumeIops": "rootVolumeIops", "volumeEncryption": "rootVolumeEncryption",
		"volume": "volumes", "maxsize": "maxSize",
	}
	manifest := strings.Replace(clusterHeader, "Cluster", "InstanceGroup", 1)
	for written := range fields {
		manifest += "  " + written + ": 1\n"
	}
	got, err := schemaProblems(newSchemaFunc(t, findBinary(t), ""), manifest)
	for written, meant := range fields {
		if !strings.Contains(got, fmt.Sprintf("%q here; did you mean %q?", written, meant)) {
			t.Errorf("%s: want %s, got %v:\n%s", written, meant, err, got)
		}
	}
}
