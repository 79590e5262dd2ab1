package topology

import (
	"cmp"
	"slices"
	"strings"
)

// A Kind is a resource type, written as lower-case words joined by dashes. It is the first part of a [Ref], and appears in
// plans and logs.
type Kind string

// The kinds of resources in a topology.
const (
	KindDHCPOptions       Kind = "dhcp-options"
	KindVPC               Kind = "vpc"
	KindVPCCIDR           Kind = "vpc-cidr"
	KindInternetGateway   Kind = "internet-gateway"
	KindEgressOnlyGateway Kind = "egress-only-internet-gateway"
	KindSubnet            Kind = "subnet"
	KindElasticIP         Kind = "elastic-ip"
	KindNATGateway        Kind = "nat-gateway"
	KindRouteTable        Kind = "route-table"
	KindSecurityGroup     Kind = "security-group"
	KindSecurityGroupRule Kind = "security-group-rule"
	KindOIDCProvider      Kind = "oidc-provider"
	KindIAMRole           Kind = "iam-role"
	KindInstanceProfile   Kind = "instance-profile"
	KindKeyPair           Kind = "key-pair"
	KindVolume            Kind = "volume"
	KindQueue             Kind = "queue"
	KindEventRule         Kind = "event-rule"
	KindTargetGroup       Kind = "target-group"
	KindLoadBalancer      Kind = "load-balancer"
	KindListener          Kind = "listener"
	KindClassicELB        Kind = "classic-elb"
	KindDNSRecord         Kind = "dns-record"
	KindZoneAssociation   Kind = "zone-association"
	KindStoreSecret       Kind = "store-secret"
	KindStoreFile         Kind = "store-file"
	KindLaunchTemplate    Kind = "launch-template"
	KindAutoScalingGroup  Kind = "autoscaling-group"
	KindLifecycleHook     Kind = "lifecycle-hook"
	KindScalingPolicy     Kind = "scaling-policy"
	KindAlarm             Kind = "alarm"
)

// Kinds of references that have no [Resource], such as keys in [Bindings], which maps (binds) references to AWS IDs. Quorate
// never creates or deletes anything of these kinds.
const (
	// KindGiven is an AWS ID that comes from the manifest, or that identifies a resource in AWS that is not one of the cluster's.
	KindGiven Kind = "given"
	// KindImage binds an image name of the manifest to its AMI id.
	KindImage Kind = "image"
	// KindRootDevice binds an image name of the manifest to the AMI's root device name.
	KindRootDevice Kind = "root-device"
	// KindTemplateVersion binds a launch template's name to the number of its newest version.
	KindTemplateVersion Kind = "launch-template-version"
	// KindHostedZone binds a cluster's name to the id of its hosted zone.
	KindHostedZone Kind = "hosted-zone"
	// KindStateStore, with an empty name, is bound to the URL of the cluster's folder in the kops state store.
	KindStateStore Kind = "state-store"
	// KindManifest is a position in a cluster's manifests: FILE:LINE:COLUMN.
	KindManifest Kind = "manifest"
	// KindAddon is an addon that kops has installed in Kubernetes.
	KindAddon Kind = "addon"
	// KindEtcdData is the content of all etcd clusters of the named cluster. A restore replaces it.
	KindEtcdData Kind = "etcd-data"
	// KindKeyRotation is the edit of the keysets for the named step of a key rotation.
	KindKeyRotation Kind = "key-rotation"
)

// KindNodePool is the kind of a [NodePool], which plans have and topologies do not.
const KindNodePool Kind = "node-pool"

// allKinds has a zero resource of each kind in dependency order: a resource only refers to earlier kinds or to its own kind.
var allKinds = []Resource{
	DHCPOptions{}, VPC{}, VPCCIDR{}, InternetGateway{}, EgressOnlyGateway{}, Subnet{}, ElasticIP{}, NATGateway{}, RouteTable{},
	SecurityGroup{}, SecurityGroupRule{}, OIDCProvider{}, IAMRole{}, InstanceProfile{}, KeyPair{}, Volume{}, Queue{}, EventRule{},
	TargetGroup{}, LoadBalancer{}, Listener{}, ClassicELB{}, DNSRecord{}, ZoneAssociation{}, StoreSecret{}, StoreFile{},
	LaunchTemplate{}, AutoScalingGroup{}, LifecycleHook{}, ScalingPolicy{}, Alarm{},
}

// Kinds returns all resource kinds in dependency order.
func Kinds() []Kind {
	kinds := make([]Kind, len(allKinds))
	for i, r := range allKinds {
		kinds[i] = r.Ref().Kind
	}
	return kinds
}

// kindRank is the sort position of each kind. Resource kinds are in the order of [Kinds], and kinds without a resource come
// before them. [KindGiven] comes last, because kops lists a load balancer's security groups that way and compares them in
// order.
var kindRank = func() map[Kind]int {
	ranks := map[Kind]int{KindNodePool: len(Kinds()) + 1, KindGiven: len(Kinds()) + 2}
	for i, k := range Kinds() {
		ranks[k] = i + 1
	}
	return ranks
}()

// A Ref names one resource of a cluster. It is comparable, and prints as
// "subnet/us-east-1a.ha.example.com".
type Ref struct {
	Kind Kind
	Name string
}

// Given returns a reference by AWS ID to something that need not be in the topology.
func Given(id string) Ref { return Ref{Kind: KindGiven, Name: id} }

// String returns "KIND/NAME", or "" for the zero reference.
func (r Ref) String() string {
	if r.IsZero() {
		return ""
	}
	return string(r.Kind) + "/" + r.Name
}

// IsZero reports whether the reference names nothing.
func (r Ref) IsZero() bool { return r == Ref{} }

// MarshalText encodes the reference like [Ref.String].
func (r Ref) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the format of [Ref.String].
func (r *Ref) UnmarshalText(text []byte) error {
	kind, name, _ := strings.Cut(string(text), "/")
	*r = Ref{Kind: Kind(kind), Name: name}
	return nil
}

// CompareRefs orders references by the position of their kind in [Kinds], then by name.
func CompareRefs(a, b Ref) int {
	return cmp.Or(
		cmp.Compare(kindRank[a.Kind], kindRank[b.Kind]),
		cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Name, b.Name),
	)
}

// SortRefs returns a sorted copy without duplicates.
func SortRefs(refs []Ref) []Ref {
	sorted := slices.Clone(refs)
	slices.SortFunc(sorted, CompareRefs)
	return slices.Compact(sorted)
}
