package diff

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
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

// Split divides the change into the differences that match and the rest. A side without differences is the zero Change. The
// results are for display, and must not be applied.
func (c Change) Split(matches func(Difference) bool) (matching, rest Change) {
	matched, others := partition(c.Differences(), matches)
	if len(others) == 0 {
		return c, Change{}
	}
	if len(matched) == 0 {
		return Change{}, c
	}
	return c.withOnly(matched), c.withOnly(others)
}

// withOnly returns the change as if it had only the given differences.
func (c Change) withOnly(kept []Difference) Change {
	only := Change{Ref: c.Ref, Effect: InPlace, Want: c.Want, Have: c.Have}
	for _, f := range c.Fields {
		if slices.Contains(kept, c.fieldDifference(f)) {
			only.Fields = append(only.Fields, f)
		}
	}
	for _, s := range c.Settings() {
		if !slices.Contains(kept, c.settingDifference(s)) {
			only.OmittedSettings = append(only.OmittedSettings, s.Path)
		}
	}

	if only.Has(RelabelField) {
		only.Relabeled = c.Relabeled
	}
	for _, key := range c.OutdatedLabels {
		if hasPath(kept, nodeLabelPrefix+key) {
			only.OutdatedLabels = append(only.OutdatedLabels, key)
		}
	}
	if only.Has("mixed") {
		only.ReplacedByAWS = c.ReplacedByAWS
	}

	only.updateEffect()
	if only.Effect == c.Effect {
		only.Member = c.Member
	}

	if only.Effect >= Roll {
		only.Old = slices.DeleteFunc(slices.Clone(c.Old), func(old OldInstance) bool {
			if old.Surplus {
				return c.Has(SurplusField) && !only.Has(SurplusField)
			}
			return c.Has(InstancesField) && !only.Has(InstancesField)
		})
	}
	only.hideGroupDifferences(kept)
	return only
}

// hideGroupDifferences makes the sides of a group agree in the sizes, version and instance type that are not among kept. A
// summary reads these from the group and its instances, and not from the fields.
func (c *Change) hideGroupDifferences(kept []Difference) {
	want, isGroup := c.Want.(topology.AutoScalingGroup)
	if !isGroup {
		return
	}

	have, _ := c.Have.(topology.AutoScalingGroup)
	if !hasPath(kept, "min") {
		have.Min = want.Min
	}
	if !hasPath(kept, "max") {
		have.Max = want.Max
	}
	if !hasPath(kept, nodeVersionPath) {
		want.KubernetesVersion = ""
	}
	c.Want = want
	c.Have = have

	if !hasPath(kept, nodeTypePath) {
		for i := range c.Old {
			c.Old[i].NewType = ""
		}
	}
}

func hasPath(differences []Difference, path string) bool {
	return slices.ContainsFunc(differences, func(d Difference) bool { return d.Path == path })
}
