package terraform

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

func convertNATGateway(b *block) topology.Resource {
	return topology.NATGateway{
		Name:      b.resourceName(),
		Subnet:    b.refAttr("subnet_id", byID(topology.KindSubnet)),
		ElasticIP: b.refAttr("allocation_id", b.sharedElasticIP),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

// sharedNATGateway adds an existing NAT gateway to the converted resources, and returns its reference. It gets the tag
// kubernetes.io/cluster/NAME=shared if it is a subnet's egress, but not if it is only the target of an additional route.
func (c *config) sharedNATGateway(id string) topology.Ref {
	gateway := topology.NATGateway{Name: id, Ownership: topology.Shared}
	if slices.ContainsFunc(c.Manifests.cluster.Spec.Subnets, func(s subnetSpec) bool { return s.Egress == id }) {
		gateway.Tags = c.sharedTags()
	}
	return c.addResource(gateway)
}
