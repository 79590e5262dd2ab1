package nodes

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// classifyTemplate lets a group get another template version in place, if no new node has to prove it. Any other version is rolled
// out even in an empty or a held group, so that there is a way back if its first node fails.
func classifyTemplate(in diff.Input, change *diff.Change, group topology.AutoScalingGroup) {
	template := change.Field("template")
	if template == nil {
		return
	}

	have, _ := change.Have.(topology.AutoScalingGroup)
	switch {
	case relabelsTemplate(in, group, have):
		template.Effect = diff.InPlace
	case runsDesiredTemplate(in, *change):
		template.Effect = diff.InPlace
		template.Reason = condition.Of(condition.TemplateRestored)
	}
}

// runsDesiredTemplate reports whether a group at rest has nodes, and none of them needs a replacement for the desired template.
func runsDesiredTemplate(in diff.Input, change diff.Change) bool {
	// During a rollout the nodes may still be unproven, and a revert has to update the way back.
	if len(change.Old) > 0 || in.InRollout[change.Ref] {
		return false
	}

	return slices.ContainsFunc(topology.ActiveInstances(change.Ref, in.Instances), func(instance topology.Instance) bool {
		return instance.InService() && !in.Unjoined[instance.ID]
	})
}

// listOutdatedLabels returns [diff.Change.OutdatedLabels].
func listOutdatedLabels(in diff.Input, group topology.AutoScalingGroup, instances []diff.RelabeledInstance) []string {
	want := desiredTemplate(in, group)

	outdated := map[string]bool{}
	for _, instance := range instances {
		for _, tags := range listEarlierTags(instance.Instance, in.TemplateVersions[group.LaunchTemplate]) {
			for _, key := range revision.ListChangedKeys(want.Tags, tags) {
				if _, had := tags[key]; had && revision.IsLabelTag(key) {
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
func relabelsTemplate(in diff.Input, want, have topology.AutoScalingGroup) bool {
	current, found := findTemplateContent(in, have.LaunchTemplate, have.Template)
	return found && revision.DiffersOnlyInLabels(desiredTemplate(in, want), want.BootFiles, current)
}

// desiredTemplate returns the content of a desired group's template. For a group that is deferred, that is a version in AWS.
func desiredTemplate(in diff.Input, group topology.AutoScalingGroup) topology.LaunchTemplate {
	if kept, found := findTemplateContent(in, group.LaunchTemplate, group.Template); found {
		return kept
	}

	template, _ := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
	return template
}

func findTemplateContent(in diff.Input, template topology.Ref, digest string) (topology.LaunchTemplate, bool) {
	for _, version := range in.TemplateVersions[template] {
		if version.Digest == digest {
			return version.Content, true
		}
	}
	return topology.LaunchTemplate{}, false
}

// findRebootLosses returns, by digest, the versions of a group's template whose nodes could get the desired labels in place, but
// would then lack something after a reboot. The values say what. Tags alone never cause that: the nodeup configuration lacks them.
func findRebootLosses(in diff.Input, group topology.AutoScalingGroup) map[string]string {
	want := desiredTemplate(in, group)

	losses := map[string]string{}
	for _, version := range in.TemplateVersions[group.LaunchTemplate] {
		keepsConfig := version.Content.BootHash() == want.BootHash()
		if keepsConfig || !revision.DiffersOnlyInLabels(want, group.BootFiles, version.Content) {
			continue
		}

		if loss := revision.FindRebootLoss(want, group.BootFiles); loss != "" {
			losses[version.Digest] = loss
		}
	}
	return losses
}

// relabelOptions says which instances of one group can get its desired tags and labels in place.
type relabelOptions struct {
	// instances are those that can, by ID.
	instances map[string]diff.RelabeledInstance
	// rebootLosses is the result of [findRebootLosses].
	rebootLosses map[string]string
}

// findRelabelOptions finds the group's instances whose tags or labels are outdated, and which need no replacement for that.
func findRelabelOptions(in diff.Input, group topology.AutoScalingGroup) relabelOptions {
	want := desiredTemplate(in, group)
	versions := in.TemplateVersions[group.LaunchTemplate]

	isEquivalent := map[string]bool{group.Template: true} // by digest
	for _, version := range versions {
		if version.Digest != group.Template {
			isEquivalent[version.Digest] = revision.DiffersOnlyInLabels(want, group.BootFiles, version.Content)
		}
	}

	options := relabelOptions{instances: map[string]diff.RelabeledInstance{}, rebootLosses: findRebootLosses(in, group)}
	for _, instance := range in.Instances {
		if instance.Owner() != group.Ref() || instance.IsGone() {
			continue
		}

		isUpToDate := instance.Template == group.Template && !instance.Relabel.IsPending()
		if isUpToDate || !isEquivalent[instance.Template] || options.rebootLosses[instance.Template] != "" {
			continue
		}

		relabeled := diff.RelabeledInstance{Instance: instance, Tags: diff.CompareKeys(want.Tags, listEarlierTags(instance, versions))}
		if instance.Role != topology.Bastion {
			relabeled.Labels = relabeled.Tags.Labels()
			settled := versions[instance.TemplateVersion].Content.Tags
			relabeled.GetsNewLabels = slices.ContainsFunc(revision.ListChangedKeys(want.Tags, settled), revision.IsLabelTag)
		}
		if relabeled.Labels.IsEmpty() || canRelabelNode(in, group, instance) {
			options.instances[instance.ID] = relabeled
		}
	}
	return options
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
func findReservedTagChange(in diff.Input, group topology.AutoScalingGroup, instance topology.Instance) string {
	want := desiredTemplate(in, group)
	old, found := findTemplateContent(in, group.LaunchTemplate, instance.Template)
	changed := revision.ListChangedKeys(want.Tags, old.Tags)
	i := slices.IndexFunc(changed, revision.IsReservedTag)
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
func canRelabelNode(in diff.Input, group topology.AutoScalingGroup, instance topology.Instance) bool {
	settings := in.Rolling[group.Ref()]
	if instance.IsInWarmPool() || settings.CloudOnly {
		return false
	}
	if !in.Unjoined[instance.ID] {
		return true
	}

	limit := settings.RecoveryLimit()
	if have, _ := topology.Find[topology.AutoScalingGroup](in.Have, group.Ref()); have.Template != instance.Template {
		limit = min(limit, configFetchTime)
	}
	return in.Now.Sub(instance.Launched) < limit
}

// listRelabeled returns the relabelable instances that are not replaced for another reason, oldest first. A held node stays
// whatever asks for its replacement.
func listRelabeled(relabelable map[string]diff.RelabeledInstance, old []diff.OldInstance, isHeld bool) []diff.RelabeledInstance {
	staying := maps.Clone(relabelable)
	for _, instance := range old {
		if !isHeld || instance.IsInWarmPool() {
			delete(staying, instance.ID)
		}
	}

	byAge := func(a, b diff.RelabeledInstance) int { return compareByAge(a.Instance, b.Instance) }
	return slices.SortedFunc(maps.Values(staying), byAge)
}

// relabelChange returns the pseudo-field change that counts the instances.
func relabelChange(group topology.AutoScalingGroup, instances []diff.RelabeledInstance) []diff.FieldChange {
	if len(instances) == 0 {
		return nil
	}

	return []diff.FieldChange{{
		Path:   diff.RelabelField,
		Have:   printable.Count(len(instances), "running instance"),
		Want:   "the tags and labels of template " + group.Template,
		Effect: diff.InPlace,
	}}
}
