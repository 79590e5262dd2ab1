package main

import (
	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup/awstasks"

	"github.com/quorate/quorate/topology"
)

// subnet has the attributes that kops sets after it has made one. A given subnet is as it is, but for its tags.
func (ts tasks) subnet(t *awstasks.Subnet) (topology.Subnet, error) {
	s := topology.Subnet{
		Name: subnetRef(t).Name, VPC: vpcRef(t.VPC), Zone: fi.ValueOf(t.AvailabilityZone), CIDR: prefix(t.CIDR), IPv6CIDR: fi.ValueOf(t.IPv6CIDR),
		Tags: t.Tags, Ownership: owner(t.Shared),
	}
	if s.Ownership == topology.Shared {
		return s, nil
	}
	if len(s.Tags) == 0 { // DisableSubnetTags; without these, neither kops nor Quorate would find the subnet again
		s.Tags = topology.BaseTags(ts.cloud.cluster, s.Name)
	}
	s.AssignIPv6, s.HostnameType = s.IPv6CIDR != "", "ip-name"
	if fi.ValueOf(t.ResourceBasedNaming) {
		s.HostnameType = "resource-name"
		s.DNS64, s.ResourceNameA, s.ResourceNameAAAA = !s.CIDR.IsValid(), s.CIDR.IsValid(), s.IPv6CIDR != ""
	}
	return s, nil
}

func subnetRef(t *awstasks.Subnet) topology.Ref {
	return ref(topology.KindSubnet, t.Shared, t.ID, t.Name)
}
