package diff

import "github.com/quorate/quorate/condition"

// The CIDR is the resource's name, so a range can be added or removed, but not changed.
var vpcCIDRFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a range"), "vpc"),
}
