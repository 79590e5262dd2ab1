package diff

import "github.com/quorate/quorate/internal/condition"

var subnetFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a subnet"), "vpc"),
	forbidChanges(condition.Of(condition.SubnetImmutable, "field", "zone"), "zone"),
	forbidChanges(condition.Of(condition.SubnetImmutable, "field", "cidr"), "cidr"),
	classifyField("ipv6CIDR", classifyIPv6CIDR),
	compareFields(InPlace, "assignIPv6", "dns64", "hostnameType", "resourceNameA", "resourceNameAAAA"),
	missingTags,
}

// classifyIPv6CIDR allows adding an IPv6 range to a subnet. It forbids removing or changing one, which would disconnect
// everything that has an address in it.
func classifyIPv6CIDR(_, have string) (Effect, condition.Condition) {
	if have == "" {
		return InPlace, condition.Condition{}
	}
	return Forbid, condition.Of(condition.SubnetImmutable, "field", "ipv6CIDR")
}
