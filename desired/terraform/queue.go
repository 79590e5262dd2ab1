package terraform

import "github.com/quorate/quorate/topology"

func convertQueue(b *block) topology.Resource {
	policy, err := topology.CanonicalPolicy(topology.PolicyWithoutAccount(b.file("policy"), b.name(), b.Account))
	if err != nil {
		b.reportValue("policy")
	}
	return topology.Queue{Name: b.name(), Retention: b.number("message_retention_seconds"), Policy: policy, Tags: b.tags(), Ownership: topology.Owned}
}
