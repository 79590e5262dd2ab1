package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var instanceProfileFields = []fieldComparator{
	classifyField("role", func(_, have topology.Ref) (Effect, condition.Condition) {
		if have.IsZero() {
			return InPlace, condition.Condition{}
		}
		return InPlace, permissionsRemoved([]string{"those of the role " + have.Name})
	}),
	exactTags,
}
