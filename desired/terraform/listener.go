package terraform

import "github.com/quorate/quorate/topology"

func convertListener(b *block) topology.Resource {
	action := b.child("default_action")
	action.expect("type", "forward")
	return topology.Listener{
		LoadBalancer: b.ref("load_balancer_arn", nil), Port: b.number("port"), Protocol: b.text("protocol"),
		Certificate: b.text("certificate_arn"), SSLPolicy: b.text("ssl_policy"), TargetGroup: action.ref("target_group_arn", topology.Given),
		Ownership: topology.Owned,
	}
}
