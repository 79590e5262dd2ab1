package terraform

import "github.com/quorate/quorate/internal/topology"

func convertInstanceProfile(b *block) topology.Resource {
	return topology.InstanceProfile{
		Name:      b.resourceName(),
		Role:      b.refAttr("role", nil),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

func (c *config) sharedInstanceProfile(name string) topology.Ref {
	return c.addResource(topology.InstanceProfile{Name: name, Ownership: topology.Shared})
}
