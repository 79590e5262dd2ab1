package discovery_test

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
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

const (
	stateStore     = "s3://state/" + cluster
	bootConfigPath = "igconfig/control-plane/a/nodeupconfig.yaml"
	etcdSpecPath   = "backups/etcd/main/control/etcd-cluster-spec"
	keysetPath     = "pki/private/kubernetes-ca/keyset.yaml"
)

// storedFiles returns the state store files of a small cluster, keyed by their paths in the topology.
func storedFiles() map[string]string {
	return map[string]string{
		"config": "kind: Cluster", "instancegroup/a": "kind: InstanceGroup", "addons/bootstrap-channel.yaml": "kind: Addons",
		bootConfigPath: "KubernetesVersion: 1.34.8\n", etcdSpecPath: `{"memberCount": 3}`, keysetPath: "a private key", "secrets/admin": "a secret",
		"s3://elsewhere/openid/v1/jwks": "{}",
	}
}

// topologyOfFiles returns a topology with the given files and a control-plane group that boots from them.
func topologyOfFiles(t *testing.T, files map[string]string) topology.Topology {
	t.Helper()
	sum := sha256.Sum256([]byte(files[bootConfigPath]))
	hash := base64.StdEncoding.EncodeToString(sum[:])
	template := topology.LaunchTemplate{Name: "a", UserData: "NodeupConfigHash: " + hash, Ownership: topology.Owned}
	resources := []topology.Resource{template, topology.AutoScalingGroup{
		Name: "a", LaunchTemplate: template.Ref(), Template: template.Digest(), Role: topology.ControlPlane, Ownership: topology.Owned, BootHash: hash,
		BootFiles: []topology.BootFile{{Path: bootConfigPath, Content: files[bootConfigPath]}}, KubernetesVersion: topology.BootVersion([]topology.BootFile{{Path: bootConfigPath, Content: files[bootConfigPath]}}),
	}}
	for path, text := range files {
		switch {
		case path == bootConfigPath:
		case path == keysetPath || strings.HasPrefix(path, "secrets/"):
			resources = append(resources, topology.StoreSecret{Path: path, Ownership: topology.Owned})
		default:
			resources = append(resources, topology.StoreFile{Path: path, Content: text, Ownership: topology.Owned})
		}
	}
	result, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// stateWithoutFiles returns the state as it is observed before the state store is read.
func stateWithoutFiles(t *testing.T, all topology.Topology) actual.State {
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
	result, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	group := topology.Of[topology.AutoScalingGroup](result)[0]
	return actual.State{Topology: result, Instances: []topology.Instance{{ID: "i-new", Group: group.Ref(), Template: group.Template}, {ID: "i-old", Group: group.Ref(), Template: "older"}}}
}

func (w *world) putObject(bucket, key, text string) {
	w.t.Helper()
	must[*s3.PutObjectOutput](w)(w.S3.PutObject(w.t.Context(), &s3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String(key), Body: strings.NewReader(text)}))
}

// createStateStore creates the buckets and uploads the files to the paths that kops uses.
func (w *world) createStateStore(files map[string]string) *kopsstore.Buckets {
	w.t.Helper()
	for _, bucket := range []string{"state", "elsewhere"} {
		must[*s3.CreateBucketOutput](w)(w.S3.CreateBucket(w.t.Context(), &s3.CreateBucketInput{Bucket: aws.String(bucket)}))
	}
	for path, text := range files {
		if key, elsewhere := strings.CutPrefix(path, "s3://elsewhere/"); elsewhere {
			w.putObject("elsewhere", key, text)
		} else {
			w.putObject("state", cluster+"/"+path, text)
		}
	}
	return kopsstore.NewBuckets("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return w.Clients, nil })
}

// countCalls runs f and returns its AWS calls by operation. It omits GetBucketLocation, whose result is cached.
func (w *world) countCalls(f func()) map[string]int {
	before := w.calls.ByOperation()
	f()
	calls := map[string]int{}
	for operation, n := range w.calls.ByOperation() {
		if n -= before[operation]; n > 0 && operation != "GetBucketLocation" {
			calls[operation] = n
		}
	}
	return calls
}

func TestUnchangedStateStoreCostsTwoListCalls(t *testing.T) {
	w := newSimulatorWorld(t)
	files := storedFiles()
	stores := w.createStateStore(files)
	for i := range 1100 { // more than a page
		w.putObject("state", fmt.Sprintf("%s/backups/etcd/main/2026-12-18T04:30:00Z-%06d/etcd.backup.gz", cluster, i), "every secret")
	}
	want := topologyOfFiles(t, files)
	var state actual.State
	calls := w.countCalls(func() {
		state = must[actual.State](w)(discovery.ObserveStore(t.Context(), stores, stateStore, want, stateWithoutFiles(t, want)))
	})
	if diff := cmp.Diff(map[string]int{"ListObjectsV2": 2, "HeadObject": 2}, calls); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(formatTopology(t, want), formatTopology(t, state.Topology)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if state.Instances[0].KubernetesVersion != "1.34.8" || state.Instances[1].KubernetesVersion != "" {
		t.Errorf("instances = %+v, want Kubernetes 1.34.8 on the first and no version on the second", state.Instances)
	}
}

func formatTopology(t *testing.T, topo topology.Topology) string {
	t.Helper()
	text, err := topo.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), `{"ref"`, "\n"+`{"ref"`)
}

func TestOnlyChangedStateStoreFilesAreDownloaded(t *testing.T) {
	w := newSimulatorWorld(t)
	files := storedFiles()
	stores := w.createStateStore(files)
	w.putObject("state", cluster+"/instancegroup/gone", "kind: InstanceGroup")
	w.putObject("state", cluster+"/addons/gone/x.yaml", "kind: Pod")
	wanted := storedFiles()
	wanted[bootConfigPath], wanted[etcdSpecPath], wanted["new"] = "KubernetesVersion: 1.35.5\n", `{"memberCount": 5}`, "a"
	want := topologyOfFiles(t, wanted)
	have := topologyOfFiles(t, files)
	var state actual.State
	calls := w.countCalls(func() {
		state = must[actual.State](w)(discovery.ObserveStore(t.Context(), stores, stateStore, want, stateWithoutFiles(t, have)))
	})
	if calls["GetObject"] != 3 || calls["ListObjectsV2"] != 2 {
		t.Errorf("calls = %v, want 3 GetObject and 2 ListObjectsV2", calls)
	}
	files["instancegroup/gone"] = "kind: InstanceGroup"
	if diff := cmp.Diff(formatTopology(t, topologyOfFiles(t, files)), formatTopology(t, state.Topology)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// After an interrupted rolling update, the store has the files of the new version while the group still uses the old template.
func TestVersionIsUnknownIfBootFilesDoNotMatchTemplate(t *testing.T) {
	w := newSimulatorWorld(t)
	files := storedFiles()
	have := stateWithoutFiles(t, topologyOfFiles(t, files))
	files[bootConfigPath] = "KubernetesVersion: 1.35.5\n"
	state := must[actual.State](w)(discovery.ObserveStore(t.Context(), w.createStateStore(files), stateStore, topologyOfFiles(t, files), have))
	if group := topology.Of[topology.AutoScalingGroup](state.Topology)[0]; group.KubernetesVersion != "" || state.Instances[0].KubernetesVersion != "" {
		t.Errorf("the group has version %q and its instance %q, want both unknown", group.KubernetesVersion, state.Instances[0].KubernetesVersion)
	}
}

// A local directory provides no digests, and neither does a KMS-encrypted bucket. All files except secrets are then read.
func TestStateStoreWithoutDigestsIsReadInFull(t *testing.T) {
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
	want := topologyOfFiles(t, files)
	state, err := discovery.ObserveStore(t.Context(), kopsstore.NewBuckets("", nil), "file://"+dir, want, stateWithoutFiles(t, want))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(formatTopology(t, want), formatTopology(t, state.Topology)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
