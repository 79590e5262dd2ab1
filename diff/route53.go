package diff

import (
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Only the alias target of a record is compared. The addresses in a non-alias record belong to dns-controller, which writes
// them from inside the cluster.
var dnsRecordFields = []fieldComparator{
	classifyField("alias", classifyAliasChange),
}

// classifyAliasChange forbids removing a record's alias to a load balancer. The record would point to an unused address,
// because dns-controller only publishes the addresses of instances that were launched without a load balancer.
func classifyAliasChange(want, _ topology.Ref) (Effect, condition.Condition) {
	if want.IsZero() {
		return Forbid, condition.Of(condition.APINameUnresolved)
	}
	return InPlace, condition.Condition{}
}

// Route 53 cannot modify an association, so one with another VPC is a new association.
var zoneAssociationFields = []fieldComparator{
	compareFields(Replace, "vpc"),
}
