package terraform

import "github.com/quorate/quorate/topology"

func convertInternetGateway(b *block) topology.Resource {
	return topology.InternetGateway{Name: b.name(), VPC: b.vpc(), Tags: b.tags(), Ownership: topology.Owned}
}

// sharedInternetGateway is named like its VPC, which has at most one. It is expected only where a route needs it.
func (c *config) sharedInternetGateway(string) topology.Ref {
	g := topology.InternetGateway{Name: c.vpcRef().Name, VPC: c.vpcRef(), Ownership: topology.Shared}
	if !c.sharesVPC() {
		return g.Ref()
	}
	return c.add(g)
}
