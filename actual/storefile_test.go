package actual_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/topology"
)

const (
	stateStore = "s3://state/" + cluster
	bootConfig = "igconfig/control-plane/a/nodeupconfig.yaml"
	spec       = "backups/etcd/main/control/etcd-cluster-spec"
	keyset     = "pki/private/kubernetes-ca/keyset.yaml"
)

// storedFiles are what the state store has of a small cluster, by the paths of the topology.
func storedFiles() map[string]string {
	return map[string]string{
		"config": "kind: Cluster", "instancegroup/a": "kind: InstanceGroup", "addons/bootstrap-channel.yaml": "kind: Addons",
		bootConfig: "KubernetesVersion: 1.34.8\n", spec: `{"memberCount": 3}`, keyset: "a private key", "secrets/admin": "a secret",
		"s3://elsewhere/openid/v1/jwks": "{}",
	}
}

// wantedFiles is the topology of those files.
func wantedFiles(t *testing.T, files map[string]string) topology.Topology {
	t.Helper()
	sum := sha256.Sum256([]byte(files[bootConfig]))
	hash := base64.StdEncoding.EncodeToString(sum[:])
	template := topology.LaunchTemplate{Name: "a", UserData: "NodeupConfigHash: " + hash, Ownership: topology.Owned}
	resources := []topology.Resource{template, topology.AutoScalingGroup{
		Name: "a", LaunchTemplate: template.Ref(), Template: template.Digest(), Role: topology.ControlPlane, Ownership: topology.Owned, BootHash: hash,
		BootFiles: []topology.BootFile{{Path: bootConfig, Content: files[bootConfig]}}, KubernetesVersion: topology.BootVersion([]topology.BootFile{{Path: bootConfig, Content: files[bootConfig]}}),
	}}
	for path, text := range files {
		switch {
		case path == bootConfig:
		case path == keyset || strings.HasPrefix(path, "secrets/"):
			resources = append(resources, topology.StoreSecret{Path: path, Ownership: topology.Owned})
		default:
			resources = append(resources, topology.StoreFile{Path: path, Content: text, Ownership: topology.Owned})
		}
	}
	made, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// withoutFiles is what is seen before the store is checked.
func withoutFiles(t *testing.T, all topology.Topology) actual.State {
	t.Helper()
	var resources []topology.Resource
	for _, r := range all.All() {
		switch r := r.(type) {
		case topology.LaunchTemplate:
			resources = append(resources, r)
		case topology.AutoScalingGroup:
			r.BootFiles, r.KubernetesVersion = nil, ""
			resources = append(resources, r)
		}
	}
	made, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	group := topology.Of[topology.AutoScalingGroup](made)[0]
	return actual.State{Topology: made, Instances: []topology.Instance{{ID: "i-new", Group: group.Ref(), Template: group.Template}, {ID: "i-old", Group: group.Ref(), Template: "older"}}}
}

func (w *world) put(bucket, key, text string) {
	w.t.Helper()
	must[*s3.PutObjectOutput](w)(w.S3.PutObject(w.t.Context(), &s3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String(key), Body: strings.NewReader(text)}))
}

// stored puts files where kops does.
func (w *world) stored(files map[string]string) *kopsstore.Buckets {
	w.t.Helper()
	for _, bucket := range []string{"state", "elsewhere"} {
		must[*s3.CreateBucketOutput](w)(w.S3.CreateBucket(w.t.Context(), &s3.CreateBucketInput{Bucket: aws.String(bucket)}))
	}
	for path, text := range files {
		if key, elsewhere := strings.CutPrefix(path, "s3://elsewhere/"); elsewhere {
			w.put("elsewhere", key, text)
		} else {
			w.put("state", cluster+"/"+path, text)
		}
	}
	return kopsstore.NewBuckets("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return w.Clients, nil })
}

// spent are the calls to S3 that a check makes once it is known where the buckets are.
func (w *world) spent(look func()) map[string]int {
	before := w.calls.ByOperation()
	look()
	spent := map[string]int{}
	for operation, n := range w.calls.ByOperation() {
		if n -= before[operation]; n > 0 && operation != "GetBucketLocation" {
			spent[operation] = n
		}
	}
	return spent
}

func TestAStoreThatIsAsWantedCostsTwoLists(t *testing.T) {
	w := simulator(t)
	files := storedFiles()
	stores := w.stored(files)
	for i := range 1100 { // more than a page
		w.put("state", fmt.Sprintf("%s/backups/etcd/main/2026-12-18T04:30:00Z-%06d/etcd.backup.gz", cluster, i), "every secret")
	}
	want := wantedFiles(t, files)
	var state actual.State
	spent := w.spent(func() {
		state = must[actual.State](w)(actual.ObserveStore(t.Context(), stores, stateStore, want, withoutFiles(t, want)))
	})
	if diff := cmp.Diff(map[string]int{"ListObjectsV2": 2, "HeadObject": 2}, spent); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(asText(t, want), asText(t, state.Topology)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if state.Instances[0].KubernetesVersion != "1.34.8" || state.Instances[1].KubernetesVersion != "" {
		t.Errorf("instances %+v", state.Instances)
	}
}

func asText(t *testing.T, made topology.Topology) string {
	t.Helper()
	text, err := made.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), `{"ref"`, "\n"+`{"ref"`)
}

func TestOnlyWhatDiffersIsRead(t *testing.T) {
	w := simulator(t)
	files := storedFiles()
	stores := w.stored(files)
	w.put("state", cluster+"/instancegroup/gone", "kind: InstanceGroup")
	w.put("state", cluster+"/addons/gone/x.yaml", "kind: Pod")
	wanted := storedFiles()
	wanted[bootConfig], wanted[spec], wanted["new"] = "KubernetesVersion: 1.35.5\n", `{"memberCount": 5}`, "a"
	want := wantedFiles(t, wanted)
	have := wantedFiles(t, files)
	var state actual.State
	spent := w.spent(func() {
		state = must[actual.State](w)(actual.ObserveStore(t.Context(), stores, stateStore, want, withoutFiles(t, have)))
	})
	if spent["GetObject"] != 3 || spent["ListObjectsV2"] != 2 {
		t.Errorf("calls %v", spent)
	}
	files["instancegroup/gone"] = "kind: InstanceGroup"
	if diff := cmp.Diff(asText(t, wantedFiles(t, files)), asText(t, state.Topology)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A roll that was cut off leaves the files of the next version with the group's old one.
func TestFilesOfAnotherVersionDoNotTellWhatRuns(t *testing.T) {
	w := simulator(t)
	files := storedFiles()
	have := withoutFiles(t, wantedFiles(t, files))
	files[bootConfig] = "KubernetesVersion: 1.35.5\n"
	state := must[actual.State](w)(actual.ObserveStore(t.Context(), w.stored(files), stateStore, wantedFiles(t, files), have))
	if group := topology.Of[topology.AutoScalingGroup](state.Topology)[0]; group.KubernetesVersion != "" || state.Instances[0].KubernetesVersion != "" {
		t.Errorf("the group runs %q, its instance %q", group.KubernetesVersion, state.Instances[0].KubernetesVersion)
	}
}

// A bucket with keys of KMS, like a folder, tells no digests, so everything is read but secrets.
func TestAStoreWithoutDigestsIsRead(t *testing.T) {
	dir, files := t.TempDir(), storedFiles()
	delete(files, "s3://elsewhere/openid/v1/jwks")
	for name, text := range files {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := wantedFiles(t, files)
	state, err := actual.ObserveStore(t.Context(), kopsstore.NewBuckets("", nil), "file://"+dir, want, withoutFiles(t, want))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(asText(t, want), asText(t, state.Topology)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
