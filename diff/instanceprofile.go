package diff

import (
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var instanceProfileFields = []fieldComparator{
	classifyField("role", classifyProfileRole),
	exactTags,
}

// classifyProfileRole allows any change of the role. If the profile already has one, its instances lose that role's permissions.
func classifyProfileRole(_, have topology.Ref) (Effect, condition.Condition) {
	if have.IsZero() {
		return InPlace, condition.Condition{}
	}
	return InPlace, permissionsRemoved([]string{"those of the role " + have.Name})
}
