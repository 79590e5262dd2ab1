package diff

import "github.com/quorate/quorate/internal/condition"

var targetGroupFields = []fieldComparator{
	forbidChanges(condition.Of(condition.TargetGroupImmutable), "vpc", "port", "protocol"),
	compareFields(InPlace, "healthProtocol", "healthPath", "healthInterval", "healthyThreshold", "unhealthyThreshold", "deregistrationDelay",
		"connectionTermination"),
	exactTags,
}
