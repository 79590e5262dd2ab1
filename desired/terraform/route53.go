package terraform

// checkDNS validates a Route 53 alias record or zone association, and marks it as read without converting it. Package desired
// derives these itself, together with the placeholder records that kops creates only when it changes AWS itself, without
// Terraform.
func checkDNS(b *block) {
	b.markRead("zone_id")
	if b.resourceType == "aws_route53_zone_association" {
		b.markRead("vpc_id")
		return
	}

	b.markRead("name")
	if kind := b.stringAttr("type"); kind != "A" && kind != "AAAA" {
		b.reportUnsupportedValue("type")
	}

	alias := b.nestedBlock("alias")
	alias.markRead("name", "zone_id")
	alias.expectValue("evaluate_target_health", "false")
}
