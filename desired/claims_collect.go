package desired

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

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
