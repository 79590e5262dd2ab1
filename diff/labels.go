package diff

import (
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/topology"
)

// DiffersOnlyInLabels reports whether an instance of the template other can be made equal to one of want without replacing it: the
// two are the same, except perhaps for the user's cloudLabels and nodeLabels. files are the boot files that go with want.
func DiffersOnlyInLabels(want topology.LaunchTemplate, files []topology.BootFile, other topology.LaunchTemplate) bool {
	changed := listChangedKeys(want.Tags, other.Tags)
	if want.UserDataPending != "" || slices.ContainsFunc(changed, isReservedTag) {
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

	// kops also writes nodeLabels to the nodeup configuration, where nothing reads them, so the hash in the user data changes. The old
	// file may be gone. If the new one has the old hash once it has the old labels, nothing else in it has changed.
	i := slices.IndexFunc(files, topology.BootFile.IsNodeupConfig)
	if i < 0 || want.UserDataWithoutHash() != other.UserDataWithoutHash() {
		return false
	}
	return withLabelsOf(files[i], other.Tags, changed).Hash() == other.BootHash()
}

// listChangedKeys returns the sorted keys that have different values in a and b, or are in only one of them.
func listChangedKeys(a, b topology.Tags) []string {
	return slices.DeleteFunc(unionKeys(a, b), func(key string) bool {
		valueA, inA := a[key]
		valueB, inB := b[key]
		return inA == inB && valueA == valueB
	})
}

// reservedRoles are the values of node-role.kubernetes.io/ROLE that kops sets, and that its addons select.
var reservedRoles = []string{"control-plane", "master", "api-server", "node", "spot-worker"}

// isReservedTag reports whether kops, Kubernetes, Karpenter or Quorate may rely on a tag, or on the node label that it stands for.
func isReservedTag(key string) bool {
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
