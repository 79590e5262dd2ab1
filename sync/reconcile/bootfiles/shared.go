package bootfiles

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// findSharedFilesTemplate returns the launch template that makes a group roll for its [topology.SharedBootFiles]. A group has
// such a template only once a commit has changed those files, so neither an adoption nor a new release replaces an instance.
func findSharedFilesTemplate(
	want topology.Topology, state actual.State, group topology.AutoScalingGroup,
) (template topology.LaunchTemplate, found bool) {
	files := topology.FindSharedBootFiles(want, group)
	if len(files) == 0 {
		return topology.LaunchTemplate{}, false
	}

	setup := etcdSetup(want, group)
	maps.Copy(setup, files)
	template, _ = topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
	template.EtcdSetup = hashSetup(setup)

	// Once it is written, the template stays wanted: after the rollout, and also after a rollback, which must not look like a fix.
	isAlike := findVersionsLike(template, group, state)
	for _, version := range state.Facts.TemplateVersions[group.LaunchTemplate] {
		if isAlike[version.Digest] {
			return template, true
		}
	}

	// The files are written before the group's turn. From then on, only its tag shows what an instance has booted with.
	stored := topology.FindSharedBootFiles(state.Topology, group)
	isAboutToChange := files.Overwrites(stored) && changesKopsInput(want, state.Topology)
	isOutdated := func(instance topology.Instance) bool {
		if instance.BootedWith == "" {
			return isAboutToChange
		}
		return instance.BootedWith != files.Digest()
	}

	if !slices.ContainsFunc(topology.ActiveInstances(group.Ref(), state.Instances), isOutdated) {
		return topology.LaunchTemplate{}, false
	}
	return template, true
}

// changesKopsInput reports whether the cluster's spec or its version of kops differs from the state store's. If neither does, a
// generated file that differs has been damaged, and is only written again.
func changesKopsInput(want, have topology.Topology) bool {
	return slices.ContainsFunc([]string{"cluster-completed.spec", topology.KopsVersionFile}, func(path string) bool {
		return fileOf(want, path).Content != fileOf(have, path).Content
	})
}
