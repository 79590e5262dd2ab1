package terraform

// checkDNS accepts the DNS resources that package desired derives itself, together with the placeholder records that kops
// creates only when it applies directly: aliases of load balancers, and the association of a private zone with the VPC.
func checkDNS(b *block) {
	b.markRead("zone_id")
	if b.kind == "aws_route53_zone_association" {
		b.markRead("vpc_id")
		return
	}
	b.markRead("name")
	if kind := b.text("type"); kind != "A" && kind != "AAAA" {
		b.reportValue("type")
	}
	alias := b.child("alias")
	alias.markRead("name", "zone_id")
	alias.expect("evaluate_target_health", "false")
}
