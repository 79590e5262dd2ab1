package terraform

import "github.com/quorate/quorate/topology"

func convertLifecycleHook(b *block) topology.Resource {
	return topology.LifecycleHook{
		Name: b.name(), Group: b.ref("autoscaling_group_name", nil), Transition: b.text("lifecycle_transition"),
		DefaultResult: b.text("default_result"), Heartbeat: b.number("heartbeat_timeout"), Ownership: topology.Owned,
	}
}
