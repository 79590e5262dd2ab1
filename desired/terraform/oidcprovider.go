package terraform

import "github.com/quorate/quorate/internal/topology"

func convertOIDCProvider(b *block) topology.Resource {
	return topology.OIDCProvider{
		Issuer:      b.stringAttr("url"),
		ClientIDs:   sortedCopy(b.stringsAttr("client_id_list")),
		Thumbprints: sortedCopy(b.stringsAttr("thumbprint_list")),
		Tags:        b.tags(),
		Ownership:   topology.Owned,
	}
}
