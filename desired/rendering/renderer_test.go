package rendering_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/topology"
)

// newRenderer has a cache of its own.
func newRenderer(t testing.TB, cache string, checksum rendering.Fetch) *rendering.Renderer {
	t.Helper()
	testprocess.Kops(t)
	config := rendertest.Config()
	config.Cache, config.Checksum = cache, checksum
	return rendering.New(config)
}

func render(t testing.TB, r *rendering.Renderer, request rendering.Request) rendering.Result {
	t.Helper()
	result, err := r.Render(t.Context(), "", request)
	if err != nil || len(result.Problems) > 0 {
		t.Fatalf("%v %v", err, result.Problems)
	}
	return result
}

// image is the one that the example names.
const image = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"

// example is what is asked for the HA example before anything of it exists.
func example() rendering.Request {
	return rendering.Request{
		Manifests:  strings.Split(string(examples.HA), "\n---\n"),
		StateStore: "s3://state",
		Account:    rendering.Account{ID: "123456789012", Partition: "aws", Region: "us-east-1", Zones: []string{"us-east-1a", "us-east-1b", "us-east-1c"}},
		HostedZone: rendering.HostedZone{ID: "Z1", Name: "example.com"},
		Images:     map[string]rendering.Image{image: {ID: "ami-1", Architecture: "x86_64", RootDevice: "/dev/sda1"}},
	}
}

// published answers for every checksum.
func published(context.Context, string) (string, error) {
	return strings.Repeat("0123456789abcdef", 4), nil
}

// updates counts the runs of kops update cluster whose output is in a cache.
func updates(t *testing.T, cache string) int {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(cache, "*-update-*.json"))
	if err != nil {
		t.Fatal(err)
	}
	return len(paths)
}

func TestAChangeCostsOneRunOfKops(t *testing.T) {
	cache, request := t.TempDir(), example()
	r := newRenderer(t, cache, published)
	first := render(t, r, request)

	// The manifests are applied, and the image's name resolves to another AMI.
	request.Store = map[string]string{"config": first.Files["config"], "kops-version.txt": first.KopsVersion}
	request.Images = map[string]rendering.Image{image: {ID: "ami-2", Architecture: "x86_64", RootDevice: "/dev/sda1"}}
	if again := render(t, r, request); updates(t, cache) != 1 || !maps.Equal(again.Files, first.Files) {
		t.Fatalf("%d runs for an unchanged cluster, or other files", updates(t, cache))
	}

	request.Manifests[0] = strings.Replace(request.Manifests[0], "\nspec:\n", "\nspec:\n  cloudLabels: {team: '${shop}'}\n", 1)
	sketch := rendering.Request{Sketch: true, Predict: func() (rendering.Request, error) { return rendering.Request{}, errors.New("the cache has the facts") }, Manifests: request.Manifests, Account: request.Account}
	if render(t, r, sketch).Files != nil {
		t.Error("a sketch has files")
	}
	changed := render(t, r, request)
	if updates(t, cache) != 2 {
		t.Errorf("%d runs for the sketch and the plan of a change, want 1", updates(t, cache)-1)
	}
	if tags := topology.Of[topology.VPC](changed.Topology)[0].Tags; tags["team"] != "${shop}" {
		t.Errorf("the VPC has the tags %v", tags)
	}
	for _, path := range []string{"config", "cluster-completed.spec"} {
		if !strings.Contains(changed.Files[path], "\n  generation: 1\n") {
			t.Errorf("%s is not of the next generation", path)
		}
	}

	paths, _ := filepath.Glob(filepath.Join(cache, "*.json"))
	for _, path := range paths {
		if err := os.Truncate(path, 10); err != nil {
			t.Fatal(err)
		}
	}
	if again := render(t, newRenderer(t, cache, published), request); !maps.Equal(again.Files, changed.Files) {
		t.Error("a damaged cache changes the result")
	}
}

// A pull request can name a state store of its author's.
func TestAnExportCannotBeImportedForAnotherCluster(t *testing.T) {
	const configBase = "s3://state.example.com/ha.example.com"
	r := rendertest.New(t)
	render(t, r, example())
	archive, err := r.Export(configBase, example().Manifests)
	if err != nil {
		t.Fatal(err)
	}
	other := newRenderer(t, t.TempDir(), published)
	for _, base := range []string{"s3://attacker/ha.example.com", configBase} {
		if err := other.Import(base, archive); err != nil || other.IsCached(configBase, example().Manifests) != (base == configBase) {
			t.Errorf("after an import for %s, the cluster is cached: %t, %v", base, other.IsCached(configBase, example().Manifests), err)
		}
	}
}

func TestCredentialsReachInstancesButNeitherKopsNorTheCache(t *testing.T) {
	const secret = "hunter2"
	cache, request := t.TempDir(), example()
	request.Environment = map[string]string{"S3_ENDPOINT": "https://minio.example.com", "S3_REGION": "us-east-1", "S3_ACCESS_KEY_ID": "id", "S3_SECRET_ACCESS_KEY": secret}
	result := render(t, newRenderer(t, cache, published), request)
	if data := result.Groups["master-us-east-1a"].UserData; !strings.Contains(data, "S3_SECRET_ACCESS_KEY="+secret) {
		t.Errorf("the user data lacks the key:\n%s", data)
	}
	paths, _ := filepath.Glob(filepath.Join(cache, "*"))
	for _, path := range paths {
		if data, _ := os.ReadFile(path); strings.Contains(string(data), secret) {
			t.Errorf("%s has the key", path)
		}
	}
}

func TestTheMirrorOfAnotherVersionGivesNodesThisVersion(t *testing.T) {
	request := example()
	request.Environment = map[string]string{"KOPS_BASE_URL": "https://mirror.example.com/kops/1.33.1"}
	if result := render(t, rendertest.New(t), request); !strings.Contains(result.Groups["nodes"].UserData, "https://mirror.example.com/kops/"+result.KopsVersion+"/linux/amd64/nodeup") {
		t.Errorf("the user data is:\n%s", result.Groups["nodes"].UserData)
	}
}

func TestAManifestCannotInjectTerraform(t *testing.T) {
	request := example()
	const injection = `x\"\n}\nresource \"aws_sqs_queue\" \"mine\" {\n  name = \"mine`
	request.Sketch = true
	request.Manifests[0] = strings.Replace(request.Manifests[0], "\n  iam:\n", "\n  iam:\n    permissionsBoundary: \""+injection+"\"\n", 1)
	if _, err := rendertest.New(t).Render(t.Context(), "", request); err == nil || !strings.Contains(err.Error(), "remove its quotation marks") {
		t.Errorf("the error is %v", err)
	}
}

// kops itself stops at the first of these.
func TestMistakesInTheClusterAndInTwoGroupsAreReportedTogether(t *testing.T) {
	request := example()
	request.Sketch = true
	request.Manifests[0] = strings.Replace(request.Manifests[0], "172.20.32.0/19", "10.0.0.0/19", 1)
	request.Manifests[1] = strings.Replace(request.Manifests[1], "t3.medium", "t3medium", 1)
	request.Manifests[4] = strings.Replace(request.Manifests[4], "- us-east-1c", "- us-east-1z", 1)
	result, err := rendertest.New(t).Render(t.Context(), "", request)
	var got []string
	for _, p := range result.Problems {
		got = append(got, p.Group+" "+p.Path)
	}
	if want := []string{" spec.networking.subnets[0].cidr", "master-us-east-1a spec.machineType", "nodes spec.networking.subnets[2]"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestRouteToANATInstance(t *testing.T) {
	request := example()
	request.Manifests[0] = strings.Replace(request.Manifests[0], "\n  subnets:\n", `
  subnets:
  - {name: private, zone: us-east-1a, cidr: 172.20.0.0/24, type: Private, egress: i-0123456789abcdef0}
  - {name: utility, zone: us-east-1a, cidr: 172.20.1.0/24, type: Utility}
`, 1)
	result := render(t, rendertest.New(t), request)
	toInstance := func(table topology.RouteTable) bool {
		return slices.ContainsFunc(table.Routes, func(r topology.Route) bool { return r.Target == topology.Given("i-0123456789abcdef0") })
	}
	if !slices.ContainsFunc(topology.Of[topology.RouteTable](result.Topology), toInstance) || !strings.Contains(result.Files["cluster-completed.spec"], " egress: i-0123") {
		t.Errorf("the route tables are %v", topology.Of[topology.RouteTable](result.Topology))
	}
}

// `quorate sim` publishes what its instances download, so that whoever tries Quorate needs no internet.
func TestARegionOfItsOwnIsAskedForChecksumsFirst(t *testing.T) {
	sum := strings.Repeat("0123456789abcdef", 4)
	region := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/_published/artifacts.k8s.io/binaries/kops/1.36.2/linux/amd64/nodeup.sha256" {
			_, _ = io.WriteString(w, sum)
			return
		}
		_, _ = io.WriteString(w, "<Error>this is no bucket</Error>")
	}))
	t.Cleanup(region.Close)
	fetch := rendering.NewChecksumFetcher(region.URL)
	text, err := fetch(t.Context(), "https://artifacts.k8s.io/binaries/kops/1.36.2/linux/amd64/nodeup.sha256")
	if text != sum || err != nil {
		t.Errorf("%q, %v", text, err)
	}
	if text, err := fetch(t.Context(), "https://example.com/nodeup.sha256"); err == nil || text != "" {
		t.Errorf("a host that nobody allowed: %q", text)
	}
}

// A proxy answers with a page of its own, and calls it a success.
func TestWhatIsNoChecksumIsNeitherKeptNorBelieved(t *testing.T) {
	const page = "<html>Sign in</html>"
	cache := t.TempDir()
	for _, body := range []string{page, ""} {
		proxy := func(context.Context, string) (string, error) { return body, nil }
		result, err := newRenderer(t, cache, proxy).Render(t.Context(), "", example())
		if err == nil || !strings.Contains(err.Error(), "the response is not a checksum") {
			t.Errorf("%q: the error is %v, and the author is told %v", body, err, result.Problems)
		}
	}
	render(t, newRenderer(t, cache, published), example())
}

func TestKopsGoesOnToTheNextChecksum(t *testing.T) {
	onlyLongSuffix := func(ctx context.Context, url string) (string, error) {
		if strings.HasSuffix(url, ".sha256") {
			return "", errors.New("404 Not Found")
		}
		return published(ctx, url)
	}
	render(t, newRenderer(t, t.TempDir(), onlyLongSuffix), example())
}

// kops would retry each of these for ten minutes.
func TestAFailedTaskOfKopsIsReportedAtOnce(t *testing.T) {
	for containerd, want := range map[string]string{
		"{version: 2.2.5}":           "unable to find runc config",
		"{version: 2.2.5, runc: {}}": "unable to find runc version",
		"{runc: {version: 1.0.0}}":   "unsupported runc version",
		"{runc: {version: latest}}":  "unable to parse version string",
		"{runc: {packages: {urlAmd64: 'https://example.com/runc', hashAmd64: abc}}}": "unable to parse asset hash",
		"{runc: {packages: {urlArm64: '://example.com/runc', hashArm64: abc}}}":      "unable to parse asset URL",
	} {
		request := example()
		request.Sketch = true
		request.Manifests[0] = strings.Replace(request.Manifests[0], "\nspec:\n", "\nspec:\n  containerd: "+containerd+"\n", 1)
		result, err := rendertest.New(t).Render(t.Context(), "", request)
		if err != nil || len(result.Problems) != 1 || !strings.Contains(result.Problems[0].Message, want) {
			t.Errorf("%s: got %v, %v; want %q", containerd, result.Problems, err, want)
		}
	}
}
