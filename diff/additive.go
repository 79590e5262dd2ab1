package diff

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/topology"
)

// OnlyAdds reports whether change c leaves everything that exists untouched: it creates a resource, or adds tags, list items or
// capacity. Overwriting a value does not count as adding. The exception is a state store file, which may be rewritten as long
// as that replaces no nodes.
func (p Plan) OnlyAdds(c Change) bool {
	switch {
	case p.RiskOf(c) > RiskInPlace: // it replaces instances, affects etcd quorum, or destroys something
		return false
	case c.Effect == Create, c.Effect == InPlace && c.Ref.Kind == topology.KindStoreFile:
		return true
	}
	return c.Effect == InPlace && !slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return !f.onlyAdds() })
}

// capacityFields are the numeric fields in which an increase only adds capacity.
var capacityFields = []string{"min", "max", "sizeGiB", "iops", "throughput"}

// onlyAdds reports whether the change sets a field that was unset, increases a capacity, or extends a JSON value.
func (f FieldChange) onlyAdds() bool {
	if f.Have == "" {
		return !strings.HasPrefix(f.Path, "permissionsBoundary") // a boundary takes permissions away
	}

	if slices.Contains(capacityFields, f.Path) {
		want, wantErr := strconv.Atoi(f.Want)
		have, haveErr := strconv.Atoi(f.Have)
		return wantErr == nil && haveErr == nil && want > have
	}

	var want, have any
	return json.Unmarshal([]byte(f.Want), &want) == nil &&
		json.Unmarshal([]byte(f.Have), &have) == nil &&
		containsJSON(want, have)
}

// containsJSON reports whether the decoded JSON value want has every field and every list item of have.
func containsJSON(want, have any) bool {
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
			if !containsJSON(fields[key], value) {
				return false
			}
		}
		return true
	}
	return want == have
}
