package desired

import (
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// internetRule warns of a group whose new nodes can download nothing. VPC endpoints or routes that the manifests do not show may still
// serve them, so it is no error.
func internetRule(m manifest, r *report) {
	for _, group := range m.groups {
		if subnet, isCutOff := m.findCutOffSubnet(group); isCutOff {
			r.warnf(group.Source, "spec.associatePublicIp",
				"without a public address, a node of group %s has no way to the internet from the %s subnet %s, "+
					"so it cannot download Kubernetes and never joins; "+
					"remove this line, move the group to a Private subnet, or set egressProxy or mirrors under assets",
				group.Name(), subnet.Type, subnet.Name)
		}
	}
}

// findCutOffSubnet returns the first subnet of a group in which its nodes have no way to the internet, a proxy or a mirror.
func (m manifest) findCutOffSubnet(group kopsspec.InstanceGroup) (kopsspec.Subnet, bool) {
	hasPublicIP := group.Spec.AssociatePublicIP == nil || *group.Spec.AssociatePublicIP
	if hasPublicIP || group.Role() == kopsspec.Bastion { // a bastion downloads nothing
		return kopsspec.Subnet{}, false
	}

	for _, name := range group.Spec.Subnets {
		if subnet := m.findSubnet(name); needsPublicIP(m.Cluster, subnet) {
			return subnet, true
		}
	}
	return kopsspec.Subnet{}, false
}

// needsPublicIP reports whether a node in the subnet can download its files and images only through an internet gateway.
func needsPublicIP(cluster kopsspec.Cluster, subnet kopsspec.Subnet) bool {
	spec := cluster.Spec
	isPublic := subnet.Type == "Public" || subnet.Type == "Utility"
	hasNAT64 := parseCIDR(spec.NonMasqueradeCIDR).Addr().Is6() && subnet.Type == "Public" && subnet.IPv6CIDR != ""
	if !isPublic || hasNAT64 || subnet.Egress == "External" {
		return false
	}

	containerd, _ := cluster.Raw["containerd"].(map[string]any)
	mirrorsImages := spec.Assets.ContainerRegistry != "" || spec.Assets.ContainerProxy != "" || containerd["registryMirrors"] != nil
	hasMirrors := mirrorsImages && spec.Assets.FileRepository != ""
	return spec.EgressProxy == nil && !hasMirrors
}

// ListLosingInternet returns the control-plane groups whose next nodes would have no way to the internet, a proxy or a mirror. It leaves
// out those that are known to run that way already. have is the observed topology, with the files of the state store.
func (c Cluster) ListLosingInternet(have topology.Topology) (groups []topology.Ref) {
	if len(topology.ControlPlaneGroups(have)) == 0 {
		return nil // a new cluster has nothing to lose
	}

	for _, group := range c.manifest.controlPlaneGroups() {
		ref := c.manifest.groupRef(group)
		if _, isCutOff := c.manifest.findCutOffSubnet(group); isCutOff && !runsWithoutInternet(ref, have) {
			groups = append(groups, ref)
		}
	}
	return groups
}

// runsWithoutInternet is [manifest.findCutOffSubnet] for a group as it is in AWS, under the last applied Cluster.
func runsWithoutInternet(ref topology.Ref, have topology.Topology) bool {
	group, _ := topology.Find[topology.AutoScalingGroup](have, ref)
	template, exists := topology.Find[topology.LaunchTemplate](have, group.LaunchTemplate)
	if !exists || template.AssociatePublicIP {
		return false
	}

	applied := readAppliedCluster(have).Cluster
	return slices.ContainsFunc(applied.Spec.Subnets, func(subnet kopsspec.Subnet) bool {
		isSubnet := func(used topology.Ref) bool {
			return used.Name == subnet.ID || used.Name == subnet.Name+"."+applied.Name()
		}
		return slices.ContainsFunc(group.Subnets, isSubnet) && needsPublicIP(applied, subnet)
	})
}
