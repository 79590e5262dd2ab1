package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// ClusterManifestRef refers to the Cluster's manifest in the state store.
var ClusterManifestRef = topology.StoreFile{Path: topology.ClusterManifest}.Ref()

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
	return s.Have == redact.Hidden || s.Want == redact.Hidden || s.Want == s.Have+changedSuffix
}

// Settings returns the manifest fields that the change edits, sorted by path. It returns nil unless the change is to the
// Cluster or an InstanceGroup in the state store.
func (c Change) Settings() []Setting {
	group, isGroup := strings.CutPrefix(c.Ref.Name, "instancegroup/")
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	isManifest := c.Ref.Kind == topology.KindStoreFile && (isGroup || c.Ref == ClusterManifestRef)
	if !isManifest || want.Pending != "" {
		return nil
	}
	if !isGroup {
		group = ""
	}

	wantSpec := yamldoc.ParseMap(want.Content)["spec"]
	haveSpec := yamldoc.ParseMap(have.Content)["spec"]
	return compareSettings(group, []string{"spec"}, wantSpec, haveSpec)
}

// compareSettings recursively compares the values at keyPath, and returns a Setting for each leaf that differs.
func compareSettings(group string, keyPath []string, want, have any) []Setting {
	if yamldoc.EqualAsText(want, have) {
		return nil
	}

	wantChildren, wantHasChildren := yamldoc.Children(want)
	haveChildren, haveHasChildren := yamldoc.Children(have)
	keys := lists.UnionKeys(wantChildren, haveChildren)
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
		Have:  redact.Setting(keyPath, have),
		Want:  redact.Setting(keyPath, want),
	}
	if setting.Have == setting.Want {
		setting.Want += changedSuffix
	}
	return []Setting{setting}
}
