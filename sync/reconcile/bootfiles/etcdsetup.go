package bootfiles

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

var etcdVersion = regexp.MustCompile(`"etcdVersion": *"[^"]*"`)

// etcdSetup returns the inputs that the group's etcd-manager reads at startup, by path: its manifests and the etcd versions. It
// is empty for a group without etcd.
func etcdSetup(resources topology.Topology, group topology.AutoScalingGroup) map[string]string {
	setup := map[string]string{}
	for _, file := range group.BootFiles {
		if !file.IsNodeupConfig() {
			setup[file.Path] = file.Content
		}
	}
	if len(setup) == 0 {
		return setup
	}

	for _, file := range topology.Of[topology.StoreFile](resources) {
		if !strings.HasSuffix(file.Path, kopsstore.EtcdClusterSpecSuffix) {
			continue
		}

		// A damaged file names no version. Like a missing one, it is written again, and replaces no instance.
		if version := etcdVersion.FindString(file.Content); version != "" {
			setup[file.Path] = version
		}
	}
	return setup
}

// hasEtcdSetup reports whether all of the group's etcd setup in the state store matches want.
func hasEtcdSetup(have topology.Topology, group topology.AutoScalingGroup, want map[string]string) bool {
	for path, text := range etcdSetup(have, group) {
		if text != want[path] {
			return false
		}
	}
	return true
}

// withEtcdSetupHashes adds a hash of the etcd manifests and versions to the control plane's launch templates, so that changing
// them replaces the instances. A template version that kops created has no hash, and gets none while it is in use and the setup
// is unchanged. Taking over a cluster from kops or reverting a commit therefore replaces no instance.
//
// Take the groups a, b and c, which kops has created with etcd 3.5.13:
//
//   - Without any hash, a commit that asks for 3.5.17 would change only files in the state store, which etcd-manager reads at
//     startup. No template would differ, so the members would go on running 3.5.13.
//   - With a hash from the start, the first plan would replace all three nodes, although the manifests are those that kops applied.
//   - The state store alone cannot decide between the two. It has 3.5.17 before a is replaced, so b and c would then seem unchanged,
//     and keep their nodes. The instances and the template versions therefore count too.
func withEtcdSetupHashes(want topology.Topology, state actual.State) (topology.Topology, error) {
	var versions []topology.Resource
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if template, found := findSharedFilesTemplate(want, state, group); found {
			group.Template = template.Digest()
			versions = append(versions, template, group)
			continue
		}

		setup := etcdSetup(want, group)
		if len(setup) == 0 {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
		withoutSetup := findVersionsLike(template, group, state)
		template.EtcdSetup = hashSetup(setup)

		current, _ := topology.Find[topology.AutoScalingGroup](state.Topology, group.Ref())
		instances := topology.ActiveInstances(group.Ref(), state.Instances)
		usesTemplate := func(instance topology.Instance) bool { return withoutSetup[instance.Template] }
		inUse := withoutSetup[current.Template] || slices.ContainsFunc(instances, usesTemplate)
		unchanged := inUse && hasEtcdSetup(state.Topology, current, setup)

		// A new etcd version is written to the store before the group's turn. Only a tag on the instance then shows that it has
		// yet to roll.
		hasOtherEtcd := func(instance topology.Instance) bool {
			return instance.EtcdVersions != "" && instance.EtcdVersions != topology.EtcdVersions(want)
		}
		awaitsEtcd := slices.ContainsFunc(instances, hasOtherEtcd)

		newest, _ := topology.Find[topology.LaunchTemplate](state.Topology, group.LaunchTemplate)
		isWritten := revision.DiffersOnlyInLabels(template, group.BootFiles, newest)

		// A version that kops or another tool adds has no hash. That must not outdate the instance that has one.
		withSetup := findVersionsLike(template, group, state)
		isRunning := slices.ContainsFunc(instances, func(instance topology.Instance) bool { return withSetup[instance.Template] })

		if !unchanged || awaitsEtcd || isWritten || isRunning {
			group.Template = template.Digest()
			versions = append(versions, template, group)
		}
	}
	return replaceResources(want, nil, versions...)
}

// findVersionsLike returns the digests of a template, and of its versions in AWS that differ from it only in tags and labels. A commit
// that changes only those must not make a group choose another variant of its template, because that would replace its instances.
func findVersionsLike(template topology.LaunchTemplate, group topology.AutoScalingGroup, state actual.State) map[string]bool {
	digests := map[string]bool{template.Digest(): true}
	for _, version := range state.Facts.TemplateVersions[group.LaunchTemplate] {
		if revision.DiffersOnlyInLabels(template, group.BootFiles, version.Content) {
			digests[version.Digest] = true
		}
	}
	return digests
}

// hashSetup returns the value of [topology.LaunchTemplate.EtcdSetup] for texts by path.
func hashSetup(setup map[string]string) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, setup))) // fmt prints maps in key order
}
