package diff

import "github.com/quorate/quorate/internal/condition"

var dhcpOptionsFields = []fieldComparator{
	forbidChanges(
		condition.Of(condition.NotAdoptable, "change", "change the values of a DHCP option set"),
		"domainName", "domainNameServers",
	),
	missingTags,
}
