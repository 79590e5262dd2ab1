package terraform

import "github.com/quorate/quorate/topology"

func convertOIDCProvider(b *block) topology.Resource {
	return topology.OIDCProvider{
		Issuer: b.text("url"), ClientIDs: sorted(b.texts("client_id_list")), Thumbprints: sorted(b.texts("thumbprint_list")),
		Tags: b.tags(), Ownership: topology.Owned,
	}
}
