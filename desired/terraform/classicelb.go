package terraform

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

func convertClassicELB(b *block) topology.Resource {
	check := b.nestedBlock("health_check")
	log := b.nestedBlock("access_logs")
	lb := topology.ClassicELB{
		Name:           b.resourceName(),
		AWSName:        b.stringAttr("name"),
		Internal:       b.boolAttr("internal"),
		Subnets:        b.refsAttr("subnets", byID(topology.KindSubnet)),
		SecurityGroups: b.refsAttr("security_groups", b.sharedSecurityGroup),
		HealthCheck: topology.ClassicCheck{
			Target:             check.stringAttr("target"),
			Interval:           check.intAttr("interval"),
			Timeout:            check.intAttr("timeout"),
			HealthyThreshold:   check.intAttr("healthy_threshold"),
			UnhealthyThreshold: check.intAttr("unhealthy_threshold"),
		},
		CrossZone:   b.boolAttr("cross_zone_load_balancing"),
		IdleTimeout: b.intAttr("idle_timeout"),
		AccessLog: topology.AccessLog{
			Bucket:   log.stringAttr("bucket"),
			Prefix:   log.stringAttr("bucket_prefix"),
			Interval: log.intAttr("interval"),
		},
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}

	log.expectValue("enabled", "true")
	timeout := b.intAttr("connection_draining_timeout") // read it in any case, or it is reported as unsupported
	if b.boolAttr("connection_draining") {
		lb.DrainingTimeout = timeout
	}

	for _, listener := range b.nestedBlocks("listener") {
		lb.Listeners = append(lb.Listeners, topology.ClassicListener{
			Port:             listener.intAttr("lb_port"),
			Protocol:         listener.stringAttr("lb_protocol"),
			InstancePort:     listener.intAttr("instance_port"),
			InstanceProtocol: listener.stringAttr("instance_protocol"),
			Certificate:      listener.stringAttr("ssl_certificate_id"),
		})
	}
	slices.SortFunc(lb.Listeners, func(a, b topology.ClassicListener) int { return cmp.Compare(a.Port, b.Port) })
	return lb
}
