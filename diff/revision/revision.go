// Package revision tells the changes of a launch template that need a new instance from those of its tags and node labels, which
// running instances get in place. Start with [DiffersOnlyInLabels]. [Boot] and [Launch] are digests that ignore tags and labels.
//
// Before an instance's first write, quorate.dev/relabeled lists the new version as pending, so that a commit which interrupts the
// change knows each key to remove. An instance's own tags could not tell a key that the manifests have lost from one that another
// tool has set. Tags come before labels, or kops-controller would restore a removed label. Where [FindRebootLoss] finds
// something, the labels are part of the boot revision, or a third commit in a day would reach the limit on replacements. Cilium's
// addon is updated without needsRollingUpdate if only its tags change, because it would mark every node as a user does.
package revision

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Boot returns a digest of all in a group's launch template and nodeup configuration that only a new instance can get. It
// leaves out the user's cloudLabels and nodeLabels, so two commits that differ only in those are the same change to every limit.
// The exception is the nodeLabels of a group whose nodes are replaced for them; see [FindRebootLoss].
//
// For a group that is pinned to an older version than cluster has, it is the digest of that whole version.
func Boot(cluster topology.Topology, group topology.AutoScalingGroup) string {
	template, _ := topology.Find[topology.LaunchTemplate](cluster, group.LaunchTemplate)
	if template.Digest() != group.Template {
		return group.Template
	}

	hasLabels := slices.ContainsFunc(listUserTags(template), IsLabelTag)
	if hasLabels && FindRebootLoss(template, group.BootFiles) == "" {
		return hashWithoutTags(template, group.BootFiles)
	}
	return hashWithoutTags(template, nil)
}

// Launch returns a digest of what the manifests say about a new instance of a desired group, apart from tags and labels: its
// template, its launch settings, and the files that it reads at boot.
//
// Unlike [Boot], it stays the same whichever template versions and instances AWS has. Those decide whether the template has
// a [topology.LaunchTemplate.EtcdSetup], and by which name it refers to its AMI. ids resolve that name.
func Launch(want topology.Topology, group topology.AutoScalingGroup, ids topology.Bindings) string {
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
	reserved := topology.Tags{}
	maps.Copy(reserved, template.Tags)
	maps.DeleteFunc(reserved, func(key, _ string) bool { return !IsReservedTag(key) })
	template.Tags = reserved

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
	return slices.DeleteFunc(slices.Collect(maps.Keys(template.Tags)), IsReservedTag)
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

	attempted := ListChangedKeys(from.Tags, to.Tags)
	return slices.ContainsFunc(ListChangedKeys(want.Tags, to.Tags), func(key string) bool {
		return IsLabelTag(key) && slices.Contains(attempted, key)
	})
}

// IsLabelTag reports whether a tag stands for a node label.
func IsLabelTag(key string) bool { return strings.HasPrefix(key, topology.TagLabelPrefix) }

// DiffersOnlyInLabels reports whether an instance of the template other can be made equal to one of want without replacing it: the
// two are the same, except perhaps for the user's cloudLabels and nodeLabels. files are the boot files that go with want.
func DiffersOnlyInLabels(want topology.LaunchTemplate, files []topology.BootFile, other topology.LaunchTemplate) bool {
	changed := ListChangedKeys(want.Tags, other.Tags)
	if want.UserDataPending != "" || slices.ContainsFunc(changed, IsReservedTag) {
		return false
	}

	rest := other
	rest.Tags = want.Tags
	rest.UserData = want.UserData
	if rest.Digest() != want.Digest() {
		return false
	}
	if want.UserData == other.UserData {
		return true
	}

	// kops also writes nodeLabels to the nodeup configuration, where nothing reads them, so the hash in the user data changes. That hash
	// cannot tell team=a → team=b from the same edit with a new maxPods, and the old file may already be overwritten. So team=a is put
	// back into the new file. Only if that gives the old hash has nothing else changed; otherwise nodes would keep their old maxPods.
	i := slices.IndexFunc(files, topology.BootFile.IsNodeupConfig)
	if i < 0 || want.UserDataWithoutHash() != other.UserDataWithoutHash() {
		return false
	}
	return withLabelsOf(files[i], other.Tags, changed).Hash() == other.BootHash()
}

// ListChangedKeys returns the sorted keys that have different values in a and b, or are in only one of them.
func ListChangedKeys(a, b topology.Tags) []string {
	return slices.DeleteFunc(lists.UnionKeys(a, b), func(key string) bool {
		valueA, inA := a[key]
		valueB, inB := b[key]
		return inA == inB && valueA == valueB
	})
}

// reservedRoles are the values of node-role.kubernetes.io/ROLE that kops sets, and that its addons select.
var reservedRoles = []string{"control-plane", "master", "api-server", "node", "spot-worker"}

// IsReservedTag reports whether kops, Kubernetes, Karpenter or Quorate may rely on a tag, or on the node label that it stands for.
func IsReservedTag(key string) bool {
	label, isLabel := strings.CutPrefix(key, topology.TagLabelPrefix)
	domain, name, _ := strings.Cut(label, "/")

	switch {
	case isLabel && domain == "node-role.kubernetes.io":
		return slices.Contains(reservedRoles, name)
	case isLabel && strings.HasSuffix(domain, "node-restriction.kubernetes.io"): // Kubernetes leaves it to administrators
		return false
	case isLabel && name == "": // a label without a domain, even one called Name, is the user's
		return false
	}
	return topology.IsSystemTag(label) || domain == "karpenter.sh"
}

// nodeupLabels is the part of a nodeup configuration that has the node's labels.
type nodeupLabels struct {
	KubeletConfig struct {
		NodeLabels map[string]string `json:"nodeLabels"`
	}
}

// withLabelsOf returns a nodeup configuration in which the labels among the changed tag keys have their values in tags. It returns
// config itself if kops has not written that.
func withLabelsOf(config topology.BootFile, tags topology.Tags, changed []string) topology.BootFile {
	var current nodeupLabels
	if err := yaml.Unmarshal([]byte(config.Content), &current); err != nil {
		return config
	}

	labels := map[string]string{}
	maps.Copy(labels, current.KubeletConfig.NodeLabels)
	for _, key := range changed {
		label, isLabel := strings.CutPrefix(key, topology.TagLabelPrefix)
		if !isLabel {
			continue
		}

		delete(labels, label)
		if value, found := tags[key]; found {
			labels[label] = value
		}
	}

	config.Content = strings.Replace(config.Content, formatLabels(current.KubeletConfig.NodeLabels), formatLabels(labels), 1)
	return config
}

// formatLabels returns the lines that kops writes for the labels. It uses the same library, so order and quotes are the same.
func formatLabels(labels map[string]string) string {
	var config nodeupLabels
	config.KubeletConfig.NodeLabels = labels

	text, _ := yaml.Marshal(config) // a map of strings can always be encoded
	return strings.TrimPrefix(string(text), "KubeletConfig:")
}
