//go:build integration

package scenario

import (
	"context"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// A refusalCase is an edit that the plan refuses on one kind of cluster, and what a user does next.
type refusalCase struct {
	name    string
	cluster string
	// inAWS, if set, is what has happened in the region before the edit.
	inAWS   func(*testing.T, *sim)
	edit    string
	message condition.MessageID
	remedy  string
	// follow has the manifests of the commits that follow the remedy, or its way to the goal.
	follow []string
	// followInAWS, if set, is what the remedy asks for outside Git.
	followInAWS func(*testing.T, *sim)
	// deadEnd, if set, is an obvious alternative. The remedy does not offer it, because it is refused too.
	deadEnd string
}

func TestTheRemedyOfARefusalIsAccepted(t *testing.T) {
	t.Parallel()
	for _, test := range listRefusalCases() {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, test.run)
		})
	}
}

func (test refusalCase) run(t *testing.T) {
	sim := newBareSimWithCluster(t, test.cluster)
	if test.inAWS != nil {
		test.inAWS(t, sim)
	}

	refusals := listRefusals(t, sim, test.edit)
	i := slices.IndexFunc(refusals, func(c condition.Condition) bool { return c.Is(test.message) })
	if i < 0 {
		t.Fatalf("the edit is refused for %v, want %s", refusals, test.message)
	}
	if got, _, _ := strings.Cut(refusals[i].Remedy(), "; to "); got != test.remedy {
		t.Errorf("remedy = %q, want %q before the way to the goal", got, test.remedy)
	}

	if test.deadEnd != "" {
		refusals := listRefusals(t, sim, test.deadEnd)
		if len(refusals) == 0 {
			t.Error("the dead end is accepted, so the remedy may offer it")
		}
		t.Logf("refusals of the dead end: %v", refusals)
	}

	if test.followInAWS != nil {
		test.followInAWS(t, sim)
	}
	for i, manifest := range test.follow {
		// These instances run no software, so they cannot roll. A new cluster stands for the result of the previous commit.
		if i > 0 {
			sim = newBareSimWithCluster(t, test.follow[i-1])
		}
		(&serviceProcess{region: sim.region}).backUpEtcd(t, manifest)
		if refusals := listRefusals(t, sim, manifest); len(refusals) > 0 {
			t.Errorf("commit %d of the remedy is refused for %v", i+1, refusals)
		}
	}
}

func TestWhatTheManifestsShowToBeWrongIsRefused(t *testing.T) {
	t.Parallel()
	single := withSingleControlPlaneNode(edited(small, "cilium: {}", "calico: {}", "v1.34.2", "v1.36.1"))

	for name, test := range map[string]struct{ edit, want string }{
		"a minor version above that of kops": {
			edit: edited(single, "v1.36.1", "v1.37.0"),
			want: "does not support Kubernetes 1.37",
		},
		"a control plane without a way to the internet": {
			edit: edited(single, "  maxSize: 1\n", "  maxSize: 1\n  associatePublicIp: false\n"),
			want: "set quorate.dev/confirm: network-",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				refusals := listRefusals(t, newBareSimWithCluster(t, single), test.edit)
				if len(refusals) != 1 || !strings.Contains(refusals[0].String(), test.want) {
					t.Errorf("refusals = %v, want one with %q", refusals, test.want)
				}
			})
		})
	}
}

func listRefusalCases() []refusalCase {
	const (
		class        = "      class: Network\n"
		subnetA      = "  - name: us-east-1a\n    cidr: 172.20.32.0/19\n    type: Public\n    zone: us-east-1a\n"
		subnetC      = "  - name: us-east-1c\n    cidr: 172.20.96.0/19\n    type: Public\n    zone: us-east-1c\n"
		pinned       = "      subnets: [{name: us-east-1a}, {name: us-east-1b}, {name: us-east-1c}]\n"
		certificate  = "      sslCertificate: arn:aws:acm:us-east-1:123456789012:certificate/1\n"
		policy       = "      sslPolicy: ELBSecurityPolicy-2016-08\n"
		oldIssuer    = "https://api.internal.ha.example.com"
		newIssuer    = "https://issuer.example.com"
		bucketIssuer = "https://" + discoveryBucket + ".s3.us-east-1.amazonaws.com/oidc"
		discovery    = "serviceAccountIssuerDiscovery: {discoveryStore: 's3://" + discoveryBucket + "/oidc', enableAWSOIDCProvider: true}"
	)
	withSpec := func(manifest, line string) string { return edited(manifest, "  channel:", "  "+line+"\n  channel:") }
	withBalancer := func(manifest, lines string) string { return edited(manifest, class, class+lines) }
	withoutDNS := func(manifest string) string {
		return edited(manifest, "dns:\n      type: Public", "dns:\n      type: None", "  masterPublicName: api.ha.example.com\n", "")
	}
	withGossip := func(manifest string) string {
		return edited(manifest, "  masterPublicName: api.ha.example.com\n", "", "ha.example.com", "ha.k8s.local")
	}
	withClassic := func(manifest string) string { return edited(manifest, "class: Network", "class: Classic") }
	withInternalAPI := func(manifest string) string {
		manifest = edited(manifest, "      type: Public\n  channel", "      type: Internal\n  channel")
		return withSubnetEntry(manifest, "name: inner, cidr: 172.20.128.0/24, type: Private, egress: External")
	}
	withControlPlaneIn := func(manifest, subnet string) string {
		return edited(manifest, "  maxSize: 1\n  subnets:\n  - us-east-1a\n", "  maxSize: 1\n  subnets:\n  - "+subnet+"\n")
	}
	withVolumeSize := func(manifest, size string) string {
		return edited(manifest, "    - name: a\n", "    - name: a\n      volumeSize: "+size+"\n")
	}
	withEtcdVersion := func(manifest, version string) string {
		return edited(manifest, "    etcdMembers:\n", "    version: "+version+"\n    etcdMembers:\n")
	}
	withVersion := func(manifest, version string) string { return edited(manifest, "v1.34.2", version) }
	withStop := func(manifest string) string {
		return edited(withAllowDowntime(manifest), "minSize: 1\n  maxSize: 1", "minSize: 0\n  maxSize: 0", "minSize: 3\n  maxSize: 6", "minSize: 0\n  maxSize: 0")
	}
	retagVolume := func(value string) func(*testing.T, *sim) {
		return func(t *testing.T, sim *sim) {
			volume := itemsByName(sim, "volume")["a.etcd-main."+clusterName]
			newOperator(t, sim).tag(volume.ID, topology.Tags{topology.TagEtcdPrefix + "main": value})
		}
	}

	// Cilium's addon needs a secret, which previewKops does not generate.
	triple := edited(small, "cilium: {}", "calico: {}")
	single := withSingleControlPlaneNode(triple)
	singleLarge := edited(single, "t3.medium\n  minSize: 1", "m5.large\n  minSize: 1")
	gossip := withGossip(single)
	noBalancer := edited(single, "    loadBalancer:\n"+class+"      type: Public\n", "    dns: {}\n")
	bastion := withBalancer(withSingleControlPlaneNode(edited(withBastion(), "cilium: {}", "calico: {}")), pinned)
	internalBastion := edited(withSubnetEntry(bastion, "name: inner, cidr: 172.20.128.0/24, type: Private, egress: External"),
		"bastion: {}", "bastion: {loadBalancer: {type: Internal}}")
	const laterSubnet = "name: us-east-1a2, cidr: 172.20.128.0/19, type: Public"
	earlySubnet := withSubnetEntry(single, "name: early, cidr: 172.20.128.0/19, type: Utility")
	withoutZoneC := edited(single, subnetC, "", "  - us-east-1c\n", "")

	karpenter := withSpec(withSpec(single, discovery), "karpenter: {enabled: true}")
	karpenter = edited(karpenter, "allowContainerRegistry: true", "useServiceAccountExternalPermissions: true")
	pool := edited(single[strings.LastIndex(single, "---\n"):], ": nodes\n", ": batch\n", "  minSize: 3\n  maxSize: 6\n", "  manager: Karpenter\n")

	const groupHeader = "kind: InstanceGroup\nmetadata:\n  name: master-us-east-1"
	groupB := triple[strings.Index(triple, groupHeader+"b"):strings.Index(triple, groupHeader+"c")]
	groupD := edited(groupB, "master-us-east-1b", "master-d", "  - us-east-1b\n", "  - us-east-1c\n")

	// The members b and c swap their groups in etcd main, but not in events.
	const membersBC = "b\n      encryptedVolume: true\n    - name: c\n      instanceGroup: master-us-east-1c\n      encryptedVolume: true\n  - name: events"
	swappedMembers := edited(triple, membersBC, "c"+edited(membersBC[1:], "east-1c", "east-1b"))
	const togetherRemedy = "in etcdMembers, give all of them an instanceGroup in one zone: either master-us-east-1b with other subnets, or a new InstanceGroup that replaces it"

	const subnetsRemedy = "keep the subnets that it has now, and list them in api.loadBalancer.subnets, each with the privateIPv4Address or allocationId that it had, if any"
	const bastionRemedy = "keep that subnet, its type and the control plane's subnets, and give a new subnet in its zone the same type and a name that sorts later"
	issuerRemedy := func(issuer string) string {
		return "add " + issuer + " to kubeAPIServer.additionalServiceAccountIssuers first, and swap it with " + oldIssuer + " when all API servers have it"
	}
	const tlsRemedy = "remove sslCertificate and sslPolicy from api.loadBalancer"

	return []refusalCase{{
		name:    "a gossip cluster cannot migrate to change the type of a Classic load balancer",
		cluster: withClassic(gossip),
		edit:    withInternalAPI(withClassic(gossip)),
		message: condition.ClassicImmutable,
		remedy:  "undo your edit of api.loadBalancer.type",
		deadEnd: withInternalAPI(gossip),
	}, {
		name:    "a Classic load balancer gets another type by its migration",
		cluster: withClassic(single),
		edit:    withInternalAPI(withClassic(single)),
		message: condition.ClassicImmutable,
		remedy:  "undo your edit of api.loadBalancer.type",
		follow:  []string{withInternalAPI(single)},
	}, {
		name:    "a bastion becomes internal in two commits",
		cluster: bastion,
		edit:    internalBastion,
		message: condition.BastionScheme,
		remedy:  "remove topology.bastion and the bastion's InstanceGroup in one commit, and add them again with the new type once that is applied",
		follow:  []string{withBalancer(single, pinned), internalBastion},
	}, {
		name:    "a gossip cluster cannot get DNS records",
		cluster: withClassic(gossip),
		edit:    gossip,
		message: condition.ClassicWithoutDNS,
		remedy:  "undo your edits of api.loadBalancer.class and topology.dns",
		deadEnd: edited(gossip, "dns:\n      type: Public", "dns:\n      type: Private"),
	}, {
		name:    "a Classic load balancer needs its DNS records back",
		cluster: withClassic(single),
		edit:    withoutDNS(single),
		message: condition.ClassicWithoutDNS,
		remedy:  "undo your edits of api.loadBalancer.class and topology.dns",
		deadEnd: withClassic(withoutDNS(single)),
	}, {
		name:    "the subnet of a load balancer cannot be replaced by another",
		cluster: single,
		edit:    edited(single, "172.20.96.0/19", "172.20.128.0/19"),
		message: condition.SubnetImmutable,
		remedy:  "undo your edit of its cidr in subnets",
		follow:  []string{edited(withSubnetEntry(withBalancer(single, pinned), laterSubnet), "  - us-east-1a\n  - us-east-1b\n", "  - us-east-1a2\n  - us-east-1b\n")},
		deadEnd: edited(single, "172.20.96.0/19", "172.20.128.0/19", "- name: us-east-1c", "- name: us-east-1c2", "- us-east-1c\n", "- us-east-1c2\n"),
	}, {
		name:    "the API's load balancer stays out of a new subnet",
		cluster: single,
		edit:    earlySubnet,
		message: condition.LoadBalancerSubnets,
		remedy:  subnetsRemedy,
		follow:  []string{withBalancer(earlySubnet, pinned)},
	}, {
		name:    "a Classic load balancer stays out of a new subnet",
		cluster: withClassic(single),
		edit:    withClassic(earlySubnet),
		message: condition.LoadBalancerSubnets,
		remedy:  subnetsRemedy,
		follow:  []string{withClassic(withBalancer(earlySubnet, pinned))},
	}, {
		name:    "the API's load balancer cannot list a subnet that was removed",
		cluster: single,
		edit:    withoutZoneC,
		message: condition.LoadBalancerSubnets,
		remedy:  subnetsRemedy,
		follow:  []string{withBalancer(edited(single, "  - us-east-1c\n", ""), pinned)},
		deadEnd: withBalancer(withoutZoneC, pinned),
	}, {
		name:    "the bastion's load balancer follows the control plane, whatever the name of its subnet",
		cluster: bastion,
		edit:    withControlPlaneIn(withSubnetEntry(bastion, "name: early, cidr: 172.20.128.0/19, type: Public"), "early"),
		message: condition.BastionSubnets,
		remedy:  bastionRemedy,
		follow:  []string{withSubnetEntry(bastion, laterSubnet)},
		deadEnd: withControlPlaneIn(withSubnetEntry(bastion, laterSubnet), "us-east-1a2"),
	}, {
		name:    "the only subnet of the control plane cannot be removed to free its range",
		cluster: noBalancer,
		edit:    edited(noBalancer, "- name: us-east-1a", "- name: other", "- us-east-1a\n", "- other\n"),
		message: condition.RangeNotFreeYet,
		remedy:  "choose a free CIDR",
		follow:  []string{edited(noBalancer, "- name: us-east-1a", "- name: other", "- us-east-1a\n", "- other\n", "172.20.32.0/19", "172.20.128.0/19")},
		deadEnd: withControlPlaneIn(edited(noBalancer, subnetA, "", "  - us-east-1a\n  - us-east-1b\n", "  - us-east-1b\n"), "us-east-1b"),
	}, {
		name:    "a range that overlaps the VPC's cannot be added to it",
		cluster: single,
		edit:    edited(single, "172.20.0.0/16", "172.20.0.0/17"),
		message: condition.VPCRangeImmutable,
		remedy:  "undo your edit of networkCIDR",
		follow:  []string{withSpec(single, "additionalNetworkCIDRs: [172.21.0.0/16]")},
		deadEnd: withSpec(single, "additionalNetworkCIDRs: [172.20.0.0/17]"),
	}, {
		name:    "the pod range cannot outgrow nonMasqueradeCIDR",
		cluster: single,
		edit:    withSpec(single, "podCIDR: 100.100.0.0/16"),
		message: condition.PodRangeMoved,
		remedy:  "set podCIDR: 100.96.0.0/11",
		follow:  []string{withSpec(single, "podCIDR: 100.96.0.0/11")},
		deadEnd: withSpec(single, "podCIDR: 100.0.0.0/9"),
	}, {
		name:    "a TLS policy cannot stay without its certificate",
		cluster: withoutDNS(single),
		edit:    withBalancer(withoutDNS(single), certificate+policy),
		message: condition.WorkersBehindTLS,
		remedy:  tlsRemedy,
		deadEnd: withBalancer(withoutDNS(single), policy),
	}, {
		name:    "a gossip cluster cannot use a hosted zone to get a certificate",
		cluster: gossip,
		edit:    withBalancer(gossip, certificate),
		message: condition.WorkersBehindTLS,
		remedy:  tlsRemedy,
		deadEnd: withSpec(withBalancer(gossip, certificate), "dnsZone: example.com"),
	}, {
		name:    "the issuer changes in two commits",
		cluster: single,
		edit:    withSpec(single, "kubeAPIServer: {serviceAccountIssuer: '"+newIssuer+"'}"),
		message: condition.IssuerChanged,
		remedy:  issuerRemedy(newIssuer),
		follow: []string{
			withSpec(single, "kubeAPIServer: {additionalServiceAccountIssuers: ['"+newIssuer+"']}"),
			withSpec(single, "kubeAPIServer: {serviceAccountIssuer: '"+newIssuer+"', additionalServiceAccountIssuers: ['"+oldIssuer+"']}"),
		},
	}, {
		name:    "a discovery store becomes the issuer in two commits",
		cluster: single,
		edit:    withSpec(single, discovery),
		message: condition.IssuerChanged,
		remedy:  issuerRemedy(bucketIssuer),
		follow: []string{
			withSpec(single, "kubeAPIServer: {additionalServiceAccountIssuers: ['"+bucketIssuer+"']}"),
			withSpec(withSpec(single, discovery), "kubeAPIServer: {additionalServiceAccountIssuers: ['"+oldIssuer+"']}"),
		},
	}, {
		name:    "a Kubernetes version needs its patch number",
		cluster: withVersion(single, "v1.35.1"),
		edit:    single,
		message: condition.KubernetesDowngrade,
		remedy:  "set kubernetesVersion back to 1.35.1",
		follow:  []string{withVersion(single, "1.35.1")},
		deadEnd: withVersion(single, "'1.35'"),
	}, {
		name:    "etcd keeps the version that kops chose",
		cluster: single,
		edit:    withEtcdVersion(single, "3.5.21"),
		message: condition.EtcdVersionSkips,
		remedy:  "set version: 3.6.12 for events in etcdClusters",
		follow:  []string{withEtcdVersion(single, "3.6.12")},
	}, {
		name:    "the only etcd member cannot keep its name in another zone",
		cluster: single,
		edit:    edited(single, "- name: a\n", "- name: b\n"),
		message: condition.EtcdMemberRenamed,
		remedy:  "keep name: a in etcdMembers",
		deadEnd: withControlPlaneIn(single, "us-east-1b"),
	}, {
		name:        "no commit repairs the tag of an etcd volume",
		cluster:     single,
		inAWS:       retagVolume("z/a"),
		edit:        single,
		message:     condition.EtcdVolumeReassigned,
		remedy:      "restore the volume's tags Name and k8s.io/etcd/* in EC2",
		followInAWS: retagVolume("a/a"),
		follow:      []string{single},
		deadEnd:     triple,
	}, {
		name:    "the only etcd volume can grow",
		cluster: single,
		edit:    withVolumeSize(single, "10"),
		message: condition.VolumeShrinks,
		remedy:  "set volumeSize in etcdMembers to at least the volume's current size",
		follow:  []string{withVolumeSize(single, "30")},
	}, {
		name:    "the members of a node move with their group",
		cluster: triple,
		edit:    swappedMembers,
		message: condition.MembersMoveTogether,
		remedy:  togetherRemedy,
		follow:  []string{edited(triple, "  maxSize: 1\n  subnets:\n  - us-east-1b\n", "  maxSize: 1\n  subnets:\n  - us-east-1c\n")},
	}, {
		name:    "the members of a node move to a group that replaces theirs",
		cluster: triple,
		edit:    swappedMembers,
		message: condition.MembersMoveTogether,
		remedy:  togetherRemedy,
		follow:  []string{edited(triple, groupB, groupD, "instanceGroup: master-us-east-1b", "instanceGroup: master-d")},
		deadEnd: edited(triple, groupB, groupB+groupD, "instanceGroup: master-us-east-1b", "instanceGroup: master-d"),
	}, {
		name:    "a member is not replaced after the stop either",
		cluster: withStop(triple),
		edit:    withVolumeSize(withStop(triple), "10"),
		message: condition.MemberReplacementMixed,
		remedy:  "replace the member in a commit of its own, while the cluster runs",
		follow:  []string{triple, withVolumeSize(triple, "10")},
	}, {
		name:    "a stopped cluster is upgraded after its start",
		cluster: withStop(triple),
		edit:    withVersion(withStop(triple), "v1.35.1"),
		message: condition.StoppedCannotChange,
		remedy:  "make this change before you stop the cluster, or after you have started it again",
		follow:  []string{triple, withVersion(triple, "v1.35.1")},
	}, {
		name:    "a running cluster is upgraded before its stop",
		cluster: single,
		edit:    withVersion(withStop(single), "v1.35.1"),
		message: condition.StoppedCannotChange,
		remedy:  "make this change before you stop the cluster, or after you have started it again",
		follow:  []string{withVersion(single, "v1.35.1"), withVersion(withStop(single), "v1.35.1")},
	}, {
		name:    "a control plane of spot instances loses its policy",
		cluster: onSpot(single, "Master"),
		edit:    edited(onSpot(single, "Master"), "onDemandAboveBase: 0", "onDemandAboveBase: 100"),
		message: condition.SpotControlPlane,
		remedy:  "undo your edit of onDemandBase and onDemandAboveBase in its mixedInstancesPolicy, or remove that policy",
		follow:  []string{single},
	}, {
		name:    "the only control-plane node cannot follow an instance type to another zone",
		cluster: single,
		inAWS: func(_ *testing.T, sim *sim) {
			sim.region.SetUnoffered(awssim.Offer{Type: "m5.large", Zone: "us-east-1a"})
		},
		edit:    singleLarge,
		message: condition.TypeNotOffered,
		remedy:  "choose another machineType",
		follow:  []string{edited(singleLarge, "m5.large", "c5.large")},
		deadEnd: withControlPlaneIn(singleLarge, "us-east-1b"),
	}, {
		name:    "a group of Karpenter gains a minimum under a new name",
		cluster: karpenter + pool,
		edit:    karpenter + pool + "  minSize: 1\n",
		message: condition.NodePoolModeChanged,
		remedy:  "rename the group in the same commit",
		follow:  []string{karpenter + edited(pool, ": batch\n", ": static\n") + "  minSize: 1\n"},
	}}
}

// edited returns the manifest with each old text replaced by the new one that follows it. Each old text must occur.
func edited(manifest string, oldAndNew ...string) string {
	for pair := range slices.Chunk(oldAndNew, 2) {
		if !strings.Contains(manifest, pair[0]) {
			panic("the manifest has no " + pair[0])
		}
		manifest = strings.ReplaceAll(manifest, pair[0], pair[1])
	}
	return manifest
}

// listRefusals returns why validation, kops or the plan refuses the manifest.
func listRefusals(t *testing.T, sim *sim, manifest string) (refusals []condition.Condition) {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) == 0 {
		return []condition.Condition{condition.Of(condition.ManifestRefused, "why", problems)}
	}

	planned, err := newProcessWithAllFiles(t, sim).planner(t, clusters[0]).Plan(t.Context(), clusters[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range planned.Plan.Forbidden() {
		refusals = append(refusals, change.Reason)
	}
	return refusals
}

// previewKops renders all of kops's files, with placeholders for the keys. No instance can boot from them, and kops accepts
// any version of etcd.
type previewKops struct{ bootfiles.Renderer }

func (k previewKops) Render(ctx context.Context, version string, r rendering.Request) (rendering.Result, error) {
	return k.Renderer.Render(ctx, version, rendering.Request{
		Sketch:     true,
		WithFiles:  !r.Sketch,
		Manifests:  r.Manifests,
		StateStore: r.StateStore,
		Account:    r.Account,
		HostedZone: r.HostedZone,
	})
}

func newProcessWithAllFiles(t *testing.T, sim *sim) *serviceProcess {
	t.Helper()
	proc := &serviceProcess{region: sim.region}
	clients := proc.clients(t, "us-east-1")
	proc.kops = bootfiles.TopologyBuilder{
		Renderer: previewKops{sketchtest.New(t)},
		Stores:   kopsstore.NewBuckets("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return clients, nil }),
		Account: func(context.Context) (bootfiles.Account, error) {
			return bootfiles.Account{ID: "123456789012", Partition: "aws"}, nil
		},
	}
	return proc
}

const discoveryBucket = "discovery"

// addDiscoveryBucket creates a public bucket for the documents of a service account issuer.
func addDiscoveryBucket(t *testing.T, sim *sim) {
	t.Helper()
	const policy = `{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::discovery/*"}]}`
	sim.region.AddBucket(discoveryBucket)

	o := newOperator(t, sim)
	_, err := o.S3.DeletePublicAccessBlock(t.Context(), &s3.DeletePublicAccessBlockInput{Bucket: new(discoveryBucket)})
	o.must(err)
	_, err = o.S3.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: new(discoveryBucket), Policy: new(policy)})
	o.must(err)
}

// savedBareClusters maps a manifest to its *savedCluster.
var savedBareClusters gosync.Map

// newBareSimWithCluster is like [newSimWithCluster], with all of kops's files, and instances that run no software.
func newBareSimWithCluster(t *testing.T, manifest string) *sim {
	t.Helper()
	entry, _ := savedBareClusters.LoadOrStore(manifest, new(savedCluster))
	saved := entry.(*savedCluster)
	saved.mu.Lock()
	defer saved.mu.Unlock()

	if saved.region == nil {
		builder := newBareSim(t, "us-east-1")
		addDiscoveryBucket(t, builder)
		proc := newProcessWithAllFiles(t, builder)
		proc.reconcileUntil(t, builder, manifest, isCreated)
		proc.stop()
		advance(10 * time.Minute) // its load balancer may still be provisioning

		region, err := builder.region.Save()
		if err != nil {
			t.Fatal(err)
		}
		saved.region = region
		saved.at = time.Now()
	}

	advance(time.Until(saved.at))
	sim := newBareSim(t, "us-east-1")
	if err := sim.region.Restore(saved.region); err != nil {
		t.Fatal(err)
	}
	return sim
}

func TestAControlPlaneGivesUpTheInternetWithAConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		manifest := edited(small, "  maxSize: 1\n", "  maxSize: 1\n  associatePublicIp: false\n")

		n.commitManifest(manifest, "no public addresses")
		id := n.awaitRequest(confirm.SwitchNetwork)
		n.reconcileForMinutes(5)
		n.wantVersions("1 [1]", "1 [1]", "1 [1]", "1 [1 1 1]")

		n.commitManifest(withConfirmation(manifest, id), "confirm")
		n.until("the control plane has rolled", 3*time.Hour, n.isConverged)
		n.wantVersions("2 [2]", "2 [2]", "2 [2]", "1 [1 1 1]")
	})
}
