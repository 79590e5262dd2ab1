package diff

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// A Difference is the smallest piece of a change that can have a cause of its own: a field, a setting of a manifest, or the
// creation or deletion of a resource. Want holds no secret, so it can be equal for two secrets.
type Difference struct {
	Ref  topology.Ref
	Path string
	Want string
}

// Differences lists the pieces of the change. It is empty for the zero Change.
func (c Change) Differences() []Difference {
	if c.Effect == None {
		return nil
	}
	if c.isIndivisible() {
		return []Difference{{Ref: c.Ref, Want: c.Effect.String()}}
	}

	var all []Difference
	for _, f := range c.Fields {
		all = append(all, c.fieldDifference(f))
	}
	for _, s := range c.Settings() {
		all = append(all, c.settingDifference(s))
	}

	switch want := c.Want.(type) {
	case topology.StoreFile: // its fields are abridged, so they may not show that two files differ
		sum := sha256.Sum256([]byte(want.Content))
		all = append(all, Difference{Ref: c.Ref, Path: "(content)", Want: fmt.Sprintf("%x", sum[:8])})
	case topology.AutoScalingGroup:
		all = append(all, c.nodeDifferences(want)...)
	}
	return all
}

// isIndivisible reports whether the change concerns the resource as a whole, as its creation or deletion does.
func (c Change) isIndivisible() bool { return c.Want == nil || c.Have == nil || len(c.Fields) == 0 }

func (c Change) fieldDifference(f FieldChange) Difference {
	return Difference{Ref: c.Ref, Path: f.Path, Want: f.Want}
}

func (c Change) settingDifference(s Setting) Difference {
	return Difference{Ref: c.Ref, Path: "(setting) " + s.Path, Want: s.Want}
}

// The paths of what a group's nodes still lack once its launch template is written. No field shows that.
const (
	nodeVersionPath = "(node version)"
	nodeTypePath    = "(node type)"
	nodeLabelPrefix = "(node label) "
)

// nodeDifferences returns the Kubernetes version, the instance type and the values of labels that some of the group's nodes do not have yet.
func (c Change) nodeDifferences(want topology.AutoScalingGroup) []Difference {
	var all []Difference

	have, _ := c.Have.(topology.AutoScalingGroup)
	wanted := strings.TrimPrefix(want.KubernetesVersion, "v")
	differs := func(version string) bool {
		return version != "" && wanted != "" && strings.TrimPrefix(version, "v") != wanted
	}
	hasOldNode := slices.ContainsFunc(c.Old, func(old OldInstance) bool { return differs(old.KubernetesVersion) })
	if differs(have.KubernetesVersion) || hasOldNode {
		all = append(all, Difference{Ref: c.Ref, Path: nodeVersionPath, Want: wanted})
	}

	if i := slices.IndexFunc(c.Old, func(old OldInstance) bool { return old.NewType != "" }); i >= 0 {
		all = append(all, Difference{Ref: c.Ref, Path: nodeTypePath, Want: c.Old[i].NewType})
	}
	for _, key := range c.OutdatedLabels {
		all = append(all, Difference{Ref: c.Ref, Path: nodeLabelPrefix + key, Want: formatTag(want.Tags, key)})
	}
	return all
}
