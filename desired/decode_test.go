package desired

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired/kopsspec"
)

// schemaOfManifest returns a stand-in for a kops that knows exactly the fields of a manifest, and has maps where kops has them.
func schemaOfManifest(t *testing.T, manifest string) SchemaFunc {
	t.Helper()
	docs, _ := kopsspec.Decode("k.yaml", []byte(manifest))
	sources := []kopsspec.Source{docs.Clusters[0].Source, docs.SSHCredentials[0].Source}
	for _, group := range docs.InstanceGroups {
		sources = append(sources, group.Source)
	}

	fields := kopsspec.Fields{}
	for field := range (kopsspec.Fields{}).Missing(sources) {
		fields[field.String()] = kopsspec.TypeAny

		parent := field[:len(field)-1]
		switch {
		case len(parent) == 1 || parent.Key() == "labels" || parent.Key() == "annotations":
		case field.Key() == kopsspec.EachItem:
			fields[parent.String()] = kopsspec.TypeList
		default:
			fields[parent.String()] = kopsspec.TypeObject
		}
	}
	return func(string, []kopsspec.Source) (kopsspec.Schema, error) { return fields.Schema(), nil }
}

// stoppedManifest returns a valid manifest that needs its annotation quorate.dev/allow-downtime.
func stoppedManifest(t *testing.T) string {
	t.Helper()
	return applyEdits(t, string(readFile(t, "testdata/clusters/private.yaml")), []edit{
		{"  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/allow-downtime: \"true\"}\n"},
		{"*minSize: 1\n  maxSize: 1\n", "minSize: 0\n  maxSize: 0\n"},
		{"minSize: 3", "minSize: 0"},
	})
}

func TestMisspelledKeyGivesOneError(t *testing.T) {
	good := stoppedManifest(t)
	schemaOf := schemaOfManifest(t, good)
	if _, problems := BuildChecked("", []File{{"k.yaml", []byte(good)}}, schemaOf, nil); len(problems) > 0 {
		t.Fatalf("the unedited manifest has problems:\n%s", listProblems(problems))
	}

	for _, c := range []struct{ meant, written string }{
		{"apiVersion", "apiversion"},
		{"kind", "knid"},
		{"metadata", "metadaat"},
		{"name", "naem"},
		{"labels", "labelz"},
		{"kops.k8s.io/cluster", "kops.k8s.io/clutser"},
		{"annotations", "annotationz"},
		{"quorate.dev/allow-downtime", "quorate.dev/alow-downtime"},
		{"quorate.dev/allow-downtime", "quorate.io/allow-downtime"},
		{"spec", "sepc"},
		{"cloudProvider", "cloudprovider"},
		{"configBase", "configbase"},
		{"etcdMembers", "members"},
		{"kubernetesVersion", "kubernetesVersoin"},
		{"subnets", "subnet"},
		{"zone", "zoen"},
		{"role", "roel"},
		{"image", "imgae"},
		{"machineType", "machinetype"},
		{"maxSize", "maxSiez"},
		{"publicKey", "publickey"},
	} {
		t.Run(c.written, func(t *testing.T) {
			before, after, _ := strings.Cut(good, c.meant+":")
			manifest := before + c.written + ":" + after
			clusters, problems := BuildChecked("", []File{{"k.yaml", []byte(manifest)}}, schemaOf, nil)

			if len(clusters) > 0 {
				t.Error("the cluster was built, want it refused")
			}
			if len(problems) != 1 {
				t.Fatalf("got %d problems, want 1:\n%s", len(problems), listProblems(problems))
			}
			want := kopsspec.Position{
				File:   "k.yaml",
				Line:   strings.Count(before, "\n") + 1,
				Column: len(before) - strings.LastIndex(before, "\n"),
			}
			if got := problems[0].Position(); got != want {
				t.Errorf("the problem is at %v, want %v", got, want)
			}
			if _, suggestion, _ := strings.Cut(problems[0].Message, "did you mean"); !strings.Contains(suggestion, c.meant) {
				t.Errorf("message = %q, want it to suggest %s", problems[0].Message, c.meant)
			}
		})
	}
}

func TestMisspelledKeysHideNoOtherProblem(t *testing.T) {
	good := stoppedManifest(t)
	manifest := applyEdits(t, good, []edit{
		{"allow-downtime", "alow-downtime"},
		{"cloudProvider: aws", "cloudProvider: gce"},
		{"kubernetesVersion: v1.34.2", "kubernetesVersoin: latest"},
		{"  networkCIDR:", "  networkCDIR: 5\n  networkCIDR:"},
		{"  subnets:\n", "  subnet:\n"},
		{"zone: eu-west-1b", "zoen: eu-west-1b"},
	})
	_, problems := BuildChecked("", []File{{"k.yaml", []byte(manifest)}}, schemaOfManifest(t, good), nil)

	var got []string
	for _, p := range problems {
		got = append(got, fmt.Sprint(p.Line, " ", p.Path))
	}
	want := []string{
		`5 metadata.annotations["quorate.dev/alow-downtime"]`,
		"36 spec.kubernetesVersoin",
		"37 spec.networkCDIR",
		"43 spec.subnet",
		"45 spec.subnets[1].zoen",
		"13 spec.cloudProvider",
		"36 spec.kubernetesVersion",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

func TestKopsValidatesWhatTheAuthorMeant(t *testing.T) {
	good := stoppedManifest(t)
	manifest := applyEdits(t, good, []edit{{"*machineType:", "machinetype:"}})

	var documents []string
	BuildChecked("", []File{{"k.yaml", []byte(manifest)}}, schemaOfManifest(t, good), func(c Cluster, hasErrors bool) (Cluster, []Problem) {
		if !hasErrors {
			t.Error("the validator was told that the cluster has no errors")
		}
		documents = c.Documents()
		return c, nil
	})

	meant, _ := Build([]File{{"k.yaml", []byte(good)}})
	if diff := cmp.Diff(meant[0].Documents(), documents); diff != "" {
		t.Errorf("documents for kops (-want +got):\n%s", diff)
	}
}

func TestMisspelledKeyInAnyFileRefusesTheCluster(t *testing.T) {
	good := stoppedManifest(t)
	documents := strings.SplitAfter(good, "\n---\n")
	for broken := range documents {
		var files []File
		for i, document := range documents {
			if i == broken {
				document = strings.Replace(document, "  name:", "  naem:", 1)
			}
			files = append(files, File{fmt.Sprintf("%d.yaml", i), []byte(document)})
		}

		if clusters, _ := BuildChecked("", files, schemaOfManifest(t, good), nil); len(clusters) > 0 {
			t.Errorf("the cluster was built in spite of a misspelled key in document %d", broken)
		}
	}
}

func TestFieldsAreJudgedByTheKopsOfAMisspelledAnnotation(t *testing.T) {
	old := applyEdits(t, stoppedManifest(t), []edit{{"annotations: {", "annotations: {quorate.dev/kops-version: 1.37.0, "}})
	newer := applyEdits(t, old, []edit{{"  networkCIDR:", "  networkCIDRs: []\n  networkCIDR:"}})
	schemaOf := func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		if version == "1.37.0" {
			return schemaOfManifest(t, newer)(version, documents)
		}
		return schemaOfManifest(t, old)(version, documents)
	}

	manifest := applyEdits(t, newer, []edit{{"kops-version", "kops-versiom"}})
	_, problems := BuildChecked("", []File{{"k.yaml", []byte(manifest)}}, schemaOf, nil)
	if len(problems) != 1 || problems[0].Meant != "quorate.dev/kops-version" {
		t.Errorf("want only the problem of the annotation, got:\n%s", listProblems(problems))
	}
}

func TestMisspelledAnnotationIsFoundWithoutKops(t *testing.T) {
	manifest := applyEdits(t, stoppedManifest(t), []edit{{"annotations: {", `annotations: {quorate.dev/prunes: "true", `}})
	_, problems := Build([]File{{"k.yaml", []byte(manifest)}})

	const want = `k.yaml:5:17: metadata.annotations["quorate.dev/prunes"]: there is no such annotation; did you mean quorate.dev/prune?`
	if len(problems) != 1 || problems[0].String() != want {
		t.Errorf("want only %q, got:\n%s", want, listProblems(problems))
	}
}
