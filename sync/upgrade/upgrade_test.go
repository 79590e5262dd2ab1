package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/status/upkeep"
)

const testChannel = `spec:
  kubernetesVersions:
  - {range: ">=1.34.0", recommendedVersion: 1.34.2}
  - {range: ">=1.32.0", recommendedVersion: 1.32.13}
  - {range: ">=1.31.0", recommendedVersion: 1.31.14}
  kopsVersions:
  - {range: ">=1.37.0", recommendedVersion: 1.40.0}
  - {range: ">=1.36.0", recommendedVersion: 1.36.2}
  images:
  - {providerID: aws, name: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001}
`

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// open writes a manifest to a new folder, and returns its cluster and an editor.
func open(t *testing.T, manifest string) (desired.Cluster, Editor) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(path, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	listing, _, err := layout.ListLocal(path)
	if err != nil {
		t.Fatal(err)
	}

	editor := Editor{Listing: listing, Reader: &manifests.Reader{}}
	for _, unit := range editor.Reader.Read(listing, "") {
		if len(unit.Errors()) > 0 {
			t.Fatal(unit.Errors())
		}
		return unit.Clusters[0], editor
	}
	t.Fatal("the file has no cluster")
	return desired.Cluster{}, Editor{}
}

// An account adds to the facts of a cluster's manifests. A nil one cannot be read.
type account func(*upkeep.Facts)

func (edit account) UpkeepFacts(_ context.Context, cluster desired.Cluster) (upkeep.Facts, error) {
	if edit == nil {
		return upkeep.Facts{}, errors.New("no credentials")
	}

	facts := upkeep.FactsOf(cluster)
	facts.Now, facts.Kops = now, "1.36.2"
	edit(&facts)
	return facts, nil
}

func TestEachItemThatIsDueGetsItsChange(t *testing.T) {
	const clusterName = "\n  name: ha.example.com\n"
	newerAMI := func(f *upkeep.Facts) {
		f.Groups[3].Image, f.Groups[3].AMI, f.Groups[3].Newer = "ssm:/a", "ami-1", "ami-2"
	}
	deprecated := func(f *upkeep.Facts) { f.DeprecatedBefore = "1.33.0" }
	oldCAs := func(f *upkeep.Facts) {
		f.Authorities = map[string][]time.Time{
			"kubernetes-ca": {now.AddDate(0, 0, 90)}, "etcd-clients-ca": {now.AddDate(0, 0, 100)}, "other-ca": {now.AddDate(5, 0, 0)},
		}
	}
	oldNode := func(f *upkeep.Facts) {
		f.Instances = []topology.Instance{
			{ID: "i-1", Group: f.Groups[3].Group, Role: topology.Worker, State: "running", Lifecycle: "InService", Launched: now.AddDate(0, 0, -430)},
		}
	}

	for name, c := range map[string]struct {
		version, annotation string
		account             account
		channelErr          error
		want                []string
	}{
		"nothing": {account: func(*upkeep.Facts) {}},
		"a deprecated version gets its last patch first": {
			version: "v1.31.2", account: deprecated,
			want: []string{"Kubernetes v1.31.2 → v1.31.14"},
		},
		"and then the next minor version": {
			version: "v1.31.14", account: deprecated,
			want: []string{"Kubernetes v1.31.14 → v1.32.13"},
		},
		"kops": {
			account: func(f *upkeep.Facts) { f.Kops = "1.36.0" },
			want:    []string{"quorate.dev/kops-version unset → 1.36.2"},
		},
		"an untested kops": {
			account: func(f *upkeep.Facts) { f.Kops = "1.37.0" },
			want:    []string{"skipped quorate.dev/kops-version: its channel recommends kops 1.40.0, which this release of Quorate is not tested with"},
		},
		"a newer AMI": {account: newerAMI, want: []string{"quorate.dev/refresh-image unset → ami-2"}},
		"a refresh has given an older AMI": {
			annotation: "quorate.dev/refresh-image: ami-2", account: newerAMI,
			want: []string{"quorate.dev/refresh-image ami-2 → ami-2-2"},
		},
		"and so has the next": {
			annotation: "quorate.dev/refresh-image: ami-2-2", account: newerAMI,
			want: []string{"quorate.dev/refresh-image ami-2-2 → ami-2-3"},
		},
		"a refresh waits":  {account: func(f *upkeep.Facts) { newerAMI(f); f.RefreshWaits = true }},
		"a followed image": {account: func(f *upkeep.Facts) { newerAMI(f); f.Groups[3].Follows = true }},
		"CAs":              {account: oldCAs, want: []string{"quorate.dev/rotate-keys unset → 2026-05-30:etcd-clients-ca,kubernetes-ca"}},
		"a rotation has begun": {
			account: func(f *upkeep.Facts) {
				oldCAs(f)
				f.Authorities["kubernetes-ca"] = append(f.Authorities["kubernetes-ca"], now.AddDate(10, 0, 0))
			},
			want: []string{"skipped quorate.dev/rotate-keys: a rotation is requested or has begun; finish it"},
		},
		"old nodes": {account: oldNode, want: []string{"quorate.dev/roll-at of nodes unset → 2026-02-24T12:00:00Z"}},
		"the same old nodes, a week later": {
			account: func(f *upkeep.Facts) { oldNode(f); f.Now = now.AddDate(0, 0, 7) },
			want:    []string{"quorate.dev/roll-at of nodes unset → 2026-02-24T12:00:00Z"},
		},
		"their roll is committed": {annotation: `quorate.dev/roll-at: "2026-02-28T00:00:00Z"`, account: oldNode},
		"a channel that is down keeps no certificate from being renewed": {
			account: oldNode, channelErr: errors.New("HTTP status 503"),
			want: []string{"quorate.dev/roll-at of nodes unset → 2026-02-24T12:00:00Z", "failed Kubernetes: HTTP status 503"},
		},
		"without AWS": {
			version: "v1.34.1",
			want: []string{
				"Kubernetes v1.34.1 → v1.34.2",
				"skipped quorate.dev/kops-version: the cluster cannot be read from AWS: no credentials",
				"skipped quorate.dev/rotate-keys: the age of the CAs and of the nodes is unknown: the cluster cannot be read from AWS: no credentials",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifest := string(examples.HA)
			if c.version != "" {
				manifest = strings.Replace(manifest, "kubernetesVersion: v1.34.2", "kubernetesVersion: "+c.version, 1)
			}
			if c.annotation != "" {
				manifest = strings.Replace(manifest, clusterName, clusterName+"  annotations: {"+c.annotation+"}\n", 1)
			}
			cluster, _ := open(t, manifest)
			fetch := func(context.Context, string) (string, error) { return testChannel, c.channelErr }

			result := Recommend(t.Context(), fetch, c.account, []desired.Cluster{cluster}, "")

			var got []string
			add := func(prefix string, line fmt.Stringer) {
				got = append(got, prefix+strings.TrimPrefix(line.String(), "ha.example.com: "))
			}
			for _, change := range result.Changes {
				add("", change)
			}
			for _, note := range result.Skipped {
				add("skipped ", note)
			}
			for _, note := range result.Failed {
				add("failed ", note)
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("recommendation (-want +got):\n%s", d)
			}
		})
	}
}

func TestAnAnnotationIsWrittenInTheStyleOfItsDocument(t *testing.T) {
	const (
		group = "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\n%s" +
			"spec: {role: Node, machineType: t3.large, minSize: 1, maxSize: 1, subnets: [us-east-1a], image: ami-0123456789abcdef0}\n"
		labels = "labels: {kops.k8s.io/cluster: ha.example.com}"
		rest   = "  name: extra\n  " + labels + "\n"
	)

	for name, c := range map[string]struct{ before, after string }{
		"there are none": {
			before: "metadata: # ours\n" + rest,
			after:  "metadata: # ours\n  annotations:\n    quorate.dev/refresh-image: \"new\"\n" + rest,
		},
		"wide indentation, and the line ends of Windows": {
			before: "metadata:\r\n    name: extra\r\n    " + labels + "\r\n",
			after:  "metadata:\r\n    annotations:\r\n        quorate.dev/refresh-image: \"new\"\r\n    name: extra\r\n    " + labels + "\r\n",
		},
		"there are others": {
			before: "metadata:\n" + rest + "  annotations:\n  # why\n     team: a\n",
			after:  "metadata:\n" + rest + "  annotations:\n     quorate.dev/refresh-image: \"new\"\n  # why\n     team: a\n",
		},
		"the key has no value": {
			before: "metadata:\n  annotations:\n" + rest,
			after:  "metadata:\n  annotations:\n    quorate.dev/refresh-image: \"new\"\n" + rest,
		},
		"the value is null": {
			before: "metadata:\n  annotations: null\n" + rest,
			after:  "metadata:\n  annotations: {\"quorate.dev/refresh-image\": \"new\"}\n" + rest,
		},
		"empty braces": {
			before: "metadata:\n  annotations: {}\n" + rest,
			after:  "metadata:\n  annotations: {\"quorate.dev/refresh-image\": \"new\"}\n" + rest,
		},
		"others in braces": {
			before: "metadata:\n  annotations: {team: a}\n" + rest,
			after:  "metadata:\n  annotations: {\"quorate.dev/refresh-image\": \"new\", team: a}\n" + rest,
		},
		"metadata in braces": {
			before: "metadata: {name: extra, " + labels + "}\n",
			after:  "metadata: {\"annotations\": {\"quorate.dev/refresh-image\": \"new\"}, name: extra, " + labels + "}\n",
		},
		"it has a value": {
			before: "metadata:\n  annotations:\n    quorate.dev/refresh-image: 'a' # a CVE\n" + rest,
			after:  "metadata:\n  annotations:\n    quorate.dev/refresh-image: \"new\" # a CVE\n" + rest,
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster, editor := open(t, string(examples.HA)+fmt.Sprintf(group, c.before))
			var result Recommendation
			result.addAnnotation(cluster, Field{InstanceGroup: "extra", Annotation: upkeep.RefreshImage}, "new")

			edits := editor.Edit(result.Changes)
			if len(edits.Files) != 1 {
				t.Fatalf("%d files are edited, want 1: %v", len(edits.Files), edits.Failed)
			}
			for _, text := range edits.Files {
				if d := cmp.Diff(string(examples.HA)+fmt.Sprintf(group, c.after), string(text)); d != "" {
					t.Errorf("file (-want +got):\n%s", d)
				}
			}
		})
	}
}
