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

// manifest is one cluster as its documents describe it.
type manifest struct {
	kopsspec.Cluster
	groups  []kopsspec.InstanceGroup // in the order of the files
	keys    []kopsspec.SSHCredential
	brought []kopsspec.Object
	region  string
	// images are by the name of the launch template; see [Cluster.WithImages].
	images map[string]PinnedImage
	// broken is set when a document could not be decoded whole: rules still run, but nothing is built.
	broken bool
}

// assemble decodes the files and puts together the documents of each cluster. Documents that belong to
// no cluster are problems.
func assemble(store string, files []File, schemaOf SchemaFunc, r *report) []manifest {
	var docs kopsspec.Documents
	broken := map[string]bool{}
	for _, f := range files {
		d, problems := kopsspec.Decode(f.Name, f.Data)
		broken[f.Name] = slices.ContainsFunc(problems, isError)
		r.add(problems...)
		docs.Clusters = append(docs.Clusters, d.Clusters...)
		docs.InstanceGroups = append(docs.InstanceGroups, d.InstanceGroups...)
		docs.SSHCredentials = append(docs.SSHCredentials, d.SSHCredentials...)
		docs.Objects = append(docs.Objects, d.Objects...)
	}
	if schemaOf != nil {
		problems := checkFields(docs, schemaOf)
		for _, p := range problems {
			broken[p.File] = broken[p.File] || isError(p)
		}
		r.addElsewhere(problems)
	}
	checkOwners(docs, r)
	var manifests []manifest
	for _, c := range docs.Clusters {
		m := newManifest(keptIn(store, c), docs)
		m.broken = broken[c.Source.At("").File] || slices.ContainsFunc(m.groups, func(g kopsspec.InstanceGroup) bool {
			return broken[g.Source.At("").File]
		})
		manifests = append(manifests, m)
	}
	return manifests
}

// keptIn is the cluster as if its manifest named the state store that it is kept in.
func keptIn(store string, c kopsspec.Cluster) kopsspec.Cluster {
	if store != "" && c.Spec.ConfigBase == "" {
		c.Spec.ConfigBase = strings.TrimSuffix(store, "/") + "/" + c.Name()
		spec := map[string]any{} // the document may have none
		maps.Copy(spec, c.Raw)
		c.Raw = spec
		spec["configBase"] = c.Spec.ConfigBase
	}
	return c
}

func newManifest(c kopsspec.Cluster, docs kopsspec.Documents) manifest {
	m := manifest{Cluster: c, groups: of(c, docs.InstanceGroups), keys: of(c, docs.SSHCredentials)}
	for _, o := range docs.Objects {
		if owner, ok := ownerOf(o, docs.Clusters); ok && owner == c.Name() {
			m.brought = append(m.brought, o)
		}
	}
	if i := slices.IndexFunc(c.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.Zone != "" }); i >= 0 {
		m.region = regionOf(c.Spec.Subnets[i].Zone)
	}
	return m
}

// of are the documents that say that they belong to a cluster.
func of[T interface{ Cluster() string }](c kopsspec.Cluster, all []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(t T) bool { return t.Cluster() != c.Name() })
}

// regionOf cuts the letter off a zone: us-east-1a is in us-east-1.
func regionOf(zone string) string {
	return strings.TrimRight(zone, "abcdefghijklmnopqrstuvwxyz")
}

// partition is the part of AWS that the cluster is in, as in aws or aws-cn.
func (m manifest) partition() string { return topology.Partition(m.region) }

// ref names an owned resource after the cluster: PREFIX.CLUSTER.
func (m manifest) ref(kind topology.Kind, prefix string) topology.Ref {
	return topology.Ref{Kind: kind, Name: m.qualified(prefix)}
}

func (m manifest) qualified(prefix string) string { return prefix + "." + m.Name() }

// plugin is the network plugin in use, empty if none was chosen.
func (m manifest) plugin() string { return strings.Join(m.Plugins(), " and ") }

// subnet finds a subnet by its name in the manifest; a name that means nothing is left to kops.
func (m manifest) subnet(name string) kopsspec.Subnet {
	if i := slices.IndexFunc(m.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.Name == name }); i >= 0 {
		return m.Spec.Subnets[i]
	}
	return kopsspec.Subnet{}
}

// subnetOf is the first one of a group: a rule keeps control-plane groups to one zone.
func (m manifest) subnetOf(g kopsspec.InstanceGroup) kopsspec.Subnet {
	if len(g.Spec.Subnets) == 0 {
		return kopsspec.Subnet{}
	}
	return m.subnet(g.Spec.Subnets[0])
}

// group finds an instance group by name.
func (m manifest) group(name string) kopsspec.InstanceGroup {
	if i := slices.IndexFunc(m.groups, func(g kopsspec.InstanceGroup) bool { return g.Name() == name }); i >= 0 {
		return m.groups[i]
	}
	return kopsspec.InstanceGroup{}
}

// controlPlane are the groups of control-plane nodes.
func (m manifest) controlPlane() []kopsspec.InstanceGroup {
	return slices.DeleteFunc(slices.Clone(m.groups), func(g kopsspec.InstanceGroup) bool { return g.Role() != kopsspec.ControlPlane })
}

// apiBalancer is the load balancer of the API with kops's defaults; nil for none. Where the manifest says nothing of the
// API, there is one if an API server is in a private subnet.
func (m manifest) apiBalancer() *kopsspec.APILoadBalancer {
	servers := slices.DeleteFunc(slices.Clone(m.groups), func(g kopsspec.InstanceGroup) bool { return g.Role() != kopsspec.APIServer })
	if len(servers) == 0 {
		servers = m.controlPlane()
	}
	private := slices.ContainsFunc(servers, func(g kopsspec.InstanceGroup) bool {
		return slices.ContainsFunc(g.Spec.Subnets, func(name string) bool { return m.subnet(name).Type == "Private" })
	})
	if m.Spec.API.LoadBalancer == nil && (m.Spec.API.DNS != nil || !private) {
		return nil
	}
	lb := *cmp.Or(m.Spec.API.LoadBalancer, &kopsspec.APILoadBalancer{})
	lb.Class = cmp.Or(lb.Class, classClassic)
	return &lb
}

// publishesDNS tells whether the cluster keeps records in a hosted zone.
func (m manifest) publishesDNS() bool { return m.Spec.Topology.DNS.Type != "None" && !m.gossips() }

// gossips tells whether instances resolve the cluster's names by gossip. kops decides that by the name: the DNS type
// of such a cluster is Public or Private.
func (m manifest) gossips() bool {
	return strings.HasSuffix(m.Name(), ".k8s.local") && m.Spec.Topology.DNS.Type != "None"
}

// groupInfixes stand between the names of a group and its cluster, for the roles that have one.
var groupInfixes = map[kopsspec.Role]string{kopsspec.ControlPlane: ".masters", kopsspec.APIServer: ".apiservers"}

// groupRef names a group's Auto Scaling group. Its launch template is called the same.
func (m manifest) groupRef(g kopsspec.InstanceGroup) topology.Ref {
	return m.ref(topology.KindAutoScalingGroup, g.Name()+groupInfixes[g.Role()])
}

// digest stands for all that the documents say, and for nothing of how they say it.
func (m manifest) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%#v %#v\n", m.Metadata, m.Raw) // maps are written in the order of their keys
	for _, g := range m.groups {
		fmt.Fprintf(sum, "%#v %#v\n", g.Metadata, g.Raw)
	}
	for _, k := range m.keys {
		fmt.Fprintf(sum, "%#v %#v\n", k.Metadata, k.Spec)
	}
	for _, o := range m.brought {
		fmt.Fprintf(sum, "%#v\n", o.Raw)
	}
	return hex.EncodeToString(sum.Sum(nil)[:digestLength])
}

// digestLength in bytes is enough to tell a cluster's own manifests apart, and short enough for a tag.
const digestLength = 10
