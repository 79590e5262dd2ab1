package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var loadBalancerFields = []fieldComparator{
	// Load balancers are identified by their Name tag. The AWS name only matters at creation and is not compared.
	forbidChanges(condition.Of(condition.LoadBalancerScheme), "internal"),
	classifyField("subnets", forbidRemovals[topology.SubnetMapping](condition.Of(condition.LoadBalancerSubnets))),
	classifyField("securityGroups", classifySecurityGroups),
	compareFields(InPlace, "crossZone", "accessLog", "addressType"),
	exactTags,
}

// classifySecurityGroups enforces an AWS restriction: a network load balancer that was created without security groups cannot
// get any, and one that was created with them cannot lose them all.
func classifySecurityGroups(want, have []topology.Ref) (Effect, condition.Condition) {
	wantsGroups := len(want) > 0
	hasGroups := len(have) > 0
	if wantsGroups != hasGroups {
		return Forbid, condition.Of(condition.LoadBalancerGroups)
	}
	return InPlace, condition.Condition{}
}
