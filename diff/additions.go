package diff

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// OnlyAdds reports whether change c leaves everything that exists untouched: it creates a resource, or adds tags, list items or
// capacity. Overwriting a value does not count as adding. The exception is a state store file, which may be rewritten as long
// as that replaces no nodes.
func (p Plan) OnlyAdds(c Change) bool {
	if p.RiskOf(c) > RiskInPlace { // it replaces instances, affects etcd quorum, or destroys something
		return false
	}
	if c.Effect != InPlace {
		return c.Effect == Create
	}
	return c.Ref.Kind == topology.KindStoreFile || lists.Every(c.Fields, FieldChange.onlyAdds)
}

// capacityFields are the numeric fields in which an increase only adds capacity.
var capacityFields = []string{"min", "max", "sizeGiB", "iops", "throughput"}

// onlyAdds reports whether the change sets a field that was unset, increases a capacity, or extends a JSON value.
func (f FieldChange) onlyAdds() bool {
	if f.Have == "" {
		return !strings.HasPrefix(f.Path, "permissionsBoundary") // a boundary takes permissions away
	}

	if slices.Contains(capacityFields, f.Path) {
		want, have, areNumbers := f.intValues()
		return areNumbers && want > have
	}

	var want, have any
	if err := json.Unmarshal([]byte(f.Want), &want); err != nil {
		return false
	}
	if err := json.Unmarshal([]byte(f.Have), &have); err != nil {
		return false
	}
	return containsJSON(want, have)
}

// containsJSON reports whether the decoded JSON value want has every field and every list item of have.
func containsJSON(want, have any) bool {
	switch have := have.(type) {
	case nil:
		return true
	case []any:
		items, _ := want.([]any)
		return lists.Every(have, func(item any) bool { return yamldoc.Contains(items, item) })
	case map[string]any:
		fields, _ := want.(map[string]any)
		for key, value := range have {
			if !containsJSON(fields[key], value) {
				return false
			}
		}
		return true
	}
	return want == have
}
