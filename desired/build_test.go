package desired

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired/kopsspec"
)

// buildOne builds the valid manifest with edits, and fails the test on any problem.
func buildOne(t *testing.T, edits ...edit) Cluster {
	t.Helper()
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	clusters, problems := Build([]File{{"k.yaml", []byte(applyEdits(t, good, edits))}})
	if len(problems) > 0 || len(clusters) != 1 {
		t.Fatalf("got %d clusters, want 1 without problems; problems:\n%s", len(clusters), listProblems(problems))
	}
	return clusters[0]
}

// buildEdited builds the valid manifest with edits.
func buildEdited(t *testing.T, edits ...edit) ([]Cluster, []Problem) {
	t.Helper()
	return Build([]File{{"k.yaml", []byte(applyEdits(t, string(readFile(t, "testdata/clusters/private.yaml")), edits))}})
}

func TestClusterPolicyIsReadFromAnnotations(t *testing.T) {
	c := buildOne(t)
	if diff := cmp.Diff([]string{"k.example.com", "k.yaml", "eu-west-1"}, []string{c.Name, c.File, c.Region}); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(Policy{Prune: true}, c.Policy); diff != "" {
		t.Error(diff)
	}
	c = buildOne(t, edit{"  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/prune: \"false\"}\n"})
	if diff := cmp.Diff(Policy{Prune: false}, c.Policy); diff != "" {
		t.Error(diff)
	}
	c = buildOne(t, edit{"  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/deletion: k.example.com}\n"})
	if diff := cmp.Diff(Policy{Deletion: true, Prune: true}, c.Policy); diff != "" {
		t.Error(diff)
	}
	c = buildOne(t, edit{"  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/confirm: \"plan-0a, retry-1b lost-2c\", quorate.dev/paused: \"false\"}\n"})
	if diff := cmp.Diff(Policy{Prune: true, Confirm: []string{"plan-0a", "retry-1b", "lost-2c"}}, c.Policy); diff != "" {
		t.Error(diff)
	}
}

func TestDocumentsMayBeSpreadOverFilesInAnyOrder(t *testing.T) {
	documents := strings.SplitAfter(string(readFile(t, "testdata/clusters/private.yaml")), "\n---\n")
	var files []File
	for i, d := range documents {
		files = append(files, File{string(rune('a' + i)), []byte(d)})
	}
	slices.Reverse(files)
	clusters, problems := Build(files)
	if len(problems) > 0 {
		t.Fatal(listProblems(problems))
	}
	var got, want strings.Builder
	describeTopology(&got, renderWithKops(t, clusters[0]))
	describeTopology(&want, renderOne(t))
	if diff := cmp.Diff(want.String(), got.String()); diff != "" {
		t.Error(diff)
	}
}

func TestInvalidClusterDoesNotBlockAnother(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	for name, broken := range map[string]string{
		"a rule is broken":      strings.Replace(good, "aws", "gce", 1),
		"a field is unknown":    strings.Replace(good, "cloudProvider", "cloudprovider", 1),
		"a group is unreadable": strings.Replace(good, "minSize: 3", "minSize: three", 1),
		"it is not YAML":        "a: [",
	} {
		t.Run(name, func(t *testing.T) {
			broken = strings.ReplaceAll(broken, "k.example.com", "broken.example.com")
			clusters, problems := Build([]File{{"broken.yaml", []byte(broken)}, {"k.yaml", []byte(good)}})
			if len(clusters) != 1 || clusters[0].Name != "k.example.com" {
				t.Errorf("built %d clusters, want no cluster other than k.example.com", len(clusters))
			}
			if len(problems) == 0 || slices.ContainsFunc(problems, func(p Problem) bool { return p.File != "broken.yaml" }) {
				t.Errorf("want problems of the broken file only, got:\n%s", listProblems(problems))
			}
		})
	}
}

func TestWarningDoesNotBlockACluster(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	clusters, problems := Build([]File{{"k.yaml", []byte(strings.Replace(good, "subnets: [b]", "subnets: [a]", 1))}})
	if len(clusters) != 1 || len(problems) == 0 || problems[0].Severity != Warning {
		t.Errorf("got %d clusters, want 1 with a warning; problems:\n%s", len(clusters), listProblems(problems))
	}
}

func TestOrphanedAndDuplicateDocumentsAreReported(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	for name, c := range map[string]struct{ data, want string }{
		"two clusters of one name": {good + "---\n" + good, "metadata.name: cluster k.example.com is already described at k.yaml:4; keep one of the two"},
		"a group without label":    {strings.Replace(good, "  labels: {kops.k8s.io/cluster: k.example.com}\n", "", 1), `the instance group belongs to no cluster; add the label kops.k8s.io/cluster`},
		"a group of nobody":        {strings.Replace(good, "{kops.k8s.io/cluster: k.example.com}", "{kops.k8s.io/cluster: k.example.org}", 1), `there is no cluster k.example.org in these files`},
		"a cluster without name":   {strings.Replace(good, "  name: k.example.com\n", "", 1), "metadata.name: the cluster has no name"},
	} {
		t.Run(name, func(t *testing.T) {
			clusters, problems := Build([]File{{"k.yaml", []byte(c.data)}})
			if text := listProblems(problems); !strings.Contains(text, c.want) {
				t.Errorf("want %q, got:\n%s", c.want, text)
			}
			if len(clusters) > 1 {
				t.Errorf("built %d clusters, want no cluster other than k.example.com", len(clusters))
			}
		})
	}
}

func TestInvalidYAMLIsReportedAsOneProblem(t *testing.T) {
	broken := strings.Replace(string(readFile(t, "testdata/clusters/private.yaml")), "spec:", "spec:\n\tapi:", 1)
	if _, problems := Build([]File{{"k/cluster.yaml", []byte(broken)}}); len(problems) != 1 || !strings.Contains(problems[0].Message, "this is not valid YAML") {
		t.Errorf("problems = %v, want one about invalid YAML", problems)
	}
}

func TestBuildIsDeterministic(t *testing.T) {
	first, second := buildOne(t), buildOne(t)
	if diff := cmp.Diff(describeEach([]Cluster{first}, describeTopology), describeEach([]Cluster{second}, describeTopology)); diff != "" {
		t.Errorf("two builds of one manifest differ:\n%s", diff)
	}
}

func TestValidatorProblemsAreAddedExceptWhereARuleFailed(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	bad := strings.Replace(strings.Replace(good, "kubernetesVersion: v1.34.2", "kubernetesVersion: latest", 1), "maxSize: 6", "maxSize: 2", 1)
	validate := func(c Cluster, hasErrors bool) (Cluster, []Problem) {
		if !hasErrors {
			return c, nil
		}
		return c, []Problem{c.Problem("nodes", "spec.maxSize", "it is below minSize"), c.Problem("", "spec.kubernetesVersion", "it is none"), c.Problem("", "spec.sshAccess", "it is odd")}
	}
	clusters, problems := BuildChecked("", []File{{"k.yaml", []byte(bad)}}, nil, validate)
	var paths []string
	for _, p := range problems {
		paths = append(paths, p.Path)
	}
	if diff := cmp.Diff([]string{"spec.kubernetesVersion", "spec.sshAccess", "spec.maxSize"}, paths); diff != "" || len(clusters) > 0 {
		t.Errorf("got %d clusters, want 0; paths of the problems (-want +got):\n%s", len(clusters), diff)
	}
	if clusters, problems := BuildChecked("", []File{{"k.yaml", []byte(good)}}, nil, validate); len(clusters) != 1 || len(problems) > 0 {
		t.Errorf("valid manifest: got %d clusters, want 1 without problems; problems:\n%s", len(clusters), listProblems(problems))
	}
}

func TestKopsIsNotAskedAboutInputPastALimit(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	const addon = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n"
	schemaOf := func(string, []kopsspec.Source) (kopsspec.Schema, error) {
		t.Error("kops was asked for its fields")
		return kopsspec.Schema{}, errors.ErrUnsupported
	}
	validate := func(c Cluster, _ bool) (Cluster, []Problem) {
		t.Error("kops was asked to render the cluster")
		return c, nil
	}

	for name, text := range map[string]string{
		"documents": strings.Repeat(addon, kopsspec.MaxDocuments+1),
		"values":    "a: [" + strings.Repeat("b,", kopsspec.MaxValues) + "]",
		"bytes":     strings.Repeat("#", kopsspec.MaxBytes+1),
	} {
		clusters, problems := BuildChecked("", []File{{"k.yaml", []byte(good)}, {"more.yaml", []byte(text)}}, schemaOf, validate)
		if len(clusters) > 0 || len(problems) != 1 {
			t.Errorf("too many %s: got %d clusters, want none and one problem:\n%s", name, len(clusters), listProblems(problems))
		}
	}
}

func TestClusterWithoutConfigBaseUsesTheDefaultStateStore(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	bare := applyEdits(t, good, []edit{{old: "  configBase: s3://state.example.com/k.example.com\n"}})
	clusters, problems := BuildChecked("s3://state.example.com/", []File{{"k.yaml", []byte(bare)}}, nil, nil)
	if len(clusters) != 1 {
		t.Fatal(listProblems(problems))
	}

	explicit := buildOne(t)
	var got, want strings.Builder
	describeTopology(&got, clusters[0])
	describeTopology(&want, explicit)
	if diff := cmp.Diff(want.String(), got.String()); diff != "" {
		t.Errorf("the cluster differs from the one with configBase (-want +got):\n%s", diff)
	}
	if clusters[0].Digest != explicit.Digest {
		t.Error("the digest differs from that of the cluster with configBase")
	}
}
