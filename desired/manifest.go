package desired

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/topology"
)

// A manifest holds the decoded documents of one cluster.
type manifest struct {
	kopsspec.Cluster
	groups  []kopsspec.InstanceGroup // in the order of the files
	sshKeys []kopsspec.SSHCredential
	addons  []kopsspec.Object
	region  string
	// images has the AMI that was chosen for each launch template, by the template's name; see [Cluster.WithImages].
	images map[string]PinnedImage
	// hasDecodeErrors is set if the file of one of the kops documents could not be fully decoded, or has a misspelt key. The
	// manifest is still validated, but [Build] does not return the cluster.
	hasDecodeErrors bool
}

// assembleManifests decodes the files and groups their documents by cluster. It adds to r the decoding problems, and an error for
// each document that belongs to no cluster. store is the default state store for clusters without configBase.
func assembleManifests(store string, files []File, schemaOf SchemaFunc, r *report) []manifest {
	docs, problems := decodeFiles(files, schemaOf)
	r.add(problems...)
	checkOwners(docs, r)

	fileHasErrors := map[string]bool{}
	for _, problem := range problems {
		if isError(problem) {
			fileHasErrors[problem.File] = true
		}
	}

	var manifests []manifest
	for _, cluster := range docs.Clusters {
		m := newManifest(withDefaultConfigBase(store, cluster), docs)
		m.hasDecodeErrors = slices.ContainsFunc(m.sources(), func(s kopsspec.Source) bool { return fileHasErrors[s.At("").File] })
		manifests = append(manifests, m)
	}
	return manifests
}

// sources returns the sources of the manifest's kops documents: the Cluster, its instance groups and its SSH keys.
func (m manifest) sources() []kopsspec.Source {
	sources := []kopsspec.Source{m.Source}
	for _, group := range m.groups {
		sources = append(sources, group.Source)
	}
	for _, key := range m.sshKeys {
		sources = append(sources, key.Source)
	}
	return sources
}

// withDefaultConfigBase sets spec.configBase to STORE/NAME if the manifest has none and store is not empty.
func withDefaultConfigBase(store string, cluster kopsspec.Cluster) kopsspec.Cluster {
	if store == "" || cluster.Spec.ConfigBase != "" {
		return cluster
	}

	cluster.Spec.ConfigBase = strings.TrimSuffix(store, "/") + "/" + cluster.Name()

	spec := map[string]any{} // the document may have none
	maps.Copy(spec, cluster.Raw)
	spec["configBase"] = cluster.Spec.ConfigBase
	cluster.Raw = spec
	return cluster
}

// newManifest collects the instance groups, SSH keys and addons of a cluster, and derives its region from the first zone.
func newManifest(cluster kopsspec.Cluster, docs kopsspec.Documents) manifest {
	m := manifest{
		Cluster: cluster,
		groups:  filterByCluster(cluster, docs.InstanceGroups),
		sshKeys: filterByCluster(cluster, docs.SSHCredentials),
	}

	for _, addon := range docs.Objects {
		if owner, ok := ownerOf(addon, docs.Clusters); ok && owner == cluster.Name() {
			m.addons = append(m.addons, addon)
		}
	}

	if i := slices.IndexFunc(cluster.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.Zone != "" }); i >= 0 {
		m.region = regionOf(cluster.Spec.Subnets[i].Zone)
	}
	return m
}

// filterByCluster returns the documents whose cluster label names c.
func filterByCluster[T interface{ Cluster() string }](c kopsspec.Cluster, all []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(t T) bool { return t.Cluster() != c.Name() })
}

// regionOf returns the region of an availability zone, such as us-east-1 for us-east-1a.
func regionOf(zone string) string {
	return strings.TrimRight(zone, "abcdefghijklmnopqrstuvwxyz")
}

// partition returns the cluster's AWS partition, such as aws or aws-cn.
func (m manifest) partition() string { return topology.Partition(m.region) }

// resourceRef returns a reference to the resource named PREFIX.CLUSTER.
func (m manifest) resourceRef(kind topology.Kind, prefix string) topology.Ref {
	return topology.Ref{Kind: kind, Name: m.qualifiedName(prefix)}
}

// qualifiedName returns PREFIX.CLUSTER.
func (m manifest) qualifiedName(prefix string) string { return prefix + "." + m.Name() }

// networkPlugin returns the name of the network plugin, or "" if none is set. Several names are joined with "and".
func (m manifest) networkPlugin() string { return strings.Join(m.Plugins(), " and ") }

// findSubnet returns the subnet with the given name, or the zero value. kops reports references to unknown subnets.
func (m manifest) findSubnet(name string) kopsspec.Subnet {
	if i := slices.IndexFunc(m.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.Name == name }); i >= 0 {
		return m.Spec.Subnets[i]
	}
	return kopsspec.Subnet{}
}

// firstSubnetOf returns the first subnet of a group, or the zero value. That is enough to find the zone of a control-plane
// group, because controlPlaneRule restricts it to one zone.
func (m manifest) firstSubnetOf(g kopsspec.InstanceGroup) kopsspec.Subnet {
	if len(g.Spec.Subnets) == 0 {
		return kopsspec.Subnet{}
	}
	return m.findSubnet(g.Spec.Subnets[0])
}

// findGroup returns the instance group with the given name, or the zero value.
func (m manifest) findGroup(name string) kopsspec.InstanceGroup {
	if i := slices.IndexFunc(m.groups, func(g kopsspec.InstanceGroup) bool { return g.Name() == name }); i >= 0 {
		return m.groups[i]
	}
	return kopsspec.InstanceGroup{}
}

func (m manifest) controlPlaneGroups() []kopsspec.InstanceGroup {
	return m.groupsWithRole(kopsspec.ControlPlane)
}

func (m manifest) groupsWithRole(role kopsspec.Role) []kopsspec.InstanceGroup {
	return slices.DeleteFunc(slices.Clone(m.groups), func(g kopsspec.InstanceGroup) bool { return g.Role() != role })
}

// apiBalancer returns the API load balancer with kops's defaults applied, or nil if there is none. If spec.api sets neither dns
// nor loadBalancer, kops creates a load balancer when an API server is in a private subnet.
func (m manifest) apiBalancer() *kopsspec.APILoadBalancer {
	if configured := m.Spec.API.LoadBalancer; configured != nil {
		lb := *configured
		lb.Class = cmp.Or(lb.Class, classClassic)
		return &lb
	}

	if m.Spec.API.DNS == nil && m.hasPrivateAPIServer() {
		return &kopsspec.APILoadBalancer{Class: classClassic}
	}
	return nil
}

// hasPrivateAPIServer reports whether a group that serves the API to clients has a private subnet.
func (m manifest) hasPrivateAPIServer() bool {
	servers := m.groupsWithRole(kopsspec.APIServer)
	if len(servers) == 0 {
		servers = m.controlPlaneGroups()
	}

	isPrivate := func(subnet string) bool { return m.findSubnet(subnet).Type == "Private" }
	return slices.ContainsFunc(servers, func(g kopsspec.InstanceGroup) bool { return slices.ContainsFunc(g.Spec.Subnets, isPrivate) })
}

// publishesDNS reports whether the cluster has records in a Route 53 hosted zone.
func (m manifest) publishesDNS() bool { return m.Spec.Topology.DNS.Type != "None" && !m.usesGossip() }

// usesGossip reports whether the cluster uses gossip DNS. kops decides that by the cluster's name; the DNS type of such a
// cluster is still Public or Private.
func (m manifest) usesGossip() bool {
	return strings.HasSuffix(m.Name(), ".k8s.local") && m.Spec.Topology.DNS.Type != "None"
}

// groupInfixes has, by role, the text between the group name and the cluster name in the name of an Auto Scaling group.
var groupInfixes = map[kopsspec.Role]string{kopsspec.ControlPlane: ".masters", kopsspec.APIServer: ".apiservers"}

// groupRef returns a reference to the group's Auto Scaling group. Its launch template has the same name.
func (m manifest) groupRef(g kopsspec.InstanceGroup) topology.Ref {
	return m.resourceRef(topology.KindAutoScalingGroup, g.Name()+groupInfixes[g.Role()])
}

// digest returns a hash, in hex, of the content of the documents. Layout and comments do not affect it.
func (m manifest) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %#v\n", encodeMetadata(m.Metadata), m.Raw) // maps are written in the order of their keys
	for _, g := range m.groups {
		fmt.Fprintf(sum, "%s %#v\n", encodeMetadata(g.Metadata), g.Raw)
	}
	for _, k := range m.sshKeys {
		fmt.Fprintf(sum, "%s "+sshKeyEncoding+"\n", encodeMetadata(k.Metadata), k.Spec.PublicKey)
	}
	for _, o := range m.addons {
		fmt.Fprintf(sum, "%#v\n", o.Raw)
	}

	sources := []kopsspec.Source{m.Source}
	for _, g := range m.groups {
		sources = append(sources, g.Source)
	}
	for i, source := range sources {
		if other := source.OtherMetadata(); len(other) > 0 {
			fmt.Fprintf(sum, "%d %#v\n", i, other)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:digestLength])
}

// Records and confirmation IDs contain the digest, so these texts never change, whatever becomes of the types that they resemble.
const (
	metadataEncoding = `kopsspec.Metadata{Name:%q, Labels:%#v, Annotations:%#v}`
	sshKeyEncoding   = `struct { PublicKey string "json:\"publicKey\"" }{PublicKey:%q}`
)

func encodeMetadata(m kopsspec.Metadata) string {
	return fmt.Sprintf(metadataEncoding, m.Name, m.Labels, m.Annotations)
}

// digestLength is in bytes. It is long enough to tell the revisions of one cluster apart, and short enough for a tag.
const digestLength = 10
