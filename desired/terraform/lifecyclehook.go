package terraform

import "github.com/quorate/quorate/internal/topology"

func convertLifecycleHook(b *block) topology.Resource {
	return topology.LifecycleHook{
		Name:          b.resourceName(),
		Group:         b.refAttr("autoscaling_group_name", nil),
		Transition:    b.stringAttr("lifecycle_transition"),
		DefaultResult: b.stringAttr("default_result"),
		Heartbeat:     b.intAttr("heartbeat_timeout"),
		Ownership:     topology.Owned,
	}
}
