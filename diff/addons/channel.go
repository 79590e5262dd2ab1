// Package addons reads and edits the addons that kops renders to the state store. Start with [Entry], which is one addon in the
// bootstrap channel. Cilium and kops-controller each have a file, because Quorate edits what kops has rendered for them.
package addons

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// ChannelRef refers to the bootstrap channel, the state store file that lists the addons.
var ChannelRef = topology.StoreFile{Path: topology.BootstrapChannel}.Ref()

// An Entry is an addon in the bootstrap channel.
type Entry struct {
	Name               string `yaml:"name"`
	Namespace          string `yaml:"namespace"`
	ID                 string `yaml:"id"`
	ManifestHash       string `yaml:"manifestHash"`
	NeedsRollingUpdate string `yaml:"needsRollingUpdate"`
	Manifest           string `yaml:"manifest"`
	Prune              struct {
		Kinds []PruneRule `yaml:"kinds"`
	} `yaml:"prune"`
}

// A PruneRule selects the objects of an addon that kops deletes. Without namespaces, it applies to all.
type PruneRule struct {
	Group      string   `json:"group,omitempty" yaml:"group"`
	Kind       string   `json:"kind" yaml:"kind"`
	Namespaces []string `json:"namespaces,omitempty" yaml:"namespaces"`
	// FieldSelector limits a rule of [NewRevocation] to one name.
	FieldSelector string `json:"fieldSelector,omitempty" yaml:"fieldSelector"`
}

// ParseChannel returns the addons in a bootstrap channel file. It returns nil for invalid YAML, which the kops channels
// tool could not read either.
func ParseChannel(r topology.Resource) []Entry {
	file, _ := r.(topology.StoreFile)
	var channel struct {
		Spec struct{ Addons []Entry }
	}
	if err := yaml.Unmarshal([]byte(file.Content), &channel); err != nil {
		return nil
	}
	return channel.Spec.Addons
}

// Path returns the path of the addon's manifest in the state store.
func (e Entry) Path() string { return "addons/" + e.Manifest }

// Prunes reports whether kops deletes an object once it has left the addon.
func (e Entry) Prunes(object map[string]any) bool {
	return slices.ContainsFunc(e.Prune.Kinds, func(rule PruneRule) bool {
		inNamespace := len(rule.Namespaces) == 0 || slices.Contains(rule.Namespaces, yamldoc.String(object, "metadata", "namespace"))
		hasName := rule.FieldSelector == "" || rule.FieldSelector == selectName(yamldoc.String(object, "metadata", "name"))
		return inNamespace && hasName && rule.Group+"/"+rule.Kind == manifest.GroupKind(object)
	})
}

// editChannel returns want with an edited bootstrap channel. It also edits the copy that goes with Karpenter's addon.
func editChannel(want topology.Topology, edit func(channel string) string) topology.Topology {
	channel, _ := topology.Find[topology.StoreFile](want, ChannelRef)
	channel.Content = edit(channel.Content)
	want = want.Swap(ChannelRef, channel)

	for _, file := range topology.Of[topology.StoreFile](want) {
		i := slices.IndexFunc(file.With, func(other topology.BootFile) bool { return other.Path == topology.BootstrapChannel })
		if i >= 0 {
			file.With = slices.Clone(file.With)
			file.With[i].Content = edit(file.With[i].Content)
			want = want.Swap(file.Ref(), file)
		}
	}
	return want
}

// FindManifest returns the manifest in an addon's folder, or the zero file.
func FindManifest(resources topology.Topology, folder string) topology.StoreFile {
	for _, file := range topology.Of[topology.StoreFile](resources) {
		if strings.HasPrefix(file.Path, folder) {
			return file
		}
	}
	return topology.StoreFile{}
}

// Hash returns the manifestHash that kops gives an addon.
func Hash(manifest string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.TrimSpace(manifest))))
}

// Hashes returns the manifest hash of each addon in kube-system, by name. It is empty if the bootstrap channel is missing
// or damaged.
func Hashes(t topology.Topology) map[string]string {
	channel, _ := t.Get(ChannelRef)
	hashes := map[string]string{}
	for _, addon := range ParseChannel(channel) {
		if addon.Namespace == "" || addon.Namespace == "kube-system" {
			hashes[addon.Name] = addon.ManifestHash
		}
	}
	return hashes
}

// Revisions is like [Hashes], but a hash stays the same if only the Cluster's cloudLabels change.
func Revisions(cluster topology.Topology) map[string]string {
	channel, _ := cluster.Get(ChannelRef)

	revisions := map[string]string{}
	for _, addon := range ParseChannel(channel) {
		revisions[addon.Name] = addon.ManifestHash

		file, _ := topology.Find[topology.StoreFile](cluster, topology.StoreFile{Path: addon.Path()}.Ref())
		if hasCloudLabels(file.Content) {
			revisions[addon.Name] = Hash(withoutCloudLabels(file.Content))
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

// When the kops channels tool updates an addon that sets needsRollingUpdate, it annotates nodes with kops.k8s.io/needs-update,
// and later plans replace those nodes. The functions below predict that, following the rules in
// k8s.io/kops/channels/pkg/channels/addon.go.

// ListNeedingRoll returns the addons that a new bootstrap channel updates and that set needsRollingUpdate. Newly
// installed addons are left out, because a first installation marks no nodes.
func ListNeedingRoll(want, have topology.Resource) []Entry {
	installed := ParseChannel(have)
	return slices.DeleteFunc(ParseChannel(want), func(want Entry) bool {
		isPreviousVersion := func(have Entry) bool {
			return have.Name == want.Name && (have.ID != want.ID || have.ManifestHash != want.ManifestHash)
		}
		return want.NeedsRollingUpdate == "" || !slices.ContainsFunc(installed, isPreviousVersion)
	})
}

// nodeRoleTagPrefix is the prefix of the Auto Scaling group tags from which kops-controller derives the role labels of nodes.
const nodeRoleTagPrefix = "k8s.io/cluster-autoscaler/node-template/label/node-role.kubernetes.io/"

// MarksNodesOf reports whether an update of the addon marks the nodes of the group for replacement. The value "control-plane"
// selects the label "master", which kops no longer sets. An update of kops-controller therefore marks no node, unless
// nodeLabels adds that label.
func (e Entry) MarksNodesOf(group topology.InstanceGroup) bool {
	hasRoleLabel := func(role string) bool {
		value, has := topology.TagsOf(group)[nodeRoleTagPrefix+role]
		return has && value == ""
	}

	switch e.NeedsRollingUpdate {
	case "control-plane":
		return hasRoleLabel("master")
	case "workers":
		return group.InstanceRole() == topology.Worker || hasRoleLabel("node")
	}
	return group.InstanceRole() != topology.Bastion // bastions are not nodes
}

// ReplacementReason returns the reason to replace an instance whose node the addon has marked, worded to follow "it was".
func (e Entry) ReplacementReason() string {
	return fmt.Sprintf("running before the update of addon %s (needsRollingUpdate: %s)", e.Name, e.NeedsRollingUpdate)
}
