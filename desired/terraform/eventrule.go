package terraform

import "github.com/quorate/quorate/topology"

func convertEventRule(b *block) topology.Resource {
	rule := topology.EventRule{Name: b.name(), Pattern: b.file("event_pattern"), Enabled: true, Tags: b.tags(), Ownership: topology.Owned}
	for _, target := range b.referrers("aws_cloudwatch_event_target", "rule", b) {
		rule.Target = target.ref("arn", nil)
	}
	return rule
}
