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
	"github.com/quorate/quorate/topology"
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

// shareable leaves out what two clusters can never use together: they would overwrite each other's manifests or etcd.
var shareable = []string{claimKeyStore, claimSecretStore, claimDiscoveryStore, claimDNSName, claimInstanceProfile, claimSecurityGroup, claimLoadBalancer}

// A Claim is something that belongs to one cluster, and that its manifests name or imply.
type Claim struct {
	Kind string `json:"kind"`
	// Value is normalized. That of a store is a URL without a slash at the end, and stands for everything below it.
	Value string `json:"value"`
	// Group and Field say where the manifests make the claim. Group is empty for the Cluster document.
	Group string `json:"-"`
	Field string `json:"-"`
}

// IsStore reports whether the claim is of a folder in S3.
func (c Claim) IsStore() bool { return strings.HasSuffix(c.Kind, "-store") }

// Contains reports whether c includes all of other. Stores of different kinds are compared, too.
func (c Claim) Contains(other Claim) bool {
	if c.IsStore() && other.IsStore() {
		return strings.HasPrefix(other.Value+"/", c.Value+"/")
	}
	return c.Kind == other.Kind && c.Value == other.Value
}

// Overlaps reports whether one of the claims contains the other.
func (c Claim) Overlaps(other Claim) bool { return c.Contains(other) || other.Contains(c) }

// Claims are those of one cluster.
type Claims struct {
	// Cluster is empty for a cluster whose manifests cannot be read.
	Cluster string  `json:"cluster"`
	Items   []Claim `json:"items"`
	// Shares are the entries of quorate.dev/share, each KIND=CLUSTER.
	Shares []string `json:"shares,omitempty"`
}

// Without returns the items that owned does not have.
func (c Claims) Without(owned []Claim) []Claim {
	return slices.DeleteFunc(slices.Clone(c.Items), func(item Claim) bool {
		return slices.ContainsFunc(owned, func(h Claim) bool { return h.Kind == item.Kind && h.Value == item.Value })
	})
}

// shares reports whether the cluster has the claim, and lets a guest use it.
func (c Claims) shares(claim Claim, guest string) bool {
	return slices.Contains(c.Shares, claim.Kind+"="+guest) &&
		slices.ContainsFunc(c.Items, func(own Claim) bool { return own.Kind == claim.Kind && own.Contains(claim) })
}

// A Conflict is a claim of something that another cluster has.
type Conflict struct {
	Claim Claim
	// Owner is [Claims.Cluster].
	Owner string
}

// Shareable reports whether the owner could allow the claim with quorate.dev/share.
func (c Conflict) Shareable() bool { return slices.Contains(shareable, c.Claim.Kind) }

// FindConflict returns the first of a cluster's new claims that another cluster holds and does not share with it. A holder
// that is itself only a guest of a sharing cluster has no say.
func FindConflict(cluster string, claims []Claim, others []Claims) (Conflict, bool) {
	for _, claim := range claims {
		for _, holder := range others {
			if holder.Cluster != cluster && slices.ContainsFunc(holder.Items, claim.Overlaps) && !slices.ContainsFunc(others, func(owner Claims) bool {
				return owner.shares(claim, cluster) && (owner.Cluster == holder.Cluster || owner.shares(claim, holder.Cluster))
			}) {
				return Conflict{claim, holder.Cluster}, true
			}
		}
	}
	return Conflict{}, false
}

// Claims are what the manifests claim.
func (c Cluster) Claims() Claims {
	return Claims{Cluster: c.Name, Items: c.manifest.claims(), Shares: Shares(c.manifest.Metadata.Annotations)}
}

// StoredClaims are the claims of the manifests in a folder of a state store: its config, and any of its instance groups. The
// manifests need not be valid. found is false if they have no Cluster document.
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
	return Claims{Cluster: m.Name(), Items: append(m.claims(), Claim{Kind: ClaimStateStore, Value: NormalizeStore(folder)})}, found
}

// NormalizeStore gives all spellings of a folder one URL. Like kops, it decodes escapes and cleans the path.
func NormalizeStore(store string) string {
	u, err := url.Parse(store)
	if err != nil || u.Host == "" {
		return store
	}
	return u.Scheme + "://" + strings.ToLower(u.Host) + strings.TrimSuffix(path.Clean("/"+u.Path), "/")
}

// claimList collects claims, each once.
type claimList []Claim

func (l *claimList) add(kind, value, group, field string) {
	claim := Claim{Kind: kind, Value: value, Group: group, Field: field}
	if claim.IsStore() {
		claim.Value = NormalizeStore(value)
	}
	if value != "" && !slices.ContainsFunc(*l, func(c Claim) bool { return c.Kind == kind && c.Value == claim.Value }) {
		*l = append(*l, claim)
	}
}

// addFields adds the values that a pattern of [stringsAt] selects.
func (l *claimList) addFields(kind string, spec map[string]any, group, pattern string) {
	values := stringsAt(spec, "spec", pattern)
	for _, field := range slices.Sorted(maps.Keys(values)) {
		l.add(kind, values[field], group, field)
	}
}

// addTags claims the names of other clusters whose ownership tags are set: kops and etcd-manager find resources by these.
func (l *claimList) addTags(labels map[string]string, group string) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if name, is := strings.CutPrefix(key, topology.OwnershipTag("")); is && labels[key] == string(topology.Owned) {
			l.add(claimName, name, group, kopsspec.Join("spec.cloudLabels", key))
		}
	}
	l.add(claimName, labels[topology.TagCluster], group, kopsspec.Join("spec.cloudLabels", topology.TagCluster))
}

// claims leaves out the resources that AWS tags with their cluster: Quorate never takes those for another cluster's.
func (m manifest) claims() []Claim {
	var l claimList
	base := strings.TrimRight(m.Spec.ConfigBase, "/")
	l.add(ClaimStateStore, base, "", "spec.configBase")
	l.addFields(ClaimStateStore, m.Raw, "", "configStore")
	l.add(claimKeyStore, cmp.Or(m.Spec.KeyStore, base+"/pki"), "", "spec.keyStore")
	l.add(claimSecretStore, cmp.Or(m.Spec.SecretStore, base+"/secrets"), "", "spec.secretStore")
	l.addFields(claimBackupStore, m.Raw, "", "etcdClusters[].backups.backupStore")
	if store := m.Spec.ServiceAccountIssuerDiscovery.DiscoveryStore; store != "" {
		for _, folder := range []string{"/.well-known", "/openid"} { // kops writes nothing else there
			l.add(claimDiscoveryStore, store+folder, "", "spec.serviceAccountIssuerDiscovery.discoveryStore")
		}
	}
	l.add(claimName, m.Name(), "", "metadata.name")
	l.addTags(m.Spec.CloudLabels, "")
	if m.publishesDNS() {
		l.add(claimDNSName, recordName(m.publicName()), "", "spec.masterPublicName")
		l.add(claimDNSName, recordName(m.Spec.Topology.Bastion.PublicName), "", "spec.topology.bastion.bastionPublicName")
		for _, prefix := range []string{"api.internal", "kops-controller.internal"} {
			l.add(claimDNSName, recordName(m.qualified(prefix)), "", "metadata.name")
		}
	}
	for _, role := range []string{"masters", "apiservers", "nodes", "bastions"} {
		l.add(claimInstanceProfile, strings.ToLower(m.qualified(role)), "", "metadata.name")
	}
	l.addFields(claimSecurityGroup, m.Raw, "", "api.loadBalancer.securityGroupOverride")
	for _, g := range m.groups {
		profile := g.Spec.IAM.Profile // IAM ignores the path and the case of a name
		l.add(claimInstanceProfile, strings.ToLower(profile[strings.LastIndex(profile, "/")+1:]), g.Name(), "spec.iam.profile")
		l.addFields(claimSecurityGroup, g.Raw, g.Name(), "securityGroupOverride")
		l.addFields(claimLoadBalancer, g.Raw, g.Name(), "externalLoadBalancers[].targetGroupArn")
		l.addFields(claimLoadBalancer, g.Raw, g.Name(), "externalLoadBalancers[].loadBalancerName")
		l.addTags(g.Spec.CloudLabels, g.Name())
	}
	return l
}

const share = "share"

// Shares reads quorate.dev/share from the annotations of a Cluster.
func Shares(annotations map[string]string) []string {
	return splitList(annotations[annotationPrefix+share])
}

func isShares(_ manifest, value string) string {
	for _, entry := range splitList(value) {
		if kind, cluster, _ := strings.Cut(entry, "="); !slices.Contains(shareable, kind) || cluster == "" {
			return strconv.Quote(entry) + " is not KIND=CLUSTER; the kinds are " + strings.Join(shareable, ", ")
		}
	}
	return ""
}
