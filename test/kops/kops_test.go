//go:build integration

package kops

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	r53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

const (
	name  = "made.example.com"
	image = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"
)

const (
	oneZone    = "--zones=us-east-1a"
	threeZones = "--zones=us-east-1a,us-east-1b,us-east-1c --control-plane-zones=us-east-1a,us-east-1b,us-east-1c"
	public     = "--topology=public"
	private    = "--topology=private --bastion"
	noDNS      = "--dns=none"
	privateDNS = "--dns=private --dns-zone=example.com"
)

// externalKeyStores puts keys and secrets outside the cluster's folder.
const externalKeyStores = "{keyStore: 's3://" + kopstest.Bucket + "/keys/made', secretStore: 's3://" + kopstest.Bucket + "/hidden/'}"

var allClusters = flag.Bool("all-clusters", false, "create every typical cluster, and not only a sample")

// A typicalCluster is defined by the flags of kops create cluster, and by edits to the resulting manifest.
type typicalCluster struct {
	name  string
	flags string
	edits []edit
	// object is an additional YAML document, such as a Kubernetes object for kops to apply to the cluster.
	object string
	// laterEdits are edits that kops accepts only for an existing cluster.
	laterEdits []edit
	// cluster overrides the default cluster name.
	cluster string
}

var clusters = []typicalCluster{
	{name: "public with Cilium", flags: threeZones + " " + public + " --networking=cilium " + noDNS},
	{name: "private with Calico", flags: threeZones + " " + private + " --networking=calico " + privateDNS, edits: []edit{{"Cluster", externalKeyStores}}},
	{name: "one control-plane node", flags: oneZone + " " + public + " --networking=cilium " + privateDNS, object: "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: motd, namespace: default}\ndata: {text: hello}\n", edits: []edit{
		{"Cluster", "{api: {dns: null, loadBalancer: {type: Public}}, iam: {useServiceAccountExternalPermissions: true}, serviceAccountIssuerDiscovery: {discoveryStore: 's3://" + discoveryBucket + "/" + name + "'}}"}, // no class, no provider
	}},
	{name: "mixed instances and spot", flags: threeZones + " " + public + " --networking=cilium " + noDNS, edits: []edit{
		{"Node", "{maxPrice: '0.05', mixedInstancesPolicy: {instances: [t3.large, t3a.large], onDemandBase: 1, onDemandAboveBase: 0, spotAllocationStrategy: capacity-optimized}}"},
	}},
	{name: "service account roles and Karpenter", flags: threeZones + " " + public + " --networking=cilium " + noDNS + " --discovery-store=s3://" + discoveryBucket + "/" + name, edits: []edit{
		{"Cluster", "iam: {serviceAccountExternalPermissions: [{name: web, namespace: default, aws: {policyARNs: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess']}}]}"},
		{"Cluster", "karpenter: {enabled: true}"},
	}, object: "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: pool, labels: {kops.k8s.io/cluster: " + name + "}}\n" +
		"spec: {role: Node, manager: Karpenter, image: 'ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id', subnets: [us-east-1a, us-east-1b]}\n"},
	{name: "graphics processors and gossip", cluster: "made.k8s.local", flags: oneZone + " " + public + " --networking=cilium --dns=private", edits: []edit{
		{"Cluster", "containerd: {nvidiaGPU: {enabled: true}}"},
		{"Node", "{machineType: g4dn.xlarge, containerd: {nvidiaGPU: {enabled: true}}}"},
	}, laterEdits: []edit{{"Cluster", "DisableSubnetTags: true"}}},
}

// selectClusters returns a sample of the typical clusters, or all with -all-clusters. Each takes several runs of kops.
func selectClusters() []typicalCluster {
	switch {
	case *allClusters:
		return clusters
	case testsize.Soak:
		return clusters[:2]
	}
	return clusters[:1]
}

// generateManifest returns the manifest that kops create cluster generates for flags. It sets everything that kops would
// otherwise look up on the internet.
func generateManifest(t testing.TB, w *kopstest.World, flags string) string {
	t.Helper()
	return w.Run(t, append(strings.Fields(flags), "create", "cluster", "--name="+w.Cluster, "--cloud=aws", "--channel=none", "--kubernetes-version=1.35.5",
		"--image="+image, "--control-plane-size=t3.medium", "--node-size=t3.large", "--dry-run", "-o=yaml")...)
}

// A fastClock makes AWS operations that take minutes finish immediately. Otherwise a client that checks too early sleeps for 15
// seconds of real time, as kops does for a load balancer.
type fastClock struct{ *awssim.ScaledClock }

func (c fastClock) AfterFunc(d time.Duration, f func()) {
	if d > time.Minute && d < time.Hour {
		d = 0
	}
	c.ScaledClock.AfterFunc(d, f)
}

func startWorld(t testing.TB) *kopstest.World {
	t.Helper()
	w := kopstest.Start(t, awssim.Config{
		Clock: fastClock{awssim.NewScaledClock(1000)}, Seed: 1, // the same IDs in every run
		Zones: []string{"us-east-1a", "us-east-1b", "us-east-1c", "us-east-1d", "us-east-1e"},
	})
	w.Cluster = name
	createHostedZone(t, w)
	createDiscoveryBucket(t, w)
	return w
}

// createHostedZone creates a private hosted zone, because kops would check the delegation of a public one on the internet.
// Route 53 requires a VPC for the zone, so the function also creates an empty VPC.
func createHostedZone(t testing.TB, w *kopstest.World) {
	t.Helper()
	vpc, err := w.Clients.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("10.99.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Clients.Route53.CreateHostedZone(t.Context(), &route53.CreateHostedZoneInput{
		Name: aws.String("example.com"), CallerReference: aws.String("test"), VPC: &r53types.VPC{VPCId: vpc.Vpc.VpcId, VPCRegion: "us-east-1"},
	}); err != nil {
		t.Fatal(err)
	}
}

const discoveryBucket = "discovery-made"

// createDiscoveryBucket creates the public bucket for the OIDC discovery documents.
func createDiscoveryBucket(t testing.TB, w *kopstest.World) {
	t.Helper()
	bucket := discoveryBucket
	policy := `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::` + bucket + `/*"}]}`
	if _, err := w.Clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Clients.S3.DeletePublicAccessBlock(t.Context(), &s3.DeletePublicAccessBlockInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Clients.S3.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: &policy}); err != nil {
		t.Fatal(err)
	}
}

func TestKopsCreatedClusterHasEmptyPlan(t *testing.T) {
	for i, c := range selectClusters() {
		t.Run(c.name, func(t *testing.T) {
			w := startWorld(t)
			startFakeInternet(t, w)
			w.Cluster = cmp.Or(c.cluster, name)
			manifest := applyEdits(t, generateManifest(t, w, c.flags), c.edits)
			w.CreateCluster(t, w.Cluster, manifest+c.object)
			checkKopsHasNoChanges(t, w)
			checkAdoption(t, w, manifest+c.object)
			if c.laterEdits != nil {
				w.Run(t, "replace", "-f", tempFile(t, []byte(applyEdits(t, manifest, c.laterEdits))))
				w.Run(t, "update", "cluster", "--name="+w.Cluster, "--yes", "--create-kube-config=false")
				checkAdoption(t, w, applyEdits(t, manifest, c.laterEdits)+c.object)
			}
			if i == 0 { // only once, because deletion takes as long as the rest of the test
				w.Run(t, "delete", "cluster", "--name="+name, "--yes")
			}
		})
	}
}

// handwritten has YAML that kops reads but never writes.
const handwritten = `---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: web
  namespace: shop
  labels: {kops.k8s.io/cluster: ` + name + `, team: }
spec:
  role: Node
  image: ` + image + `
  machineType: t3.large
  subnets: [us-east-1a]
  minSize: 1.0
  maxSize: 010
  rootVolumeSize: 1e2
  detailedInstanceMonitoring: y
  kubelet:
  nodeLabels: &labels {tier: web, since: 2026-01-02, on: call, spot: }
  cloudLabels:
    k8s.io/cluster-autoscaler/enabled:
    tier: overridden
    <<: *labels
  additionalUserData:
  - name: hello.sh
    type: text/x-shellscript
    content: |
      echo hello
---
apiVersion: v1
kind: ConfigMap
metadata: {name: motd, namespace: default}
immutable: n
data: {text: !!binary aGk=, empty: }
`

func TestKopsClusterFromHandwrittenYAMLHasEmptyPlan(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	source := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS) + handwritten
	w.CreateCluster(t, name, source)

	checkAdoption(t, w, source)
}

// A plan reads no secret. Even so, instances must get the digest of the API servers' encryption config, and Cilium must get its
// keys.
func TestKopsAndQuorateAgreeOnEncryptionSecrets(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	const encryption = "kind: EncryptionConfiguration\napiVersion: apiserver.config.k8s.io/v1\nresources: [{resources: [secrets], providers: [{identity: {}}]}]\n"
	manifest := applyEdits(t, generateManifest(t, w, threeZones+" "+public+" --networking=cilium "+noDNS), []edit{
		{"Cluster", "{encryptionConfig: true, networking: {cilium: {enableEncryption: true}}, DisableSubnetTags: true}"}, {"Cluster", externalKeyStores}, {"Master", "compressUserData: true"},
	}) + "---\napiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata: {name: admin, labels: {kops.k8s.io/cluster: " + name + "}}\nspec: {publicKey: " + publicKey + "}\n"
	const key = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef01234567" // long enough for kops to break the line
	setKey := func(number string) {
		w.Run(t, "create", "secret", "ciliumpassword", "-f", write("keys.yaml", "keys: "+number+" rfc4106(gcm(aes)) "+key+" 128\n"), "--name="+name, "--force")
	}
	w.Run(t, "create", "-f", write("cluster.yaml", manifest))
	w.Run(t, "create", "secret", "encryptionconfig", "-f", write("secret.yaml", encryption), "--name="+name)
	setKey("3")
	reconcile := newReconcileFunc(t, w, manifest)
	reconcileUntilConverged(t, reconcile)
	checkKopsHasNoChanges(t, w)

	setKey("4")
	if p := planFromStore(t, w, name); p.Plan.Empty() || strings.Contains(fmt.Sprintf("%v", p), key) {
		t.Errorf("want a non-empty plan that does not contain the Cilium key, got %d changes", len(p.Plan.Changes))
	}
	reconcileUntilConverged(t, reconcile)
	checkKopsHasNoChanges(t, w)
	setKey("5") // this time kops writes the key

	w.Run(t, "create", "secret", "encryptionconfig", "-f", write("other.yaml", encryption+"# of another day\n"), "--name="+name, "--force")
	if reconcile() { // publishes the digest
		t.Error("plan is empty after the encryption config was replaced, want changes")
	}
	if pendingKopsChanges(t, w) == "" {
		t.Error("kops reports no changes after the encryption config was replaced, so there is nothing to compare")
	}
	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
	for _, c := range planFromStore(t, w, name).Plan.Changes {
		if len(c.Fields) == 1 && c.Has("etcdSetup") {
			continue // kops's version lacks only our description, which no instance reads
		}
		if c.Ref.Kind == topology.KindStoreFile || c.Ref.Kind == topology.KindStoreSecret || c.Ref.Kind == topology.KindLaunchTemplate || c.Ref.Kind == topology.KindSubnet {
			t.Errorf("kops wrote a different node configuration than Quorate wants: %s %s %v", c.Effect, c.Ref, c.Fields)
		}
	}
}
