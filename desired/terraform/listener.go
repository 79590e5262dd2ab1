package terraform

import "github.com/quorate/quorate/internal/topology"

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
