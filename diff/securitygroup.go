package diff

import "github.com/quorate/quorate/internal/condition"

var securityGroupFields = []fieldComparator{
	forbidChanges(condition.Of(condition.NotAdoptable, "change", "change the description of a security group"), "description"),
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a security group"), "vpc"),
	missingTags,
}
