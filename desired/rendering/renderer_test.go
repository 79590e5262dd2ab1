//go:build integration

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
	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// newRenderer returns a Renderer that uses the given cache directory instead of the shared one.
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
		t.Fatalf("Render failed: error %v, problems %v", err, result.Problems)
	}
	return result
}

// exampleImage is the image that the HA example uses.
const exampleImage = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"

// exampleRequest returns the request for the HA example, for a cluster that does not exist yet.
func exampleRequest() rendering.Request {
	return rendering.Request{
		Manifests:  strings.Split(string(examples.HA), "\n---\n"),
		StateStore: "s3://state",
		Account:    rendering.Account{ID: "123456789012", Partition: "aws", Region: "us-east-1", Zones: []string{"us-east-1a", "us-east-1b", "us-east-1c"}},
		HostedZone: rendering.HostedZone{ID: "Z1", Name: "example.com"},
		Images:     map[string]rendering.Image{exampleImage: {ID: "ami-1", Architecture: "x86_64", RootDevice: "/dev/sda1"}},
	}
}

// fakeChecksum returns the same valid checksum for every URL.
func fakeChecksum(context.Context, string) (string, error) {
	return strings.Repeat("0123456789abcdef", 4), nil
}

// countKopsUpdates returns how many runs of `kops update cluster` have their output in the cache.
func countKopsUpdates(t *testing.T, cache string) int {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(cache, "*-update-*.json"))
	if err != nil {
		t.Fatal(err)
	}
	return len(paths)
}

func TestAChangeCostsOneRunOfKops(t *testing.T) {
	cache, request := t.TempDir(), exampleRequest()
	r := newRenderer(t, cache, fakeChecksum)
	first := render(t, r, request)

	// The manifests are applied, and the image's name resolves to another AMI.
	request.Store = map[string]string{"config": first.Files["config"], "kops-version.txt": first.KopsVersion}
	request.Images = map[string]rendering.Image{exampleImage: {ID: "ami-2", Architecture: "x86_64", RootDevice: "/dev/sda1"}}
	if again := render(t, r, request); countKopsUpdates(t, cache) != 1 || !maps.Equal(again.Files, first.Files) {
		t.Fatalf("unchanged cluster: kops ran %d times in total, want 1 run and the same files", countKopsUpdates(t, cache))
	}

	request.Manifests[0] = strings.Replace(request.Manifests[0], "\nspec:\n", "\nspec:\n  cloudLabels: {team: '${shop}'}\n", 1)
	sketch := rendering.Request{Sketch: true, Predict: func() (rendering.Request, error) { return rendering.Request{}, errors.New("the cache has the facts") }, Manifests: request.Manifests, Account: request.Account}
	if render(t, r, sketch).Files != nil {
		t.Error("the result of a sketch has files, want none")
	}
	changed := render(t, r, request)
	if countKopsUpdates(t, cache) != 2 {
		t.Errorf("%d runs for the sketch and the plan of a change, want 1", countKopsUpdates(t, cache)-1)
	}
	if tags := topology.Of[topology.VPC](changed.Topology)[0].Tags; tags["team"] != "${shop}" {
		t.Errorf("VPC tags = %v, want team=${shop}", tags)
	}
	for _, path := range []string{"config", "cluster-completed.spec"} {
		if !strings.Contains(changed.Files[path], "\n  generation: 1\n") {
			t.Errorf("%s does not have generation 1", path)
		}
	}

	paths, _ := filepath.Glob(filepath.Join(cache, "*.json"))
	for _, path := range paths {
		if err := os.Truncate(path, 10); err != nil {
			t.Fatal(err)
		}
	}
	if again := render(t, newRenderer(t, cache, fakeChecksum), request); !maps.Equal(again.Files, changed.Files) {
		t.Error("a damaged cache changes the result")
	}
}

func TestCredentialsReachInstancesButNeitherKopsNorTheCache(t *testing.T) {
	const secret = "hunter2"
	cache, request := t.TempDir(), exampleRequest()
	request.Environment = map[string]string{"S3_ENDPOINT": "https://minio.example.com", "S3_REGION": "us-east-1", "S3_ACCESS_KEY_ID": "id", "S3_SECRET_ACCESS_KEY": secret}
	result := render(t, newRenderer(t, cache, fakeChecksum), request)
	if data := result.Groups["master-us-east-1a"].UserData; !strings.Contains(data, "S3_SECRET_ACCESS_KEY="+secret) {
		t.Errorf("the user data lacks the secret key:\n%s", data)
	}
	paths, _ := filepath.Glob(filepath.Join(cache, "*"))
	for _, path := range paths {
		if data, _ := os.ReadFile(path); strings.Contains(string(data), secret) {
			t.Errorf("cache file %s contains the secret key", path)
		}
	}
}

func TestKopsBaseURLIsRewrittenToTheCurrentKopsVersion(t *testing.T) {
	request := exampleRequest()
	request.Environment = map[string]string{"KOPS_BASE_URL": "https://mirror.example.com/kops/1.33.1"}
	if result := render(t, rendertest.New(t), request); !strings.Contains(result.Groups["nodes"].UserData, "https://mirror.example.com/kops/"+result.KopsVersion+"/linux/amd64/nodeup") {
		t.Errorf("the user data lacks the mirror's nodeup URL for this kops version:\n%s", result.Groups["nodes"].UserData)
	}
}

func TestAManifestCannotInjectTerraform(t *testing.T) {
	request := exampleRequest()
	const injection = `x\"\n}\nresource \"aws_sqs_queue\" \"mine\" {\n  name = \"mine`
	request.Sketch = true
	request.Manifests[0] = strings.Replace(request.Manifests[0], "\n  iam:\n", "\n  iam:\n    permissionsBoundary: \""+injection+"\"\n", 1)
	if _, err := rendertest.New(t).Render(t.Context(), "", request); err == nil || !strings.Contains(err.Error(), "remove its quotation marks") {
		t.Errorf("error = %v, want one about the quotation marks", err)
	}
}

// kops itself reports only the first of these mistakes.
func TestMistakesInTheClusterAndInTwoGroupsAreReportedTogether(t *testing.T) {
	request := exampleRequest()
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
	request := exampleRequest()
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
		t.Errorf("want the NAT instance in a route and in the completed spec; route tables: %v", topology.Of[topology.RouteTable](result.Topology))
	}
}

// `quorate sim` serves the files that its instances download, so that users can try Quorate offline.
func TestChecksumsAreFetchedFromTheSimulatorFirst(t *testing.T) {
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
		t.Errorf("got %q, %v; want the simulator's checksum", text, err)
	}
	if text, err := fetch(t.Context(), "https://example.com/nodeup.sha256"); err == nil || text != "" {
		t.Errorf("got %q from a host that is not allowed, want an error", text)
	}
}

// A proxy may return its own page with a success status.
func TestInvalidChecksumIsRejectedAndNotCached(t *testing.T) {
	const page = "<html>Sign in</html>"
	cache := t.TempDir()
	for _, body := range []string{page, ""} {
		proxy := func(context.Context, string) (string, error) { return body, nil }
		result, err := newRenderer(t, cache, proxy).Render(t.Context(), "", exampleRequest())
		if err == nil || !strings.Contains(err.Error(), "the response is not a checksum") {
			t.Errorf("%q: got error %v and problems %v, want an invalid checksum error", body, err, result.Problems)
		}
	}
	render(t, newRenderer(t, cache, fakeChecksum), exampleRequest())
}

func TestKopsFallsBackToTheNextChecksumURL(t *testing.T) {
	onlyLongSuffix := func(ctx context.Context, url string) (string, error) {
		if strings.HasSuffix(url, ".sha256") {
			return "", errors.New("404 Not Found")
		}
		return fakeChecksum(ctx, url)
	}
	render(t, newRenderer(t, t.TempDir(), onlyLongSuffix), exampleRequest())
}

// kops would retry each of these for ten minutes.
func TestFailedKopsTaskIsReportedWithoutRetries(t *testing.T) {
	for containerd, want := range map[string]string{
		"{version: 2.2.5}":           "unable to find runc config",
		"{version: 2.2.5, runc: {}}": "unable to find runc version",
		"{runc: {version: 1.0.0}}":   "unsupported runc version",
		"{runc: {version: latest}}":  "unable to parse version string",
		"{runc: {packages: {urlAmd64: 'https://example.com/runc', hashAmd64: abc}}}": "unable to parse asset hash",
		"{runc: {packages: {urlArm64: '://example.com/runc', hashArm64: abc}}}":      "unable to parse asset URL",
	} {
		request := exampleRequest()
		request.Sketch = true
		request.Manifests[0] = strings.Replace(request.Manifests[0], "\nspec:\n", "\nspec:\n  containerd: "+containerd+"\n", 1)
		result, err := rendertest.New(t).Render(t.Context(), "", request)
		if err != nil || len(result.Problems) != 1 || !strings.Contains(result.Problems[0].Message, want) {
			t.Errorf("%s: got %v, %v; want %q", containerd, result.Problems, err, want)
		}
	}
}

func TestTheHostedZoneThatKopsFoundIsNotWrittenIntoTheStoredManifest(t *testing.T) {
	t.Parallel()
	config := render(t, rendertest.New(t), exampleRequest()).Files["config"]
	if !strings.Contains(config, "kind: Cluster") || strings.Contains(config, "dnsZone") {
		t.Errorf("want a Cluster without dnsZone, got:\n%s", config)
	}
}

func TestAnUnlistedInstanceTypeIsAcceptedOnlyIfAWSDescribesIt(t *testing.T) {
	t.Parallel()
	const unlisted = "t8.medium"
	described, _ := instancetype.Find("t3.medium")
	described.Name = unlisted
	for name, c := range map[string]struct {
		fromAWS  map[string]instancetype.Type
		accepted bool
	}{
		"AWS describes it": {fromAWS: map[string]instancetype.Type{unlisted: described}, accepted: true},
		"AWS does not":     {},
	} {
		request := exampleRequest()
		request.Manifests[4] = strings.Replace(request.Manifests[4], "t3.medium", unlisted, 1)
		request.InstanceTypes = c.fromAWS
		// The shared cache would answer without asking for the type.
		result, err := newRenderer(t, t.TempDir(), fakeChecksum).Render(t.Context(), "", request)
		if accepted := len(result.Problems) == 0; err != nil || accepted != c.accepted {
			t.Errorf("%s: problems = %v, error = %v; want accepted = %t", name, result.Problems, err, c.accepted)
		}
	}
}

func TestControlPlaneIsFoundUnderItsNewerRoleName(t *testing.T) {
	request := exampleRequest()
	request.Sketch = true
	for i, manifest := range request.Manifests {
		request.Manifests[i] = strings.Replace(manifest, "role: Master", "role: ControlPlane", 1)
	}
	// The first group is a worker group, which has no etcd members. Another one has a mistake that kops does not attribute to it.
	group := func(name, machineType string) string {
		return "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: " + name + "}\n" +
			"spec: {role: Node, subnets: [us-east-1a], image: " + exampleImage + ", machineType: " + machineType + "}"
	}
	request.Manifests = slices.Insert(request.Manifests, 1, group("a-valid", "m5.large"), group("b-invalid", "m5large"))

	result, err := newRenderer(t, t.TempDir(), nil).Render(t.Context(), "", request)
	if err != nil {
		t.Fatal(err)
	}
	if len(result.Problems) != 1 || result.Problems[0].Group != "b-invalid" {
		t.Errorf("problems = %+v, want one of the group b-invalid", result.Problems)
	}
}
