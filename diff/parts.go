package diff

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A part is the smallest piece of a resource that a commit can change independently. Most fields are a part of their own, named
// by the field's path. These parts span several fields.
const (
	// TemplatePart is everything that a group's instances are launched from: the launch template version, and the state store
	// files that they read at boot.
	TemplatePart = "template"
	// contentPart is the whole content of a state store file.
	contentPart = "content"
)

// PartOf returns the part that a field of the change belongs to.
func (c Change) PartOf(f FieldChange) string {
	if c.Ref.Kind == topology.KindStoreFile {
		return contentPart
	}
	if c.Ref.Kind != topology.KindAutoScalingGroup {
		return f.Path
	}

	suspendsForScaleDown := f.Path == "suspendedProcesses" && c.Has(SurplusField)
	switch {
	case f.Path == SurplusField, f.Path == StopField, suspendsForScaleDown:
		return "max" // these changes result from a lower maximum size
	case f.Path == "launchTemplate", f.Path == "bootFiles":
		return TemplatePart
	case f.Setting != "", findField(topology.AutoScalingGroup{}, f.Path) < 0:
		return TemplatePart // the instances, or a setting in a boot file
	}
	return f.Path
}

// DifferingParts returns the sorted names of the parts that differ between two states of the same resource.
func DifferingParts(want, have topology.Resource) []string {
	if reflect.DeepEqual(want, have) {
		return nil
	}

	c := Change{Ref: want.Ref()}
	parts := map[string]bool{}
	for _, f := range Compare(want, have) {
		parts[c.PartOf(f)] = true
	}
	return slices.Sorted(maps.Keys(parts))
}

// IsDocument reports whether a part is written whole, so that a change of one setting in it overwrites all others.
func IsDocument(ref topology.Ref, part string) bool {
	documents := []string{contentPart, "userData", "trustPolicy", "policy", "pattern"}
	isTemplate := ref.Kind == topology.KindAutoScalingGroup && part == TemplatePart
	return isTemplate || slices.Contains(documents, part) || strings.HasPrefix(part, "inlinePolicies[")
}

// WithOnlyParts returns a copy of the change that is restricted to the given parts, with its effect (such as in place or rolling
// update) recomputed from the remaining fields.
func (c Change) WithOnlyParts(parts []string) Change {
	only := Change{Ref: c.Ref, Want: c.Want, Have: c.Have, DropsControllerAddress: c.DropsControllerAddress}
	for _, f := range c.Fields {
		if slices.Contains(parts, c.PartOf(f)) {
			only.Fields = append(only.Fields, f)
		}
	}
	if len(only.Fields) == len(c.Fields) {
		return c
	}

	only.Old = slices.DeleteFunc(slices.Clone(c.Old), func(old OldInstance) bool {
		if old.Surplus {
			return !only.Has(SurplusField)
		}
		return !only.Has(InstancesField)
	})
	if only.Has(RelabelField) {
		only.Relabeled = c.Relabeled
		only.OutdatedLabels = c.OutdatedLabels
	}
	only.Terminations = slices.DeleteFunc(slices.Clone(c.Terminations), func(t Termination) bool {
		return t.Field != "" && !only.Has(t.Field)
	})

	only.UpdateEffect()
	return only
}

// KeepParts returns a copy of want that has the values of have in the given parts, such as those of [Policy.KeptDrift]. A part that
// names one entry of a list keeps the whole list. Tags are kept individually.
func KeepParts(want, have topology.Resource, parts []string) topology.Resource {
	if have == nil || len(parts) == 0 {
		return want
	}

	if slices.Contains(parts, "subnets") {
		parts = append(slices.Clone(parts), "zones") // otherwise the instances in a manually added subnet would be replaced
	}

	merged := settableCopy(want)
	for _, part := range parts {
		index := findField(want, part)
		if index < 0 || part == TemplatePart { // the group is frozen instead; see Policy.IsFrozen
			continue
		}

		value := reflect.ValueOf(have).Field(index)
		if key, isTag := strings.CutPrefix(part, "tags["); isTag {
			tags, _ := merged.Field(index).Interface().(topology.Tags)
			value = reflect.ValueOf(copyTag(tags, topology.TagsOf(have), strings.TrimSuffix(key, "]")))
		}
		merged.Field(index).Set(value)
	}
	return merged.Interface().(topology.Resource)
}

// copyTag returns a copy of to in which key has the same value as in from, or is absent if from lacks it.
func copyTag(to, from topology.Tags, key string) topology.Tags {
	tags := topology.Tags{}.With(to)
	delete(tags, key)
	if value, found := from[key]; found {
		tags[key] = value
	}
	return tags
}

// LimitedTo is like [Change.WithOnlyParts], but the desired state of the result also keeps the actual values of all other fields.
// [TemplatePart] is the exception.
func (c Change) LimitedTo(parts []string) Change {
	others := lists.Subtract(DifferingParts(c.Want, c.Have), parts)

	limited := c.WithOnlyParts(parts)
	limited.Want = KeepParts(c.Want, c.Have, others)
	return limited
}

// ReplacingOnly returns a rolling update that replaces only the selected instances. Its effect is [None] if nothing is left of it.
// Surplus instances are still removed, and any other change is returned as it is.
func (c Change) ReplacingOnly(isSelected func(OldInstance) bool) Change {
	group, isGroup := c.Want.(topology.InstanceGroup)
	kept := slices.DeleteFunc(slices.Clone(c.Old), func(old OldInstance) bool { return !old.Surplus && !isSelected(old) })
	if !isGroup || c.Effect != Roll || len(kept) == len(c.Old) {
		return c
	}

	replaced := slices.DeleteFunc(slices.Clone(kept), func(old OldInstance) bool { return old.Surplus })
	settings := slices.DeleteFunc(slices.Clone(c.Fields), func(f FieldChange) bool { return f.Path == InstancesField })

	c.Old = kept
	c.Fields = slices.Concat(settings, DescribeOldInstances(group, replaced))
	c.RecomputeEffect()
	return c
}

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
	if isWholeResource := c.Want == nil || c.Have == nil || len(c.Fields) == 0; isWholeResource {
		return []Difference{{Ref: c.Ref, Want: c.Effect.String()}}
	}

	var all []Difference
	for _, f := range c.Fields {
		all = append(all, Difference{Ref: c.Ref, Path: f.Path, Want: f.Want})
	}
	for _, s := range c.Settings() {
		all = append(all, Difference{Ref: c.Ref, Path: "(setting) " + s.Path, Want: s.Want})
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

// The paths of what a group's nodes still lack once its launch template is written. No field shows that.
const (
	nodeVersionPath = "(node version)"
	nodeTypePath    = "(node type)"
	nodeLabelPrefix = "(node label) "
)

// nodeDifferences returns the Kubernetes version, the instance type and the values of labels that some of the group's nodes lack.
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
