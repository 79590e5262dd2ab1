package terraform

import "github.com/quorate/quorate/internal/topology"

func convertQueue(b *block) topology.Resource {
	policy := topology.PolicyWithoutAccount(b.fileAttr("policy"), b.resourceName(), b.Account)
	return topology.Queue{
		Name:      b.resourceName(),
		Retention: b.intAttr("message_retention_seconds"),
		Policy:    b.canonicalPolicy("policy", policy),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}
