package desired

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// A manifest holds the decoded documents of one cluster.
type manifest struct {
	kopsspec.Cluster
	groups  []kopsspec.InstanceGroup // in the order of the files
	sshKeys []kopsspec.SSHCredential
	addons  []kopsspec.Object
	region  string
	// hasDecodeErrors is set if the file of one of the kops documents could not be fully decoded, or has a misspelled key. The
	// manifest is still validated, but [Build] does not return the cluster.
	hasDecodeErrors bool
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

// partition returns the cluster's AWS partition, such as aws or aws-cn.
func (m manifest) partition() string { return topology.Partition(m.region) }

// qualifiedName returns PREFIX.CLUSTER.
func (m manifest) qualifiedName(prefix string) string { return prefix + "." + m.Name() }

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

func (m manifest) hasEtcd(name string) bool {
	return slices.ContainsFunc(m.Spec.EtcdClusters, func(e kopsspec.EtcdCluster) bool { return e.Name == name })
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
	return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: m.qualifiedName(g.Name() + groupInfixes[g.Role()])}
}

// ownerRef returns what the group's instances belong to: its Auto Scaling group, or Karpenter's node pool.
func (m manifest) ownerRef(g kopsspec.InstanceGroup) topology.Ref {
	if g.UsesKarpenter() {
		return topology.NodePool{Name: g.Name()}.Ref()
	}
	return m.groupRef(g)
}
