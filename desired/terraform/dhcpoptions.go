package terraform

import "github.com/quorate/quorate/topology"

func convertDHCPOptions(b *block) topology.Resource {
	return topology.DHCPOptions{
		Name: b.name(), DomainName: b.text("domain_name"), DomainNameServers: b.texts("domain_name_servers"), Tags: b.tags(), Ownership: topology.Owned,
	}
}
