package diff

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// BootRevision returns a digest of all in a group's launch template and nodeup configuration that only a new instance can get. It
// leaves out the user's cloudLabels and nodeLabels, so two commits that differ only in those are the same change to every limit.
// The exception is the nodeLabels of a group whose nodes are replaced for them; see [findRebootLoss].
//
// For a group that is pinned to an older version than cluster has, it is the digest of that whole version.
func BootRevision(cluster topology.Topology, group topology.AutoScalingGroup) string {
	template, _ := topology.Find[topology.LaunchTemplate](cluster, group.LaunchTemplate)
	if template.Digest() != group.Template {
		return group.Template
	}

	hasLabels := slices.ContainsFunc(listUserTags(template), isLabelTag)
	if hasLabels && findRebootLoss(template, group.BootFiles) == "" {
		return hashWithoutTags(template, group.BootFiles)
	}
	return hashWithoutTags(template, nil)
}

// LaunchRevision returns a digest of what the manifests say about a new instance of a desired group, apart from tags and labels: its
// template, its launch settings, and the files that it reads at boot.
//
// Unlike [BootRevision], it stays the same whichever template versions and instances AWS has. Those decide whether the template has
// a [topology.LaunchTemplate.EtcdSetup], and by which name it refers to its AMI. ids resolve that name.
func LaunchRevision(want topology.Topology, group topology.AutoScalingGroup, ids topology.Bindings) string {
	template, _ := topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
	template.Image = cmp.Or(ids[topology.Ref{Kind: topology.KindImage, Name: template.Image}], template.Image)
	template.EtcdSetup = ""

	sum := sha256.New()
	fmt.Fprintln(sum, hashWithoutTags(template, group.BootFiles), group.LaunchSettings().Digest())
	fmt.Fprintln(sum, topology.FindSharedBootFiles(want, group).Digest())
	for _, file := range group.BootFiles {
		if !file.IsNodeupConfig() { // an etcd manifest
			fmt.Fprintln(sum, file.Path, file.Hash(), topology.EtcdVersions(want))
		}
	}
	return fmt.Sprintf("%.4x", sum.Sum(nil))
}

// hashWithoutTags returns the digest of a template without the user's tags. If its nodeup configuration is among files, that counts
// without the user's labels.
func hashWithoutTags(template topology.LaunchTemplate, files []topology.BootFile) string {
	userKeys := listUserTags(template)
	template.Tags = KeyChange{Remove: userKeys}.Apply(template.Tags)

	configHash := template.BootHash()
	for _, file := range files {
		if file.Hash() == configHash {
			configHash = withLabelsOf(file, nil, userKeys).Hash()
		}
	}
	template.UserData = template.UserDataWithoutHash() + configHash
	return template.Digest()
}

func listUserTags(template topology.LaunchTemplate) []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(template.Tags)), isReservedTag)
}

// MayFix reports whether the template want changes what may have failed in an attempt to go from one template to another. That is
// anything which needs a new instance, a node label that the attempt has changed, or a revert. files go with want.
func MayFix(want topology.LaunchTemplate, files []topology.BootFile, from, to topology.LaunchTemplate) bool {
	if want.Digest() == to.Digest() {
		return false
	}
	if want.Digest() == from.Digest() || !DiffersOnlyInLabels(want, files, to) {
		return true
	}

	attempted := listChangedKeys(from.Tags, to.Tags)
	return slices.ContainsFunc(listChangedKeys(want.Tags, to.Tags), func(key string) bool {
		return isLabelTag(key) && slices.Contains(attempted, key)
	})
}

// NodeLabelsOf returns the labels that a group gives its nodes.
func NodeLabelsOf(group topology.AutoScalingGroup) map[string]string {
	return listLabelChanges(KeyChange{Set: group.Tags}).Set
}

func isLabelTag(key string) bool { return strings.HasPrefix(key, topology.TagLabelPrefix) }

// AddonRevisions is like [AddonHashes], but a hash stays the same if only the Cluster's cloudLabels change.
func AddonRevisions(cluster topology.Topology) map[string]string {
	channel, _ := cluster.Get(channelRef)

	revisions := map[string]string{}
	for _, addon := range parseChannelEntries(channel) {
		revisions[addon.Name] = addon.ManifestHash

		file, _ := topology.Find[topology.StoreFile](cluster, topology.StoreFile{Path: "addons/" + addon.Manifest}.Ref())
		if hasCloudLabels(file.Content) {
			revisions[addon.Name] = hashAddon(withoutCloudLabels(file.Content))
		}
	}
	return revisions
}

// cloudLabelSettings are where kops 1.36 passes the Cluster's cloudLabels to Cilium, the EBS driver and the load balancer controller.
var cloudLabelSettings = []string{eniTagsSetting, "--extra-tags=", "--default-tags="}

func hasCloudLabels(text string) bool {
	return slices.ContainsFunc(cloudLabelSettings, func(setting string) bool { return strings.Contains(text, setting) })
}

// withoutCloudLabels returns a manifest without the lines of [cloudLabelSettings]. YAML folds a long value into deeper lines.
func withoutCloudLabels(manifest string) string {
	var kept strings.Builder
	foldPrefix := ""

	for line := range strings.Lines(manifest) {
		switch {
		case foldPrefix != "" && strings.HasPrefix(line, foldPrefix):
			continue
		case hasCloudLabels(line):
			indent := len(line) - len(strings.TrimLeft(line, " "))
			foldPrefix = strings.Repeat(" ", indent+1)
		default:
			foldPrefix = ""
			kept.WriteString(line)
		}
	}
	return kept.String()
}
