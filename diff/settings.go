package diff

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// A Setting is one field of a kops manifest that differs from the state store.
type Setting struct {
	// Group is the name of the InstanceGroup, and empty for the Cluster.
	Group string `json:"group,omitempty"`
	// Path is the field, such as spec.kubelet.maxPods. A list item is identified by its name, or else by its index, as in
	// spec.hooks.0.
	Path string `json:"path"`
	// Have and Want are empty if the field is not set. Possible secrets are replaced by "(not shown)".
	Have string `json:"have"`
	Want string `json:"want"`
}

// IsGroupSize reports whether the setting is the minimum or maximum size of an InstanceGroup.
func (s Setting) IsGroupSize() bool { return s.Path == "spec.minSize" || s.Path == "spec.maxSize" }

// IsOpaque reports whether Have and Want do not show how the setting changes, because the value may be a secret.
func (s Setting) IsOpaque() bool {
	return s.Have == hiddenValue || s.Want == hiddenValue || s.Want == s.Have+changedSuffix
}

// Settings returns the manifest fields that the change edits, sorted by path. It returns nil unless the change is to the
// Cluster or an InstanceGroup in the state store.
func (c Change) Settings() []Setting {
	group, isGroup := strings.CutPrefix(c.Ref.Name, "instancegroup/")
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	isManifest := c.Ref.Kind == topology.KindStoreFile && (isGroup || c.Ref == clusterManifestRef)
	if !isManifest || want.Pending != "" {
		return nil
	}
	if !isGroup {
		group = ""
	}

	wantSpec := readFields(want.Content)["spec"]
	haveSpec := readFields(have.Content)["spec"]
	return compareSettings(group, []string{"spec"}, wantSpec, haveSpec)
}

// compareSettings recursively compares the values at keyPath, and returns a Setting for each leaf that differs.
func compareSettings(group string, keyPath []string, want, have any) []Setting {
	if equalAsText(want, have) {
		return nil
	}

	wantChildren, wantHasChildren := settingChildren(want)
	haveChildren, haveHasChildren := settingChildren(have)
	keys := unionKeys(wantChildren, haveChildren)
	if wantHasChildren && haveHasChildren && len(keys) > 0 {
		var found []Setting
		for _, key := range keys {
			childPath := append(slices.Clone(keyPath), key)
			found = append(found, compareSettings(group, childPath, wantChildren[key], haveChildren[key])...)
		}
		return found
	}

	setting := Setting{
		Group: group,
		Path:  strings.Join(keyPath, "."),
		Have:  formatSettingValue(keyPath, have),
		Want:  formatSettingValue(keyPath, want),
	}
	if setting.Have == setting.Want {
		setting.Want += changedSuffix
	}
	return []Setting{setting}
}

// settingChildren returns the fields of a map, or the items of a list by name or index. It returns false for a string and for a
// list of strings, which are displayed as one value.
func settingChildren(value any) (map[string]any, bool) {
	if fields, named := namedChildren(value); named || value == nil {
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

// formatSettingValue is like [formatSetting], but writes an empty value as YAML does, because "" means that a field is not set.
func formatSettingValue(keyPath []string, value any) string {
	switch value := value.(type) {
	case map[string]any:
		if len(value) == 0 {
			return "{}"
		}
	case []any:
		if len(value) == 0 {
			return "[]"
		}
	}

	text := formatSetting(keyPath, value)
	if text == "" && value != nil {
		return `""`
	}
	return text
}
