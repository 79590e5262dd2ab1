package desired

import (
	"cmp"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// The kinds of [Claim]. quorate.dev/share uses the same words.
const (
	ClaimStateStore      = "state-store"
	claimKeyStore        = "key-store"
	claimSecretStore     = "secret-store"
	claimBackupStore     = "backup-store"
	claimDiscoveryStore  = "discovery-store"
	claimName            = "cluster-name"
	claimDNSName         = "dns-name"
	claimInstanceProfile = "instance-profile"
	claimSecurityGroup   = "security-group"
	claimLoadBalancer    = "load-balancer"
)

// shareableKinds are the kinds that quorate.dev/share accepts. The other kinds can never be shared: the clusters would
// overwrite each other's manifests or etcd data.
var shareableKinds = []string{
	claimKeyStore,
	claimSecretStore,
	claimDiscoveryStore,
	claimDNSName,
	claimInstanceProfile,
	claimSecurityGroup,
	claimLoadBalancer,
}

// A Claim is a store, name or AWS resource that one cluster's manifests use, explicitly or by default. Other clusters may not
// use it unless it is shared.
type Claim struct {
	Kind string `json:"kind"`
	// Value is the normalized name. For a store it is a URL without a trailing slash, and covers everything below that URL.
	Value string `json:"value"`
	// Group and Field say where the manifests make the claim. Group is empty for the Cluster document.
	Group string `json:"-"`
	Field string `json:"-"`
}

// IsStore reports whether the claim is for a folder in S3.
func (c Claim) IsStore() bool { return strings.HasSuffix(c.Kind, "-store") }

// Contains reports whether c covers all of other. Two stores are compared by URL, even if their kinds differ.
func (c Claim) Contains(other Claim) bool {
	if c.IsStore() && other.IsStore() {
		return strings.HasPrefix(other.Value+"/", c.Value+"/")
	}
	return c.isSameAs(other)
}

// isSameAs reports whether two claims are for the same thing, wherever the manifests make them.
func (c Claim) isSameAs(other Claim) bool { return c.Kind == other.Kind && c.Value == other.Value }

// Overlaps reports whether one of the claims contains the other.
func (c Claim) Overlaps(other Claim) bool { return c.Contains(other) || other.Contains(c) }

// Claims are all claims of one cluster.
type Claims struct {
	// Cluster is empty for a cluster whose manifests cannot be read.
	Cluster string  `json:"cluster"`
	Items   []Claim `json:"items"`
	// Shares are the entries of quorate.dev/share, each KIND=CLUSTER.
	Shares []string `json:"shares,omitempty"`
}

// Without returns the items that are not in owned. It compares kinds and values.
func (c Claims) Without(owned []Claim) []Claim {
	return slices.DeleteFunc(slices.Clone(c.Items), func(item Claim) bool { return slices.ContainsFunc(owned, item.isSameAs) })
}

// sharesWith reports whether the cluster owns the claim and allows the guest cluster to use it.
func (c Claims) sharesWith(claim Claim, guest string) bool {
	return slices.Contains(c.Shares, claim.Kind+"="+guest) &&
		slices.ContainsFunc(c.Items, func(own Claim) bool { return own.Kind == claim.Kind && own.Contains(claim) })
}

// A Conflict is a claim that overlaps a claim of another cluster.
type Conflict struct {
	Claim Claim
	// Owner is the name of the other cluster, or empty if its manifests cannot be read.
	Owner string
}

// Shareable reports whether the owner could allow the claim with quorate.dev/share.
func (c Conflict) Shareable() bool { return slices.Contains(shareableKinds, c.Claim.Kind) }

// FindConflict returns the first of a cluster's new claims that overlaps a claim of another cluster and is not shared. Two
// clusters do not conflict if a third one shares the claim with both.
func FindConflict(cluster string, claims []Claim, others []Claims) (Conflict, bool) {
	for _, claim := range claims {
		for _, holder := range others {
			overlaps := holder.Cluster != cluster && slices.ContainsFunc(holder.Items, claim.Overlaps)
			if overlaps && !isSharedBetween(claim, cluster, holder.Cluster, others) {
				return Conflict{Claim: claim, Owner: holder.Cluster}, true
			}
		}
	}
	return Conflict{}, false
}

// isSharedBetween reports whether one of the owners shares the claim with the guest cluster, and either is the holder (the
// cluster with the overlapping claim) or shares the claim with the holder too.
func isSharedBetween(claim Claim, guest, holder string, owners []Claims) bool {
	return slices.ContainsFunc(owners, func(owner Claims) bool {
		return owner.sharesWith(claim, guest) && (owner.Cluster == holder || owner.sharesWith(claim, holder))
	})
}

// Claims returns the claims of the cluster's manifests, and what the cluster shares.
func (c Cluster) Claims() Claims {
	return Claims{Cluster: c.Name, Items: c.manifest.collectClaims(), Shares: Shares(c.manifest.Metadata.Annotations)}
}

// NormalizeStore returns the canonical URL of a folder. Like kops, it decodes escapes and cleans the path. Text that is not a
// URL with a host is returned unchanged.
func NormalizeStore(store string) string {
	u, err := url.Parse(store)
	if err != nil {
		return store
	}
	if u.Host == "" {
		return store
	}
	return u.Scheme + "://" + strings.ToLower(u.Host) + strings.TrimSuffix(path.Clean("/"+u.Path), "/")
}

// shareAnnotation is the annotation with which a cluster lets others use what it claims.
const shareAnnotation = "share"

// Shares returns the KIND=CLUSTER entries of quorate.dev/share, given the annotations of a Cluster document.
func Shares(annotations map[string]string) []string {
	return splitList(annotations[annotationPrefix+shareAnnotation])
}

func validateShares(_ manifest, value string) string {
	for _, entry := range splitList(value) {
		kind, cluster, _ := strings.Cut(entry, "=")
		if !slices.Contains(shareableKinds, kind) || cluster == "" {
			return strconv.Quote(entry) + " is not KIND=CLUSTER; the kinds are " + strings.Join(shareableKinds, ", ")
		}
	}
	return ""
}

// StoredClaims returns the claims of the manifests in a folder of a state store. files are its config and any of its instance
// groups, and need not be valid. found is false if they have no Cluster document.
func StoredClaims(folder string, files []File) (claims Claims, found bool) {
	var m manifest
	for _, f := range files {
		docs, _ := kopsspec.Decode(f.Name, f.Data) // what can be read is enough
		if len(docs.Clusters) > 0 {
			m.Cluster = docs.Clusters[0]
			found = true
		}
		m.groups = append(m.groups, docs.InstanceGroups...)
	}

	m.Spec.ConfigBase = cmp.Or(m.Spec.ConfigBase, folder)
	items := append(m.collectClaims(), Claim{Kind: ClaimStateStore, Value: NormalizeStore(folder)})
	return Claims{Cluster: m.Name(), Items: items}, found
}

// clusterDocument is the Group of a claim that the Cluster document makes.
const clusterDocument = ""

// collectClaims returns the claims of the manifests. It omits resources that are tagged with their cluster on AWS, because
// Quorate never mistakes those for another cluster's.
func (m manifest) collectClaims() []Claim {
	var claims claimList
	base := strings.TrimRight(m.Spec.ConfigBase, "/")
	claims.add(ClaimStateStore, base, clusterDocument, "spec.configBase")
	claims.addFields(ClaimStateStore, m.Raw, clusterDocument, "configStore")
	claims.add(claimKeyStore, cmp.Or(m.Spec.KeyStore, base+"/pki"), clusterDocument, "spec.keyStore")
	claims.add(claimSecretStore, cmp.Or(m.Spec.SecretStore, base+"/secrets"), clusterDocument, "spec.secretStore")
	claims.addFields(claimBackupStore, m.Raw, clusterDocument, "etcdClusters[].backups.backupStore")
	if store := m.Spec.ServiceAccountIssuerDiscovery.DiscoveryStore; store != "" {
		for _, folder := range []string{"/.well-known", "/openid"} { // kops writes nothing else there
			claims.add(claimDiscoveryStore, store+folder, clusterDocument, "spec.serviceAccountIssuerDiscovery.discoveryStore")
		}
	}

	claims.add(claimName, m.Name(), clusterDocument, "metadata.name")
	claims.addTags(m.Spec.CloudLabels, clusterDocument)
	if m.publishesDNS() {
		claims.add(claimDNSName, normalizeDNSName(m.publicName()), clusterDocument, "spec.masterPublicName")
		bastion := normalizeDNSName(m.Spec.Topology.Bastion.PublicName)
		claims.add(claimDNSName, bastion, clusterDocument, "spec.topology.bastion.bastionPublicName")
		for _, prefix := range []string{"api.internal", "kops-controller.internal"} {
			claims.add(claimDNSName, normalizeDNSName(m.qualifiedName(prefix)), clusterDocument, "metadata.name")
		}
	}

	for _, role := range []string{"masters", "apiservers", "nodes", "bastions"} {
		claims.add(claimInstanceProfile, strings.ToLower(m.qualifiedName(role)), clusterDocument, "metadata.name")
	}
	claims.addFields(claimSecurityGroup, m.Raw, clusterDocument, "api.loadBalancer.securityGroupOverride")

	for _, group := range m.groups {
		profile := strings.ToLower(instanceProfileName(group)) // IAM ignores the case of a name
		claims.add(claimInstanceProfile, profile, group.Name(), "spec.iam.profile")
		claims.addFields(claimSecurityGroup, group.Raw, group.Name(), "securityGroupOverride")
		claims.addFields(claimLoadBalancer, group.Raw, group.Name(), "externalLoadBalancers[].targetGroupArn")
		claims.addFields(claimLoadBalancer, group.Raw, group.Name(), "externalLoadBalancers[].loadBalancerName")
		claims.addTags(group.Spec.CloudLabels, group.Name())
	}
	return claims
}

// instanceProfileName returns the name in the ARN of the group's existing instance profile, or "" if it has none.
func instanceProfileName(group kopsspec.InstanceGroup) string {
	arn := group.Spec.IAM.Profile
	return arn[strings.LastIndex(arn, "/")+1:]
}

// claimList collects claims without duplicates.
type claimList []Claim

// add appends a claim, unless its value is empty or already claimed. It normalizes the URL of a store.
func (l *claimList) add(kind, value, group, field string) {
	if value == "" {
		return
	}

	claim := Claim{Kind: kind, Value: value, Group: group, Field: field}
	if claim.IsStore() {
		claim.Value = NormalizeStore(value)
	}
	if !slices.ContainsFunc(*l, claim.isSameAs) {
		*l = append(*l, claim)
	}
}

// addFields adds a claim for each string in spec that matches the pattern, a dotted path in which [] stands for every item of a
// list.
func (l *claimList) addFields(kind string, spec map[string]any, group, pattern string) {
	values := stringsAt(spec, "spec", pattern)
	for _, field := range slices.Sorted(maps.Keys(values)) {
		l.add(kind, values[field], group, field)
	}
}

// addTags claims the cluster names that appear in ownership tags among cloudLabels. kops and etcd-manager find a cluster's
// resources by these tags.
func (l *claimList) addTags(labels map[string]string, group string) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		name, isOwnershipTag := strings.CutPrefix(key, topology.OwnershipTag(""))
		if isOwnershipTag && labels[key] == string(topology.Owned) {
			l.add(claimName, name, group, kopsspec.JoinYAMLPath("spec.cloudLabels", key))
		}
	}
	l.add(claimName, labels[topology.TagCluster], group, kopsspec.JoinYAMLPath("spec.cloudLabels", topology.TagCluster))
}
