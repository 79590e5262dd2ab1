package terraform

import "github.com/quorate/quorate/internal/topology"

func convertEgressOnlyGateway(b *block) topology.Resource {
	return topology.EgressOnlyGateway{
		Name:      b.resourceName(),
		VPC:       b.vpcAttr(),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

// sharedEgressOnlyGateway returns the reference to an existing egress-only gateway, and adds the gateway to the converted
// resources if the cluster uses an existing VPC. The gateway is named after its VPC, which has at most one.
func (c *config) sharedEgressOnlyGateway(string) topology.Ref {
	gateway := topology.EgressOnlyGateway{Name: c.vpcRef().Name, VPC: c.vpcRef(), Ownership: topology.Shared}
	if !c.sharesVPC() {
		return gateway.Ref()
	}
	return c.addResource(gateway)
}
