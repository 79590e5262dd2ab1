package diff

import "github.com/quorate/quorate/internal/condition"

// Only the VPC is compared, and a range cannot move to another one. The CIDR is the resource's name, so a different CIDR is a
// different resource.
var vpcCIDRFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a range"), "vpc"),
}
