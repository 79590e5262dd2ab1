package diff

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/topology"
)

// RelabelField is the path of the pseudo-field that counts the instances in [Change.Relabeled].
const RelabelField = "relabel"

// IsUpdatable reports whether an update of the resource gives the field its desired value. No update of a group relabels its instances.
func (f FieldChange) IsUpdatable() bool { return f.Effect == InPlace && f.Path != RelabelField }

// A RelabeledInstance is an instance that gets the tags and node labels of its group's desired launch template in place.
type RelabeledInstance struct {
	topology.Instance
	// Tags is the change to the tags of the instance and of its attachments. Labels is the change to the labels of its node.
	Tags, Labels KeyChange
	// GetsNewLabels is false if Labels is empty, or only undoes a change that has not finished on this instance.
	GetsNewLabels bool
}

// A KeyChange is a change to tags or labels. It leaves all other keys alone. Callers must not modify it.
type KeyChange struct {
	Set map[string]string
	// Remove is sorted.
	Remove []string
}

// IsEmpty reports whether nothing changes.
func (c KeyChange) IsEmpty() bool { return len(c.Set) == 0 && len(c.Remove) == 0 }

// Apply returns a copy of values with the change made.
func (c KeyChange) Apply(values map[string]string) map[string]string {
	changed := topology.Tags(values).With(c.Set)
	maps.DeleteFunc(changed, func(key, _ string) bool { return slices.Contains(c.Remove, key) })
	return changed
}

// CompareKeys returns the change that gives the tags in want to whatever has any mix of the earlier ones. It touches only the keys
// in which those differ, so it removes only what a launch template has set.
func CompareKeys(want topology.Tags, earlier []topology.Tags) KeyChange {
	change := KeyChange{Set: map[string]string{}}
	for _, tags := range earlier {
		for _, key := range revision.ListChangedKeys(want, tags) {
			value, isWanted := want[key]
			switch {
			case revision.IsReservedTag(key): // only an edited record can name a version that has another
			case isWanted:
				change.Set[key] = value
			default:
				change.Remove = append(change.Remove, key)
			}
		}
	}

	slices.Sort(change.Remove)
	change.Remove = slices.Compact(change.Remove)
	return change
}

// Labels returns the change to a node's labels that a change to its instance's tags stands for.
func (c KeyChange) Labels() KeyChange {
	labels := KeyChange{Set: map[string]string{}}
	for key, value := range c.Set {
		if label, isLabel := strings.CutPrefix(key, topology.TagLabelPrefix); isLabel {
			labels.Set[label] = value
		}
	}
	for _, key := range c.Remove {
		if label, isLabel := strings.CutPrefix(key, topology.TagLabelPrefix); isLabel {
			labels.Remove = append(labels.Remove, label)
		}
	}
	return labels
}

// NodeLabelsOf returns the labels that a group gives its nodes.
func NodeLabelsOf(group topology.AutoScalingGroup) map[string]string {
	return KeyChange{Set: group.Tags}.Labels().Set
}

// SwitchTags returns the change to a group's own tags that goes with a switch from one launch template to another. The group passes
// its tags on to each instance, where they take precedence over the template's, so they decide a new node's labels too.
func SwitchTags(group topology.AutoScalingGroup, from, to topology.LaunchTemplate) Change {
	have := group
	have.Tags = CompareKeys(from.Tags, []topology.Tags{to.Tags}).Apply(group.Tags)

	want := group
	want.Tags = CompareKeys(to.Tags, []topology.Tags{from.Tags}).Apply(group.Tags)
	return Change{Ref: group.Ref(), Effect: InPlace, Want: want, Have: have, Fields: exactTags(want, have)}
}

// Relabels reports whether the change brings a group and its instances to the desired template in place. The instances lack at most
// its tags and labels.
func (c Change) Relabels() bool {
	template := c.Field("template")
	relabelsTemplate := template != nil && template.Effect == InPlace
	return c.Effect == InPlace && (relabelsTemplate || c.Has(RelabelField))
}

// ChangesNodeLabels reports whether the labels of a running node change, which can start or stop DaemonSet pods.
func (c Change) ChangesNodeLabels() bool {
	return slices.ContainsFunc(c.Relabeled, func(instance RelabeledInstance) bool { return !instance.Labels.IsEmpty() })
}

// overwritesNodeLabels reports whether the change removes a node label of an existing group, or gives it another value. The group's
// tags show that until they are written, and its instances from then on.
func (c Change) overwritesNodeLabels() bool {
	group, isGroup := c.Have.(topology.AutoScalingGroup)
	if !isGroup || group.Role == topology.Bastion || c.Effect == Forbid {
		return false
	}

	overwritesLabel := func(f FieldChange) bool {
		return f.Have != "" && strings.HasPrefix(f.Path, "tags["+topology.TagLabelPrefix)
	}
	return len(c.OutdatedLabels) > 0 || slices.ContainsFunc(c.Fields, overwritesLabel)
}

// WithRelabeledAsCurrent returns a copy of instances in which those that await only the tags and labels of the template that their
// group launches have that template. launched has each group's version number. A rollout in progress thus still judges them as its
// new nodes, and rolls back if they fail.
func (p Plan) WithRelabeledAsCurrent(instances []topology.Instance, launched map[topology.Ref]string) []topology.Instance {
	templates := map[string]string{} // by instance ID
	for _, change := range p.Changes {
		group, _ := change.Have.(topology.AutoScalingGroup)
		for _, instance := range change.Relabeled {
			if !change.ChangesTemplateVersion() {
				templates[instance.ID] = group.Template
			}
		}
	}

	instances = slices.Clone(instances)
	for i, instance := range instances {
		if template, isRelabeled := templates[instance.ID]; isRelabeled {
			instances[i].Template = template
			instances[i].TemplateVersion = launched[instance.Group]
		}
	}
	return instances
}
