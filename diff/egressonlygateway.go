package diff

import "github.com/quorate/quorate/internal/condition"

var egressOnlyGatewayFields = []fieldComparator{
	forbidChanges(condition.Of(condition.NotAdoptable, "change", "move the gateway to another VPC"), "vpc"),
	missingTags,
}
