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

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/topology"
)

func aStoreFile(path, content string) topology.StoreFile {
	return topology.StoreFile{Path: path, Content: content, Ownership: topology.Owned}
}

func TestAStoreFileIsMadeChangedAndRemoved(t *testing.T) {
	inEveryWorld(t, func(t *testing.T, w *world) {
		w.withStore(t)
		w.create(t, aStoreFile("instancegroup/nodes", "a: 1"))
		w.update(t, aStoreFile("instancegroup/nodes", "a: 2"))
		if text := w.stored(t, testCluster+"/instancegroup/nodes"); text != "a: 2" {
			t.Errorf("the file is %q", text)
		}
		w.remove(t, aStoreFile("instancegroup/nodes", ""))
		if text := w.stored(t, testCluster+"/instancegroup/nodes"); text != "" {
			t.Errorf("left behind: %q", text)
		}
	})
}

func TestAChannelThatIsWrittenWithKarpentersAddonHasTheHashOfCiliumsKeys(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	hash := func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
	w.create(t, aStoreFile(topology.CiliumPassword, `{"Data": "a2V5czogcmVhbA=="}`)) // keys: real
	addon := aStoreFile("addons/karpenter.sh/a.yaml", "a: 1")
	addon.IPsecAddon, addon.With = topology.NoIPsecKeys, []topology.BootFile{{Path: topology.BootstrapChannel, Content: hash(topology.NoIPsecKeys)}}
	w.create(t, addon)
	if got, want := w.stored(t, testCluster+"/"+topology.BootstrapChannel), hash("stringData:\n  keys: real\n"); got != want {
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

func TestWhatIsNotKnownYetWaits(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	_, group := w.surroundings(t)
	template := aLaunchTemplate(group)
	w.create(t, template)
	pending := template
	pending.UserData, pending.UserDataPending = "", "the load balancer has no address"
	file := aStoreFile("config", "")
	file.Pending = "keys are not made"
	row := kindHandlers(w.env)
	_, unmade := row[topology.KindLaunchTemplate].create(t.Context(), pending, w.ids)
	_, changed := row[topology.KindLaunchTemplate].update(t.Context(), w.change(t, pending), w.ids)
	_, unwritten := row[topology.KindStoreFile].create(t.Context(), file, w.ids)
	for reason, err := range map[string]error{"the load balancer has no address": errors.Join(unmade, changed), file.Pending: unwritten} {
		if wait, waits := errors.AsType[*condition.WaitError](err); !waits || wait.Reason.String() != "its content is not known yet: "+reason || !wait.Idle {
			t.Errorf("got %v, want to wait as %s", err, reason)
		}
	}
}

// maker makes keys and counts how often it is asked.
type maker struct{ asked [][]string }

func (m *maker) Make(_ context.Context, paths []string) (map[string]string, error) {
	m.asked = append(m.asked, slices.Clone(paths))
	made := map[string]string{}
	for _, path := range paths {
		made[path] = aKeyset("new " + path)
	}
	return made, nil
}

func TestSecretsAreMadeOnceAndNeverOverwritten(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	if _, err := w.env.clients.S3.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: aws.String("state"), Key: aws.String(testCluster + "/secrets/kube"), Body: strings.NewReader("old"),
	}); err != nil {
		t.Fatal(err)
	}
	// The plan was made before somebody else wrote the second one.
	var plan diff.Plan
	secrets := map[string]string{"secrets/admin": aKeyset("new secrets/admin"), "secrets/kube": "old"}
	for _, path := range slices.Sorted(maps.Keys(secrets)) {
		secret := topology.StoreSecret{Path: path, Ownership: topology.Owned}
		plan.Changes = append(plan.Changes, diff.Change{Ref: secret.Ref(), Effect: diff.Create, Want: secret})
	}
	keys := &maker{}
	client := New(Config{Clients: w.env.clients, Cluster: testCluster, Keys: keys.Make, Plan: plan, Bindings: w.ids})
	for _, c := range plan.Changes {
		if err := client.Create(t.Context(), c.Want); err != nil {
			t.Fatal(err)
		}
	}
	if len(keys.asked) != 1 {
		t.Errorf("asked %v", keys.asked)
	}
	for path, want := range secrets {
		if got := w.stored(t, testCluster+"/"+path); got != want {
			t.Errorf("%s is %q, want %q", path, got, want)
		}
	}
}

// aKeyset is the document of one with a key of that name.
func aKeyset(id string) string {
	return fmt.Sprintf("apiVersion: kops.k8s.io/v1alpha2\nkind: Keyset\nmetadata:\n  name: x\nspec:\n  keys:\n  - id: %[1]q\n    privateMaterial: hidden\n    publicMaterial: shown\n  primaryId: %[1]q\n  type: Keypair\n", id)
}

// A run can be cut off between the two files, and somebody else can have made the keyset.
func TestTheCertificatesOfAKeysetArePublished(t *testing.T) {
	for there, want := range map[string]string{"": "new pki/private/kubernetes-ca/keyset.yaml", "kubernetes-ca": "cut off", "ca": "of an old kops"} {
		t.Run("there is "+cmp.Or(there, "none"), func(t *testing.T) {
			w := simulatedWorld(t, testRegion).withStore(t)
			w.env.secrets = &secretGenerator{generate: new(maker).Make}
			secret := topology.StoreSecret{Path: "pki/private/kubernetes-ca/keyset.yaml", Ownership: topology.Owned}
			if there != "" {
				w.create(t, aStoreFile("pki/private/"+there+"/keyset.yaml", aKeyset(want)))
			}
			w.create(t, secret)
			out, err := w.env.clients.S3.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: aws.String("state"), Key: aws.String(testCluster + "/" + secret.Path)})
			if err != nil {
				t.Fatal(err)
			}
			half := w.stored(t, kopskeys.PublicPath(testCluster, "kubernetes-ca", *out.ETag))
			if !strings.Contains(half, "shown") || !strings.Contains(half, want) || strings.Contains(half, "hidden") {
				t.Errorf("published was\n%s", half)
			}
			if keyset := w.stored(t, testCluster+"/"+secret.Path); keyset != aKeyset(want) {
				t.Errorf("the keyset is\n%s", keyset)
			}
		})
	}
}

func TestABucketThatTakesNoACLsNeedsAPublicPolicyForAnIssuer(t *testing.T) {
	api, at := simulatedWorld(t, testRegion).env.clients.S3, s3Path{"issuer", "openid/v1/jwks"}
	_, made := api.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &at.bucket})
	_, opened := api.DeletePublicAccessBlock(t.Context(), &s3.DeletePublicAccessBlockInput{Bucket: &at.bucket})
	if err := errors.Join(made, opened); err != nil {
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
			t.Errorf("readable by %q: %v", reader, err)
		}
	}
}
