package terraform

import "github.com/quorate/quorate/topology"

func convertQueue(b *block) topology.Resource {
	policy, err := topology.CanonicalPolicy(topology.PolicyWithoutAccount(b.fileAttr("policy"), b.resourceName(), b.Account))
	if err != nil {
		b.reportUnsupportedValue("policy")
	}
	return topology.Queue{
		Name:      b.resourceName(),
		Retention: b.intAttr("message_retention_seconds"),
		Policy:    policy,
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}
