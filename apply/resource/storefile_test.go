package resource

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/topology"
)

func aStoreFile(path, content string) topology.StoreFile {
	return topology.StoreFile{Path: path, Content: content, Ownership: topology.Owned}
}

func TestStoreFileIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.withStore(t)
		w.create(t, aStoreFile("instancegroup/nodes", "a: 1"))
		w.update(t, aStoreFile("instancegroup/nodes", "a: 2"))
		if text := w.readObject(t, testCluster+"/instancegroup/nodes"); text != "a: 2" {
			t.Errorf("file content = %q, want the updated content", text)
		}
		w.remove(t, aStoreFile("instancegroup/nodes", ""))
		if text := w.readObject(t, testCluster+"/instancegroup/nodes"); text != "" {
			t.Errorf("the file still exists after deletion: %q", text)
		}
	})
}

func TestChannelWrittenWithKarpenterAddonHashesCiliumIPsecKeys(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	hash := func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
	w.create(t, aStoreFile(topology.CiliumPassword, `{"Data": "a2V5czogcmVhbA=="}`)) // keys: real
	addon := aStoreFile("addons/karpenter.sh/a.yaml", "a: 1")
	addon.IPsecAddon, addon.With = topology.NoIPsecKeys, []topology.BootFile{{Path: topology.BootstrapChannel, Content: hash(topology.NoIPsecKeys)}}
	w.create(t, addon)
	if got, want := w.readObject(t, testCluster+"/"+topology.BootstrapChannel), hash("stringData:\n  keys: real\n"); got != want {
		t.Errorf("the channel has %q, want %q", got, want)
	}
}

func TestAFileMayBeInABucketOfAnotherRegion(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	api := w.env.clients.S3
	if _, err := api.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("irish"), CreateBucketConfiguration: &types.CreateBucketConfiguration{
		LocationConstraint: types.BucketLocationConstraintEuWest1,
	}}); err != nil {
		t.Fatal(err)
	}
	w.create(t, aStoreFile("s3://irish/openid/v1/jwks", "{}"))
	if _, err := api.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: aws.String("irish"), Key: aws.String("openid/v1/jwks")}, func(o *s3.Options) { o.Region = "eu-west-1" }); err != nil {
		t.Error(err)
	}
}

func TestBackupsAndKeysAreNeverRemoved(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	for _, path := range []string{"backups/etcd/main/control/etcd-cluster-created", "pki/private/x/keyset.yaml", "secrets/admin", "s3://other/backups/x"} {
		w.ids[aStoreFile(path, "").Ref()] = path
		if err := kindHandlers(w.env)[topology.KindStoreFile].remove(t.Context(), aStoreFile(path, ""), w.ids); err == nil {
			t.Errorf("%s was removed", path)
		}
	}
}

func TestResourceWithPendingContentWaits(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	_, group := w.createPrerequisites(t)
	template := aLaunchTemplate(group)
	w.create(t, template)
	pending := template
	pending.UserData, pending.UserDataPending = "", "the load balancer has no address"
	file := aStoreFile("config", "")
	file.Pending = "keys are not made"
	handlers := kindHandlers(w.env)
	_, createErr := handlers[topology.KindLaunchTemplate].create(t.Context(), pending, w.ids)
	_, updateErr := handlers[topology.KindLaunchTemplate].update(t.Context(), w.change(t, pending), w.ids)
	_, writeErr := handlers[topology.KindStoreFile].create(t.Context(), file, w.ids)
	for _, c := range []struct {
		err    error
		reason string
	}{{createErr, pending.UserDataPending}, {updateErr, pending.UserDataPending}, {writeErr, file.Pending}} {
		if wait, waits := errors.AsType[*condition.WaitError](c.err); !waits || wait.Reason.String() != "Quorate writes this resource in a later reconcile: "+c.reason || !wait.Idle {
			t.Errorf("got %v, want to wait because %s", c.err, c.reason)
		}
	}
}

// fakeKeyGenerator generates keysets and records its calls.
type fakeKeyGenerator struct{ calls [][]string }

func (m *fakeKeyGenerator) Make(_ context.Context, paths []string) (map[string]string, error) {
	m.calls = append(m.calls, slices.Clone(paths))
	keysets := map[string]string{}
	for _, path := range paths {
		keysets[path] = aKeyset("new " + path)
	}
	return keysets, nil
}

func TestSecretsAreGeneratedOnceAndNeverOverwritten(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	if _, err := w.env.clients.S3.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: aws.String("state"), Key: aws.String(testCluster + "/secrets/kube"), Body: strings.NewReader("old"),
	}); err != nil {
		t.Fatal(err)
	}
	// The plan was computed before another writer created the second secret.
	var plan diff.Plan
	secrets := map[string]string{"secrets/admin": aKeyset("new secrets/admin"), "secrets/kube": "old"}
	for _, path := range slices.Sorted(maps.Keys(secrets)) {
		secret := topology.StoreSecret{Path: path, Ownership: topology.Owned}
		plan.Changes = append(plan.Changes, diff.Change{Ref: secret.Ref(), Effect: diff.Create, Want: secret})
	}
	keys := &fakeKeyGenerator{}
	client := New(Config{Clients: w.env.clients, Cluster: testCluster, Keys: keys.Make, Plan: plan, Bindings: w.ids})
	for _, c := range plan.Changes {
		if err := client.Create(t.Context(), c.Want); err != nil {
			t.Fatal(err)
		}
	}
	if len(keys.calls) != 1 {
		t.Errorf("key generator calls = %v, want 1 call", keys.calls)
	}
	for path, want := range secrets {
		if got := w.readObject(t, testCluster+"/"+path); got != want {
			t.Errorf("%s is %q, want %q", path, got, want)
		}
	}
}

// aKeyset returns a Keyset document that has one key with the given ID.
func aKeyset(id string) string {
	return fmt.Sprintf("apiVersion: kops.k8s.io/v1alpha2\nkind: Keyset\nmetadata:\n  name: x\nspec:\n  keys:\n  - id: %[1]q\n    privateMaterial: hidden\n    publicMaterial: shown\n  primaryId: %[1]q\n  type: Keypair\n", id)
}

// A reconcile can be interrupted between writing the keyset and publishing its certificates. kops may also have created the
// keyset.
func TestTheCertificatesOfAKeysetArePublished(t *testing.T) {
	for existing, want := range map[string]string{"": "new pki/private/kubernetes-ca/keyset.yaml", "kubernetes-ca": "cut off", "ca": "of an old kops"} {
		t.Run("there is "+cmp.Or(existing, "none"), func(t *testing.T) {
			w := simulatedWorld(t, testRegion).withStore(t)
			w.env.secrets = &secretGenerator{generate: new(fakeKeyGenerator).Make}
			secret := topology.StoreSecret{Path: "pki/private/kubernetes-ca/keyset.yaml", Ownership: topology.Owned}
			if existing != "" {
				w.create(t, aStoreFile("pki/private/"+existing+"/keyset.yaml", aKeyset(want)))
			}
			w.create(t, secret)
			out, err := w.env.clients.S3.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: aws.String("state"), Key: aws.String(testCluster + "/" + secret.Path)})
			if err != nil {
				t.Fatal(err)
			}
			published := w.readObject(t, kopskeys.PublicPath(testCluster, "kubernetes-ca", *out.ETag))
			if !strings.Contains(published, "shown") || !strings.Contains(published, want) || strings.Contains(published, "hidden") {
				t.Errorf("want only the public part of the keyset to be published, got\n%s", published)
			}
			if keyset := w.readObject(t, testCluster+"/"+secret.Path); keyset != aKeyset(want) {
				t.Errorf("the stored keyset is not the expected one:\n%s", keyset)
			}
		})
	}
}

func TestIssuerBucketWithoutACLsNeedsAPublicPolicy(t *testing.T) {
	api, at := simulatedWorld(t, testRegion).env.clients.S3, s3Path{"issuer", "openid/v1/jwks"}
	_, createErr := api.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &at.bucket})
	_, unblockErr := api.DeletePublicAccessBlock(t.Context(), &s3.DeletePublicAccessBlockInput{Bucket: &at.bucket})
	if err := errors.Join(createErr, unblockErr); err != nil {
		t.Fatal(err)
	}
	for _, reader := range []string{"", "123456789012", "*"} {
		if reader != "" {
			policy := `{"Statement": [{"Effect": "Allow", "Principal": {"AWS": "` + reader + `"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::issuer/*"}]}`
			if _, err := api.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &at.bucket, Policy: &policy}); err != nil {
				t.Fatal(err)
			}
		}
		err := newStateStore(api).putPublic(t.Context(), at, "{}", false)
		if (err == nil) != (reader == "*") || err != nil && !strings.Contains(err.Error(), "have a public policy") {
			t.Errorf("bucket readable by %q: got error %v, want a request for a public policy unless the principal is *", reader, err)
		}
	}
}
