package terraform

import "github.com/quorate/quorate/topology"

func convertInstanceProfile(b *block) topology.Resource {
	return topology.InstanceProfile{Name: b.name(), Role: b.ref("role", nil), Tags: b.tags(), Ownership: topology.Owned}
}

func (c *config) sharedInstanceProfile(name string) topology.Ref {
	return c.add(topology.InstanceProfile{Name: name, Ownership: topology.Shared})
}
