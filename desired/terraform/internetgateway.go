package terraform

import "github.com/quorate/quorate/internal/topology"

func convertInternetGateway(b *block) topology.Resource {
	return topology.InternetGateway{
		Name:      b.resourceName(),
		VPC:       b.vpcAttr(),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

// sharedInternetGateway returns the reference to an existing internet gateway, and adds the gateway to the converted resources if
// the cluster uses an existing VPC. It is therefore required only if a route uses it. The gateway is named after its VPC, which
// has at most one.
func (c *config) sharedInternetGateway(string) topology.Ref {
	gateway := topology.InternetGateway{Name: c.vpcRef().Name, VPC: c.vpcRef(), Ownership: topology.Shared}
	if !c.sharesVPC() {
		return gateway.Ref()
	}
	return c.addResource(gateway)
}
