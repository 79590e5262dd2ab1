package diff

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/topology"
)

// A Setting is one field of a kops manifest that differs from the state store.
type Setting struct {
	// Group is the name of the InstanceGroup, and empty for the Cluster.
	Group string `json:"group,omitempty"`
	// Path is the field, such as spec.kubelet.maxPods. List items have their name or else their index, as in spec.hooks.0.
	Path string `json:"path"`
	// Have and Want are empty where the field is not set. What may be a secret is replaced by "(not shown)".
	Have string `json:"have"`
	Want string `json:"want"`
}

// Settings returns the fields that the change edits, sorted by path. It is empty unless the change is of the Cluster or of an
// InstanceGroup in the state store.
func (c Change) Settings() []Setting {
	group, isGroup := strings.CutPrefix(c.Ref.Name, "instancegroup/")
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	if c.Ref.Kind != topology.KindStoreFile || !isGroup && c.Ref.Name != "config" || want.Pending != "" {
		return nil
	}
	if !isGroup {
		group = ""
	}
	return compareSettings(group, []string{"spec"}, readFields(want.Content)["spec"], readFields(have.Content)["spec"])
}

func compareSettings(group string, at []string, want, have any) (found []Setting) {
	if same(want, have) {
		return nil
	}
	w, wantParts := partsOf(want)
	h, haveParts := partsOf(have)
	keys := map[string]any{}
	maps.Copy(keys, w)
	maps.Copy(keys, h)
	if wantParts && haveParts && len(keys) > 0 {
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			found = append(found, compareSettings(group, append(slices.Clone(at), key), w[key], h[key])...)
		}
		return found
	}
	s := Setting{Group: group, Path: strings.Join(at, "."), Have: settingText(at, have), Want: settingText(at, want)}
	if s.Have == s.Want {
		s.Want += ", changed"
	}
	return []Setting{s}
}

// partsOf is false for a text and for a list of texts, which are shown whole.
func partsOf(value any) (map[string]any, bool) {
	if fields, named := fieldsOf(value); named || value == nil {
		return fields, true
	}
	items, _ := value.([]any)
	indexed := map[string]any{}
	for i, item := range items {
		if _, isText := item.(string); !isText {
			indexed[strconv.Itoa(i)] = item
		}
	}
	return indexed, len(items) > 0 && len(indexed) == len(items)
}

func settingText(at []string, value any) string {
	if fields, is := value.(map[string]any); is && len(fields) == 0 {
		return "{}"
	}
	return told(at, value)
}
