package diff

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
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
	changed := map[string]string{}
	maps.Copy(changed, values)
	maps.Copy(changed, c.Set)
	maps.DeleteFunc(changed, func(key, _ string) bool { return slices.Contains(c.Remove, key) })
	return changed
}

// Relabels reports whether the change brings a group and its instances to the desired template in place. The instances lack at most
// its tags and labels.
func (c Change) Relabels() bool {
	template := c.field("template")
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

// listOutdatedLabels returns [Change.OutdatedLabels].
func (p Policy) listOutdatedLabels(group topology.AutoScalingGroup, instances []RelabeledInstance) []string {
	want := p.desiredTemplate(group)

	outdated := map[string]bool{}
	for _, instance := range instances {
		for _, tags := range listEarlierTags(instance.Instance, p.TemplateVersions[group.LaunchTemplate]) {
			for _, key := range listChangedKeys(want.Tags, tags) {
				if _, had := tags[key]; had && isLabelTag(key) {
					outdated[key] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(outdated))
}

// configFetchTime is how long after its launch an instance is taken to have read its nodeup configuration. That is among the first
// things that it does; most nodes have joined by then.
const configFetchTime = 5 * time.Minute

// relabelsTemplate reports whether the template that a group launches differs from its desired one only in tags and labels.
func (p Policy) relabelsTemplate(want, have topology.AutoScalingGroup) bool {
	current, found := p.findTemplateContent(have.LaunchTemplate, have.Template)
	return found && DiffersOnlyInLabels(p.desiredTemplate(want), want.BootFiles, current)
}

// desiredTemplate returns the content of a desired group's template. For a group that is deferred, that is a version in AWS.
func (p Policy) desiredTemplate(group topology.AutoScalingGroup) topology.LaunchTemplate {
	if kept, found := p.findTemplateContent(group.LaunchTemplate, group.Template); found {
		return kept
	}

	template, _ := topology.Find[topology.LaunchTemplate](p.want, group.LaunchTemplate)
	return template
}

func (p Policy) findTemplateContent(template topology.Ref, digest string) (topology.LaunchTemplate, bool) {
	for _, version := range p.TemplateVersions[template] {
		if version.Digest == digest {
			return version.Content, true
		}
	}
	return topology.LaunchTemplate{}, false
}

// findRebootLosses returns, by digest, the versions of a group's template whose nodes could get the desired labels in place, but
// would then lack something after a reboot. The values say what. Tags alone never cause that: the nodeup configuration lacks them.
func (p Policy) findRebootLosses(group topology.AutoScalingGroup) map[string]string {
	want := p.desiredTemplate(group)

	losses := map[string]string{}
	for _, version := range p.TemplateVersions[group.LaunchTemplate] {
		keepsConfig := version.Content.BootHash() == want.BootHash()
		if keepsConfig || !DiffersOnlyInLabels(want, group.BootFiles, version.Content) {
			continue
		}

		if loss := findRebootLoss(want, group.BootFiles); loss != "" {
			losses[version.Digest] = loss
		}
	}
	return losses
}

// findRelabelable returns, by ID, the group's instances whose tags or labels are outdated, and which need no replacement for that.
func (p Policy) findRelabelable(group topology.AutoScalingGroup, instances []topology.Instance) map[string]RelabeledInstance {
	want := p.desiredTemplate(group)
	versions := p.TemplateVersions[group.LaunchTemplate]

	isEquivalent := map[string]bool{group.Template: true} // by digest
	for _, version := range versions {
		if version.Digest != group.Template {
			isEquivalent[version.Digest] = DiffersOnlyInLabels(want, group.BootFiles, version.Content)
		}
	}

	found := map[string]RelabeledInstance{}
	for _, instance := range instances {
		if instance.Owner() != group.Ref() || instance.IsGone() {
			continue
		}

		isUpToDate := instance.Template == group.Template && !instance.Relabel.IsPending()
		if isUpToDate || !isEquivalent[instance.Template] || p.rebootLosses[instance.Template] != "" {
			continue
		}

		relabeled := RelabeledInstance{Instance: instance, Tags: compareKeys(want.Tags, listEarlierTags(instance, versions))}
		if instance.Role != topology.Bastion {
			relabeled.Labels = listLabelChanges(relabeled.Tags)
			settled := versions[instance.TemplateVersion].Content.Tags
			relabeled.GetsNewLabels = slices.ContainsFunc(listChangedKeys(want.Tags, settled), isLabelTag)
		}
		if relabeled.Labels.IsEmpty() || p.canRelabelNode(group, instance) {
			found[instance.ID] = relabeled
		}
	}
	return found
}

// listEarlierTags returns the tags of each version whose keys an instance can have. There are several if a change has stopped halfway.
func listEarlierTags(instance topology.Instance, versions map[string]topology.TemplateVersion) (earlier []topology.Tags) {
	for _, number := range slices.Concat([]string{instance.TemplateVersion}, instance.Relabel.Pending) {
		if version, exists := versions[number]; exists {
			earlier = append(earlier, version.Content.Tags)
		}
	}
	return earlier
}

// findReservedTagChange returns a reserved tag in which an instance's template differs from the desired one. It returns "" if there is
// none, or if more than tags differ.
func (p Policy) findReservedTagChange(group topology.AutoScalingGroup, instance topology.Instance) string {
	want := p.desiredTemplate(group)
	old, found := p.findTemplateContent(group.LaunchTemplate, instance.Template)
	changed := listChangedKeys(want.Tags, old.Tags)
	i := slices.IndexFunc(changed, isReservedTag)
	if !found || i < 0 {
		return ""
	}

	old.Tags = want.Tags
	if old.Digest() != want.Digest() {
		return ""
	}
	return changed[i]
}

// canRelabelNode reports whether an instance has a node that Quorate can label, or may still get one. One that has yet to read its
// nodeup configuration never does: the new file no longer has the hash in its user data.
func (p Policy) canRelabelNode(group topology.AutoScalingGroup, instance topology.Instance) bool {
	settings := p.Rolling[group.Ref()]
	if instance.IsInWarmPool() || settings.CloudOnly {
		return false
	}
	if !p.Unjoined[instance.ID] {
		return true
	}

	limit := settings.RecoveryLimit()
	if have, _ := topology.Find[topology.AutoScalingGroup](p.have, group.Ref()); have.Template != instance.Template {
		limit = min(limit, configFetchTime)
	}
	return p.Now.Sub(instance.Launched) < limit
}

// compareKeys returns the change that gives the tags in want to whatever has any mix of the earlier ones. It touches only the keys
// in which those differ, so it removes only what a launch template has set.
func compareKeys(want topology.Tags, earlier []topology.Tags) KeyChange {
	change := KeyChange{Set: map[string]string{}}
	for _, tags := range earlier {
		for _, key := range listChangedKeys(want, tags) {
			value, isWanted := want[key]
			switch {
			case isReservedTag(key): // only an edited record can name a version that has another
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

// listLabelChanges returns the change to a node's labels that a change to its instance's tags stands for.
func listLabelChanges(tags KeyChange) KeyChange {
	labels := KeyChange{Set: map[string]string{}}
	for key, value := range tags.Set {
		if label, isLabel := strings.CutPrefix(key, topology.TagLabelPrefix); isLabel {
			labels.Set[label] = value
		}
	}
	for _, key := range tags.Remove {
		if label, isLabel := strings.CutPrefix(key, topology.TagLabelPrefix); isLabel {
			labels.Remove = append(labels.Remove, label)
		}
	}
	return labels
}

// listRelabeled returns the relabelable instances that are not replaced for another reason, oldest first. A held node stays
// whatever asks for its replacement.
func listRelabeled(relabelable map[string]RelabeledInstance, old []OldInstance, isHeld bool) []RelabeledInstance {
	staying := maps.Clone(relabelable)
	for _, instance := range old {
		if !isHeld || instance.IsInWarmPool() {
			delete(staying, instance.ID)
		}
	}

	byAge := func(a, b RelabeledInstance) int { return compareByAge(a.Instance, b.Instance) }
	return slices.SortedFunc(maps.Values(staying), byAge)
}

// relabelChange returns the pseudo-field change that counts the instances.
func relabelChange(group topology.AutoScalingGroup, instances []RelabeledInstance) []FieldChange {
	if len(instances) == 0 {
		return nil
	}

	return []FieldChange{{
		Path:   RelabelField,
		Have:   printable.Count(len(instances), "running instance"),
		Want:   "the tags and labels of template " + group.Template,
		Effect: InPlace,
	}}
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
