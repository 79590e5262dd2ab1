package terraform

import "github.com/quorate/quorate/topology"

// convertElasticIP corrects kops's Terraform output, which allocates a new address for a subnet with publicIP.
func convertElasticIP(b *block) topology.Resource {
	b.expect("domain", "vpc")
	b.expect("vpc", "true")
	ip := topology.ElasticIP{Name: b.name(), Tags: b.tags(), Ownership: topology.Owned}
	if ip.Tags[topology.TagName] == "" {
		ip.Ownership = topology.Shared
	}
	return ip
}

func elasticIPName(b *block) string {
	name := b.tags()[topology.TagName]
	for _, s := range b.Manifests.cluster.Spec.Subnets {
		if name == "" && labelOf(s.Zone+"."+b.clusterName()) == b.label {
			name = s.PublicIP
		}
	}
	return name
}

func (c *config) sharedElasticIP(allocation string) topology.Ref {
	return c.add(topology.ElasticIP{Name: allocation, Tags: c.sharedTags(), Ownership: topology.Shared})
}
