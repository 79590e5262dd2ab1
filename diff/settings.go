package diff

import (
	"strings"

	"github.com/quorate/quorate/diff/manifest"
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

	spec := manifest.Edit{Path: []string{"spec"}, Old: yamldoc.ParseMap(have.Content)["spec"], New: yamldoc.ParseMap(want.Content)["spec"]}

	var settings []Setting
	for _, edit := range spec.Leaves(yamldoc.Children) {
		if yamldoc.EqualAsText(edit.New, edit.Old) {
			continue
		}

		setting := Setting{
			Group: group,
			Path:  strings.Join(edit.Path, "."),
			Have:  redact.Setting(edit.Path, edit.Old),
			Want:  redact.Setting(edit.Path, edit.New),
		}
		if setting.Have == setting.Want {
			setting.Want += changedSuffix
		}
		settings = append(settings, setting)
	}
	return settings
}
