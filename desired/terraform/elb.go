package terraform

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

func convertLoadBalancer(b *block) topology.Resource {
	log := b.nestedBlock("access_logs")
	lb := topology.LoadBalancer{
		Name:           b.resourceName(),
		AWSName:        b.stringAttr("name"),
		Internal:       b.boolAttr("internal"),
		SecurityGroups: b.refsAttr("security_groups", b.sharedSecurityGroup),
		CrossZone:      b.boolAttr("enable_cross_zone_load_balancing"),
		AddressType:    cmp.Or(b.stringAttr("ip_address_type"), "ipv4"),
		AccessLog:      topology.AccessLog{Bucket: log.stringAttr("bucket"), Prefix: log.stringAttr("prefix")},
		Tags:           b.tags(),
		Ownership:      topology.Owned,
	}

	b.expectValue("load_balancer_type", "network")
	log.expectValue("enabled", "true")

	for _, mapping := range b.nestedBlocks("subnet_mapping") {
		lb.Subnets = append(lb.Subnets, topology.SubnetMapping{
			Subnet:      mapping.refAttr("subnet_id", byID(topology.KindSubnet)),
			PrivateIPv4: mapping.stringAttr("private_ipv4_address"),
			Allocation:  mapping.refAttr("allocation_id", topology.Given),
		})
	}
	slices.SortFunc(lb.Subnets, func(a, b topology.SubnetMapping) int { return topology.CompareRefs(a.Subnet, b.Subnet) })
	return lb
}

func convertListener(b *block) topology.Resource {
	action := b.nestedBlock("default_action")
	action.expectValue("type", "forward")
	return topology.Listener{
		LoadBalancer: b.refAttr("load_balancer_arn", nil),
		Port:         b.intAttr("port"),
		Protocol:     b.stringAttr("protocol"),
		Certificate:  b.stringAttr("certificate_arn"),
		SSLPolicy:    b.stringAttr("ssl_policy"),
		TargetGroup:  action.refAttr("target_group_arn", topology.Given),
		Ownership:    topology.Owned,
	}
}

func convertTargetGroup(b *block) topology.Resource {
	check := b.nestedBlock("health_check")
	return topology.TargetGroup{
		Name:                  b.resourceName(),
		VPC:                   b.vpcAttr(),
		Port:                  b.intAttr("port"),
		Protocol:              b.stringAttr("protocol"),
		HealthProtocol:        check.stringAttr("protocol"),
		HealthPath:            check.stringAttr("path"),
		HealthInterval:        check.intAttr("interval"),
		HealthyThreshold:      check.intAttr("healthy_threshold"),
		UnhealthyThreshold:    check.intAttr("unhealthy_threshold"),
		DeregistrationDelay:   b.intAttr("deregistration_delay"),
		ConnectionTermination: b.boolAttr("connection_termination"),
		Tags:                  b.tags(),
		Ownership:             topology.Owned,
	}
}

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
