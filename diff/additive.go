package diff

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/topology"
)

// OnlyAdds reports that a change of the plan leaves everything that is there as it is: it creates a resource, or adds tags,
// list items or capacity. A change that overwrites a value does not count. Files of the state store may be rewritten, unless
// that replaces nodes.
func (p Plan) OnlyAdds(c Change) bool {
	switch {
	case p.RiskOf(c) > RiskInPlace: // every roll is
		return false
	case c.Effect == Create, c.Effect == InPlace && c.Ref.Kind == topology.KindStoreFile:
		return true
	}
	return c.Effect == InPlace && !slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return !f.onlyAdds() })
}

// capacities are the fields of which a higher value takes nothing away.
var capacities = []string{"min", "max", "sizeGiB", "iops", "throughput"}

func (f FieldChange) onlyAdds() bool {
	if f.Have == "" {
		return !strings.HasPrefix(f.Path, "permissionsBoundary") // a boundary takes permissions away
	}
	if slices.Contains(capacities, f.Path) {
		want, wantErr := strconv.Atoi(f.Want)
		have, haveErr := strconv.Atoi(f.Have)
		return wantErr == nil && haveErr == nil && want > have
	}
	var want, have any
	return json.Unmarshal([]byte(f.Want), &want) == nil && json.Unmarshal([]byte(f.Have), &have) == nil && includes(want, have)
}

// includes compares decoded JSON: want has every field and every list item of have.
func includes(want, have any) bool {
	switch have := have.(type) {
	case nil:
		return true
	case []any:
		items, _ := want.([]any)
		return !slices.ContainsFunc(have, func(h any) bool {
			return !slices.ContainsFunc(items, func(w any) bool { return reflect.DeepEqual(w, h) })
		})
	case map[string]any:
		fields, _ := want.(map[string]any)
		for key, value := range have {
			if !includes(fields[key], value) {
				return false
			}
		}
		return true
	}
	return want == have
}
