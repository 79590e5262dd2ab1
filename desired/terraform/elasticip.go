package terraform

import "github.com/quorate/quorate/internal/topology"

// convertElasticIP treats an address without a Name tag as an existing one that the cluster does not own. For a subnet with
// publicIP, kops's Terraform output wrongly allocates a new address.
func convertElasticIP(b *block) topology.Resource {
	b.expectValue("domain", "vpc")
	b.expectValue("vpc", "true")

	ip := topology.ElasticIP{Name: b.resourceName(), Tags: b.tags(), Ownership: topology.Owned}
	if ip.Tags[topology.TagName] == "" {
		ip.Ownership = topology.Shared
	}
	return ip
}

// elasticIPName returns the Name tag of an address or, if it has none, the publicIP of the subnet in its zone.
func elasticIPName(b *block) string {
	if name := b.tags()[topology.TagName]; name != "" {
		return name
	}

	for _, subnet := range b.Manifests.cluster.Spec.Subnets {
		isInZone := labelOf(subnet.Zone+"."+b.clusterName()) == b.label
		if isInZone && subnet.PublicIP != "" {
			return subnet.PublicIP
		}
	}
	return ""
}

func (c *config) sharedElasticIP(allocation string) topology.Ref {
	return c.addResource(topology.ElasticIP{Name: allocation, Tags: c.sharedTags(), Ownership: topology.Shared})
}
