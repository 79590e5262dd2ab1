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

func convertEventRule(b *block) topology.Resource {
	rule := topology.EventRule{
		Name:      b.resourceName(),
		Pattern:   b.fileAttr("event_pattern"),
		Enabled:   true,
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
	for _, target := range b.findReferrers("aws_cloudwatch_event_target", "rule", b) {
		rule.Target = target.refAttr("arn", nil)
	}
	return rule
}
