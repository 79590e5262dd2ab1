package diff

import (
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var loadBalancerFields = []fieldComparator{
	// Load balancers are identified by their Name tag. The AWS name only matters at creation and is not compared.
	compareWith(placementChanges),
	classifyField("securityGroups", classifySecurityGroups),
	compareFields(InPlace, "crossZone", "accessLog", "addressType"),
	exactTags,
}

// placementChanges forbids another scheme, and the loss of a subnet or an address. Different fields of the manifest decide those for
// the load balancers of the API and of the bastion.
func placementChanges(want, have topology.LoadBalancer) []FieldChange {
	typeField := "api.loadBalancer.type"
	losesSubnet := condition.Of(condition.LoadBalancerSubnets)
	if strings.HasPrefix(want.Name, "bastion.") {
		typeField = "topology.bastion.loadBalancer.type"
		losesSubnet = condition.Of(condition.BastionSubnets)
	}

	compareScheme := forbidChanges(condition.Of(condition.LoadBalancerScheme, "field", typeField), "internal")
	compareSubnets := classifyField("subnets", forbidRemovals[topology.SubnetMapping](losesSubnet))
	return append(compareScheme(want, have), compareSubnets(want, have)...)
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
