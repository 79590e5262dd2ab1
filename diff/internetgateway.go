package diff

import (
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var internetGatewayFields = []fieldComparator{
	classifyField("vpc", classifyGatewayAttachment),
	missingTags,
}

// classifyGatewayAttachment allows attaching a detached internet gateway. It forbids taking one away from another VPC.
func classifyGatewayAttachment(_, have topology.Ref) (Effect, condition.Condition) {
	if have.IsZero() {
		return InPlace, condition.Condition{}
	}
	return Forbid, condition.Of(condition.GatewayElsewhere)
}
