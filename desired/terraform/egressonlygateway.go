package terraform

import "github.com/quorate/quorate/topology"

func convertEgressOnlyGateway(b *block) topology.Resource {
	return topology.EgressOnlyGateway{Name: b.name(), VPC: b.vpc(), Tags: b.tags(), Ownership: topology.Owned}
}

// sharedEgressOnlyGateway is named like its VPC, which has at most one.
func (c *config) sharedEgressOnlyGateway(string) topology.Ref {
	g := topology.EgressOnlyGateway{Name: c.vpcRef().Name, VPC: c.vpcRef(), Ownership: topology.Shared}
	if !c.sharesVPC() {
		return g.Ref()
	}
	return c.add(g)
}
