package desired

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

// existingSubnets puts the cluster into an existing VPC. The subnets have IDs instead of CIDRs.
var existingSubnets = []edit{
	{"  cloudProvider: aws\n", "  cloudProvider: aws\n  networkID: vpc-1\n"},
	{"  networkCIDR: 172.20.0.0/16\n", ""},
	{"cidr: 172.20.32.0/19", "id: subnet-a"},
	{"cidr: 172.20.64.0/19", "id: subnet-b"},
	{"cidr: 172.20.96.0/19", "id: subnet-c"},
	{"cidr: 172.20.0.0/22", "id: subnet-d"},
	{"cidr: 172.20.4.0/22", "id: subnet-e"},
	{"cidr: 172.20.8.0/22", "id: subnet-f"},
}

// These manifests are unusual, but kops accepts them.
func TestUnusualManifestsThatKopsAcceptsAreValid(t *testing.T) {
	for name, edits := range map[string][]edit{
		"subnets with capitals":                          {{"{name: utility-a,", "{name: Utility-subnetA,"}, {"[utility-a,", "[Utility-subnetA,"}},
		"subnets with underscores":                       {{"{name: utility-a,", "{name: dev_k8s_pub_a,"}, {"[utility-a,", "[dev_k8s_pub_a,"}},
		"subnets with spaces and dots":                   {{"{name: utility-a,", "{name: public 1.a,"}, {"[utility-a,", "[public 1.a,"}},
		"groups with versions in their names":            {{"  name: nodes\n", "  name: nodes-1.34.2-a\n"}},
		"groups with underscores and capitals":           {{"  name: nodes\n", "  name: infra_Prod_k8s-node\n"}},
		"subnets whose range AWS says":                   existingSubnets,
		"a control-plane group in two subnets of a zone": {{"subnets: [a]", "subnets: [a, utility-a]"}},
		"hard disks for data":                            {{"  minSize: 3\n", "  minSize: 3\n  volumes: [{device: /dev/xvdd, size: 500, type: st1}]\n"}},
		"a group of API servers":                         {{"role: Node", "role: APIServer"}},
		"images by parameter":                            {{"image: ami-0123456789abcdef0", "image: ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id"}},
	} {
		t.Run(name, func(t *testing.T) { buildOne(t, edits...) })
	}
}

// kops reads the CIDR of an existing subnet from AWS, but never its zone: it derives the region from the zones before it calls
// AWS.
func TestASubnetGivenByIDNeedsItsZone(t *testing.T) {
	clusters, problems := buildEdited(t, append(slices.Clone(existingSubnets), edit{"{name: a, zone: eu-west-1a,", "{name: a,"})...)
	if got := listProblems(problems); len(clusters) != 0 || len(problems) != 1 || !strings.Contains(got, "spec.subnets[0].zone: subnet a has no zone") {
		t.Errorf("got %d clusters, want 0 and one problem about the missing zone; problems:\n%s", len(clusters), got)
	}
}

func TestGroupWithoutImageGetsTheKopsDefaultImage(t *testing.T) {
	const image = "  image: ami-0123456789abcdef0\n  machineType: t3.medium\n  minSize: 3\n"
	for name, tc := range map[string]struct{ version, instance, want string }{
		"today":       {"v1.34.2", "m5.large", "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260218"},
		"on Graviton": {"v1.34.2", "m7g.large", "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-20260218"},
	} {
		t.Run(name, func(t *testing.T) {
			clusters, problems := buildEdited(t, edit{image, "  machineType: " + tc.instance + "\n  minSize: 3\n"}, edit{"v1.34.2", tc.version})
			if len(clusters) != 1 || len(problems) != 1 || problems[0].Severity != Warning {
				t.Fatalf("want one warning, got:\n%s", listProblems(problems))
			}
			if got := findLaunchTemplate(t, renderWithKops(t, clusters[0]), "nodes.k.example.com").Image; got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
			// A pinned image takes precedence, so a newer default image does not replace instances.
			request := ImageRequest{Template: topology.LaunchTemplate{Name: "nodes.k.example.com"}.Ref()}
			pinned := clusters[0].WithImages([]ResolvedImage{{ImageRequest: request, AMI: "ami-1", Image: "ami-1"}})
			if got := findLaunchTemplate(t, renderWithKops(t, pinned), "nodes.k.example.com").Image; got != "ami-1" || pinned.Digest != clusters[0].Digest {
				t.Errorf("image = %s, want the pinned ami-1 and an unchanged digest", got)
			}
		})
	}
}

func TestKubernetesObjectsBelongToTheClusterInTheirFileOrFolder(t *testing.T) {
	const object = "\n---\napiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nclientConnection: {qps: 5}\n"
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	other := strings.ReplaceAll(good, "k.example.com", "other.example.com")
	isError := func(p Problem) bool { return p.Severity == Error }
	for name, tc := range map[string]struct {
		files    []File
		accepted bool
	}{
		"in its file":               {[]File{{"a.yaml", []byte(good + object)}, {"b.yaml", []byte(other)}}, true},
		"in its folder":             {[]File{{"a/a.yaml", []byte(good)}, {"a/more.yaml", []byte(object)}, {"b/b.yaml", []byte(other)}}, true},
		"beside two":                {[]File{{"a.yaml", []byte(good)}, {"b.yaml", []byte(other)}, {"more.yaml", []byte(object)}}, false},
		"alone":                     {[]File{{"more.yaml", []byte(object)}}, false},
		"a document of Quorate":     {[]File{{"a.yaml", []byte(good + "\n---\napiVersion: quorate.dev/v1\nkind: Rules\n")}}, false},
		"a version without a group": {[]File{{"a.yaml", []byte(good + "\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n")}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			if _, problems := Build(tc.files); slices.ContainsFunc(problems, isError) == tc.accepted {
				t.Errorf("want accepted = %t, got problems:\n%s", tc.accepted, listProblems(problems))
			}
		})
	}
	with, _ := Build([]File{{"a.yaml", []byte(good + object)}})
	if without := buildOne(t); with[0].Digest == without.Digest {
		t.Error("adding a Kubernetes object did not change the digest")
	}
}

func TestClusterWithoutConfigBaseUsesTheDefaultStateStore(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	bare := []File{{"k.yaml", []byte(strings.Replace(good, "  configBase: s3://state.example.com/k.example.com\n", "", 1))}}
	clusters, problems := BuildChecked("s3://state.example.com/", bare, nil, nil)
	if len(clusters) != 1 {
		t.Fatal(listProblems(problems))
	}
	var got, want strings.Builder
	describeTopology(&got, clusters[0])
	describeTopology(&want, buildOne(t))
	if diff := cmp.Diff(want.String(), got.String()); diff != "" || clusters[0].Digest != buildOne(t).Digest {
		t.Errorf("the cluster or its digest differs from the one with configBase (-want +got):\n%s", diff)
	}
}

func buildEdited(t *testing.T, edits ...edit) ([]Cluster, []Problem) {
	t.Helper()
	return Build([]File{{"k.yaml", []byte(applyEdits(t, string(readFile(t, "testdata/clusters/private.yaml")), edits))}})
}

func findLaunchTemplate(t *testing.T, c Cluster, name string) topology.LaunchTemplate {
	t.Helper()
	found, ok := topology.Find[topology.LaunchTemplate](c.Topology, topology.Ref{Kind: topology.KindLaunchTemplate, Name: name})
	if !ok {
		t.Fatalf("there is no launch template %s", name)
	}
	return found
}
