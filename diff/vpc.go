package diff

import "github.com/quorate/quorate/internal/condition"

var vpcFields = []fieldComparator{
	forbidChanges(condition.Of(condition.VPCRangeImmutable), "cidr"),
	compareFields(InPlace, "amazonIPv6", "dnsSupport", "dnsHostnames", "dhcpOptions"),
	missingTags,
}
