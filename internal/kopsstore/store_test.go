package kopsstore_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sim/awssim"
)

const clusterDocument = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: a.example.com # ours\nspec:\n  channel: stable\n"

var objects = map[string]string{
	"a.example.com/config":                                clusterDocument,
	"a.example.com/cluster-completed.spec":                "completed",
	"a.example.com/clusteraddons/default":                 "kind: ConfigMap\n",
	"a.example.com/instancegroup/nodes":                   "kind: InstanceGroup # nodes\n",
	"a.example.com/pki/ssh/public/admin/aa:bb":            "ssh-ed25519 AAAA ada\n",
	"a.example.com/pki/private/kubernetes-ca/keyset.yaml": "a private key",
	"a.example.com/secrets/admin":                         "a secret",
	"b.example.com/config":                                "kind: Cluster\n",
}

// createLocalStore writes the objects to a temporary directory, and returns its path.
func createLocalStore(t *testing.T) string {
	dir := t.TempDir()
	for key, text := range objects {
		name := filepath.Join(dir, key)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// createBucketStore writes the objects to a simulated bucket, and returns the store's URL. The bucket is in eu-west-1, so a
// client that starts in us-east-1 must find its region.
func createBucketStore(t *testing.T) (string, *awssim.Region) {
	region := awssim.New(awssim.Config{})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "eu-west-1", Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	bucket := aws.String("state-store")
	if _, err := clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: bucket, CreateBucketConfiguration: &types.CreateBucketConfiguration{
		LocationConstraint: types.BucketLocationConstraintEuWest1,
	}}); err != nil {
		t.Fatal(err)
	}
	for key, text := range objects {
		if _, err := clients.S3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: aws.String("kops/" + key), Body: strings.NewReader(text)}); err != nil {
			t.Fatal(err)
		}
	}
	region.ResetCalls()
	return "s3://state-store/kops/", region
}

func readOnlyClients(ctx context.Context, region string) (awsapi.Clients, error) {
	return awsapi.Load(ctx, awsapi.Options{Region: region})
}

func TestReadReturnsManifestsVerbatim(t *testing.T) {
	bucket, region := createBucketStore(t)
	for _, url := range []string{createLocalStore(t), bucket} {
		store, err := kopsstore.NewBuckets("us-east-1", readOnlyClients).Open(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		names, err := kopsstore.Clusters(t.Context(), store)
		if diff := cmp.Diff([]string{"a.example.com", "b.example.com"}, names); diff != "" || err != nil {
			t.Errorf("%s: Clusters: error = %v, names (-want +got):\n%s", url, err, diff)
		}
		got, err := kopsstore.Read(t.Context(), store, "a.example.com")
		if err != nil {
			t.Fatal(err)
		}
		var texts []string
		for _, f := range got.Files {
			texts = append(texts, f.Name, string(f.Data))
		}
		want := []string{
			"cluster.yaml", clusterDocument, "additional-objects.yaml", "kind: ConfigMap\n", "instancegroup-nodes.yaml", "kind: InstanceGroup # nodes\n", "sshcredential-admin.yaml",
			"apiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata:\n  labels:\n    kops.k8s.io/cluster: a.example.com\n  name: admin\nspec:\n  publicKey: \"ssh-ed25519 AAAA ada\"\n",
		}
		if diff := cmp.Diff(want, texts); diff != "" {
			t.Errorf("%s (-want +got):\n%s", url, diff)
		}
		if diff := cmp.Diff([]string{"pki", "secrets"}, got.Omitted); diff != "" {
			t.Errorf("omitted (-want +got):\n%s", diff)
		}
	}
	for _, call := range region.Calls() {
		if call.Operation == "GetObject" && call.Count != 4 || call.Mutating {
			t.Errorf("%d calls of %s, want four objects read and nothing changed", call.Count, call.Operation)
		}
	}
}

func TestReadOfUnknownClusterNamesMissingConfig(t *testing.T) {
	store, err := kopsstore.NewBuckets("us-east-1", readOnlyClients).Open(t.Context(), createLocalStore(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kopsstore.Read(t.Context(), store, "c.example.com"); err == nil || !strings.Contains(err.Error(), "c.example.com/config") {
		t.Errorf("error = %v, want it to name c.example.com/config", err)
	}
}

func TestReadExportsEverySSHKeyAndAddsClusterLabels(t *testing.T) {
	store := memoryStore{
		"a.example.com/config":                     clusterDocument,
		"a.example.com/instancegroup/bare":         "kind: InstanceGroup\nmetadata:\n  name: bare\nspec: {}\n",
		"a.example.com/instancegroup/labels":       "kind: InstanceGroup\nmetadata:\n  labels:\n    a: b\n  name: labels\n",
		"a.example.com/instancegroup/own":          "kind: InstanceGroup\nmetadata: {name: own}\n",
		"a.example.com/pki/ssh/public/admin/aa:bb": "ssh-ed25519 AAAA ada",
		"a.example.com/pki/ssh/public/admin/cc:dd": "ssh-ed25519 BBBB bob",
	}
	got, err := kopsstore.Read(t.Context(), store, "a.example.com")
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	for _, f := range got.Files {
		texts[f.Name] = string(f.Data)
	}
	for name, part := range map[string]string{
		"instancegroup-bare.yaml":    "metadata:\n  labels:\n    kops.k8s.io/cluster: a.example.com\n  name: bare\nspec",
		"instancegroup-labels.yaml":  "  labels:\n    kops.k8s.io/cluster: a.example.com\n    a: b\n  name: labels\n",
		"instancegroup-own.yaml":     "metadata: {name: own}\n",
		"sshcredential-admin.yaml":   "AAAA ada",
		"sshcredential-admin-2.yaml": "BBBB bob",
	} {
		if !strings.Contains(texts[name], part) {
			t.Errorf("%s is\n%s\nwant it to contain\n%s", name, texts[name], part)
		}
	}
}

// A memoryStore is a state store in a map.
type memoryStore map[string]string

func (m memoryStore) List(context.Context, string) ([]string, error) {
	return slices.Sorted(maps.Keys(m)), nil
}

func (m memoryStore) Read(_ context.Context, key string) ([]byte, error) { return []byte(m[key]), nil }

func (memoryStore) Objects(context.Context, string, string) ([]kopsstore.Object, error) {
	return nil, errors.ErrUnsupported
}

func (memoryStore) Region() string { return "" }

func (memoryStore) Stat(context.Context, string) (kopsstore.Object, error) {
	return kopsstore.Object{}, errors.ErrUnsupported
}

func TestCustomKeyStoreIsMountedAndKeepsSecretsProtected(t *testing.T) {
	bucket, _ := createBucketStore(t)
	base := bucket + "b.example.com"
	stores := kopsstore.Mounts{Stores: kopsstore.NewBuckets("eu-west-1", readOnlyClients), Base: base, CustomStores: map[string]string{"pki": bucket + "a.example.com/pki"}}
	store, err := stores.Open(t.Context(), base)
	if err != nil {
		t.Fatal(err)
	}
	const keyset = "pki/private/kubernetes-ca/keyset.yaml"
	if found, err := store.Objects(t.Context(), "pki/private/", ""); err != nil || len(found) != 1 || found[0].Key != keyset {
		t.Errorf("Objects = %v, %v; want only the keyset", found, err)
	}
	if _, err := store.Read(t.Context(), keyset); !errors.Is(err, kopsstore.ErrSecret) {
		t.Errorf("reading the keyset: error = %v, want ErrSecret", err)
	}
	if key, err := kopsstore.ReadPrivateKeyset(t.Context(), store, "", "kubernetes-ca"); string(key) != "a private key" {
		t.Errorf("ReadPrivateKeyset = %q, %v; want the private key", key, err)
	}
}

func TestSecretsAreReadableOnlyThroughReadPrivateKeyset(t *testing.T) {
	bucket, region := createBucketStore(t)
	for _, url := range []string{createLocalStore(t), bucket} {
		store, err := kopsstore.NewBuckets("eu-west-1", readOnlyClients).Open(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		region.ResetCalls()
		for _, key := range []string{
			"a.example.com/pki/private/kubernetes-ca/keyset.yaml", "a.example.com/secrets/admin", "a.example.com/backups/etcd/main/x/etcd.backup.gz",
			"a.example.com//pki/./private/kubernetes-ca/keyset.yaml", "pki/private/kubernetes-ca/keyset.yaml",
		} {
			if _, err := store.Read(t.Context(), key); !errors.Is(err, kopsstore.ErrSecret) {
				t.Errorf("reading %s: error = %v, want ErrSecret", key, err)
			}
		}
		for _, call := range region.Calls() {
			t.Errorf("reading a secret called %s, want no AWS call", call.Operation)
		}
		if key, err := kopsstore.ReadPrivateKeyset(t.Context(), store, "a.example.com", "kubernetes-ca"); err != nil || string(key) != "a private key" {
			t.Errorf("ReadPrivateKeyset = %q, %v; want the private key", key, err)
		}
	}
}

// The service checks the state store every few minutes, but its files rarely change.
func TestListedObjectIsDownloadedOnlyIfChanged(t *testing.T) {
	url, region := createBucketStore(t)
	buckets := kopsstore.NewBuckets("eu-west-1", readOnlyClients)
	dir, want := t.TempDir(), maps.Clone(objects)
	countReads := func() (reads int) { // shares only the cache directory with earlier calls, as a new process would
		t.Helper()
		region.ResetCalls()
		ctx := kopsstore.WithSnapshot(t.Context(), durable.EncryptedCache{Cache: &durable.Cache{Dir: dir}}, url+"a.example.com")
		store, err := buckets.Open(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		listed, err := store.Objects(ctx, "a.example.com/", "")
		if err != nil || len(listed) != 7 {
			t.Fatalf("listed %d objects (%v), want 7", len(listed), err)
		}
		for _, key := range []string{"a.example.com/config", "a.example.com/instancegroup/nodes"} {
			if data, err := store.Read(ctx, key); err != nil || string(data) != want[key] {
				t.Fatalf("Read(%s) = %q, %v; want the stored content", key, data, err)
			}
		}
		if _, err := store.Read(ctx, "a.example.com/kops-version.txt"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("reading an object that was not listed: error = %v, want ErrNotExist", err)
		}
		for _, call := range region.Calls() {
			if call.Operation == "GetObject" {
				reads += call.Count
			}
		}
		return reads
	}
	if first, second := countReads(), countReads(); first != 2 || second != 0 {
		t.Errorf("read %d objects and then %d, want 2 and then 0", first, second)
	}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "eu-west-1", Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	_, err = clients.S3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("state-store"), Key: aws.String("kops/a.example.com/config"), Body: strings.NewReader("other")})
	want["a.example.com/config"] = "other"
	if reads := countReads(); reads != 1 || err != nil {
		t.Errorf("read %d objects after one changed (%v), want 1", reads, err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, file := range files {
		if err := os.WriteFile(file, []byte(`"AAAA"`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if reads := countReads(); reads != 2 {
		t.Errorf("read %d objects with a damaged cache, want 2", reads)
	}
}

func TestConfigOfGroupNamedBackupsIsNotASecret(t *testing.T) {
	store, err := kopsstore.NewBuckets("", readOnlyClients).Open(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Read(t.Context(), "igconfig/node/backups/nodeupconfig.yaml"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error = %v, want ErrNotExist and not ErrSecret", err)
	}
}

// Only its owner may ask for the location of a bucket.
func TestABucketOfAnotherAccountIsFoundInItsRegion(t *testing.T) {
	url, region := createBucketStore(t)
	region.SetTraits(awssim.Traits{ForeignBuckets: []string{"state-store"}})
	store, err := kopsstore.NewBuckets("us-east-1", readOnlyClients).Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kopsstore.Read(t.Context(), store, "a.example.com"); err != nil {
		t.Error(err)
	}
}
