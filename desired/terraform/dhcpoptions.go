package terraform

import "github.com/quorate/quorate/internal/topology"

func convertDHCPOptions(b *block) topology.Resource {
	return topology.DHCPOptions{
		Name:              b.resourceName(),
		DomainName:        b.stringAttr("domain_name"),
		DomainNameServers: b.stringsAttr("domain_name_servers"),
		Tags:              b.tags(),
		Ownership:         topology.Owned,
	}
}
