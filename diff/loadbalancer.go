package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var loadBalancerFields = []field{
	// Two clusters tell theirs apart by the Name tag; AWS's own name is a detail of making.
	forbid(condition.Of(condition.LoadBalancerScheme), "internal"),
	judged("subnets", onlyMore[topology.SubnetMapping](condition.Of(condition.LoadBalancerPlace))),
	judged("securityGroups", swapGroups),
	on(InPlace, "crossZone", "accessLog", "addressType"),
	exactTags,
}

// swapGroups follows AWS: a network load balancer made without security groups
// cannot get any, and one made with them cannot lose them all.
func swapGroups(want, have []topology.Ref) (Effect, condition.Condition) {
	if (len(want) == 0) != (len(have) == 0) {
		return Forbid, condition.Of(condition.LoadBalancerGroups)
	}
	return InPlace, condition.Condition{}
}
