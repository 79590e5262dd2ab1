package terraform

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/topology"
)

func convertClassicELB(b *block) topology.Resource {
	check := b.child("health_check")
	log := b.child("access_logs")
	lb := topology.ClassicELB{
		Name: b.name(), AWSName: b.text("name"), Internal: b.flag("internal"),
		Subnets: b.refs("subnets", byID(topology.KindSubnet)), SecurityGroups: b.refs("security_groups", b.sharedSecurityGroup),
		HealthCheck: topology.ClassicCheck{
			Target: check.text("target"), Interval: check.number("interval"), Timeout: check.number("timeout"),
			HealthyThreshold: check.number("healthy_threshold"), UnhealthyThreshold: check.number("unhealthy_threshold"),
		},
		CrossZone: b.flag("cross_zone_load_balancing"), IdleTimeout: b.number("idle_timeout"),
		AccessLog: topology.AccessLog{Bucket: log.text("bucket"), Prefix: log.text("bucket_prefix"), Interval: log.number("interval")},
		Tags:      b.tags(), Ownership: topology.Owned,
	}
	log.expect("enabled", "true")
	if timeout := b.number("connection_draining_timeout"); b.flag("connection_draining") {
		lb.DrainingTimeout = timeout
	}
	for _, l := range b.blocks("listener") {
		lb.Listeners = append(lb.Listeners, topology.ClassicListener{
			Port: l.number("lb_port"), Protocol: l.text("lb_protocol"), InstancePort: l.number("instance_port"),
			InstanceProtocol: l.text("instance_protocol"), Certificate: l.text("ssl_certificate_id"),
		})
	}
	slices.SortFunc(lb.Listeners, func(a, b topology.ClassicListener) int { return cmp.Compare(a.Port, b.Port) })
	return lb
}
