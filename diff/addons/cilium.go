package addons

import (
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/topology"
)

// kops passes the Cluster's cloudLabels to cilium-operator, so a new tag updates Cilium's addon. That addon sets needsRollingUpdate,
// so the control plane would then mark every node for replacement, although nothing on a node reads the tags.

// ciliumRollSetting matches needsRollingUpdate in Cilium's entry of the bootstrap channel. kops writes the keys in sorted order.
var ciliumRollSetting = regexp.MustCompile(`(?m)^(    name: networking\.cilium\.io\n(?:    .*\n)*?)    needsRollingUpdate: .*\n`)

// ChangesCiliumEntry reports whether Cilium's entry in the bootstrap channel is to change. If not, [SpareNodes] has nothing to do.
func ChangesCiliumEntry(want, have topology.Topology) bool {
	wanted := findCiliumEntry(want)
	stored := findCiliumEntry(have)
	return wanted.ManifestHash != stored.ManifestHash || wanted.NeedsRollingUpdate != stored.NeedsRollingUpdate
}

// CiliumMarksNodes reports whether want updates Cilium's addon in a way that marks the nodes for replacement.
func CiliumMarksNodes(want, have topology.Topology) bool {
	wanted := findCiliumEntry(want)
	stored := findCiliumEntry(have)
	isUpdate := stored.ManifestHash != "" && wanted.ManifestHash != stored.ManifestHash
	return isUpdate && wanted.NeedsRollingUpdate != ""
}

// SpareNodes returns want without needsRollingUpdate in Cilium's entry of the bootstrap channel, for as long as the control plane
// has an update to apply that only changes tags. After that, and for any other update, it returns want as kops has rendered it.
// installedHash is the hash of the addon that the control plane has applied, or "" if that is unknown.
//
// The control plane reads the setting when it applies the addon, which can be minutes after the write. If the next reconcile put the
// setting back before that, a new tag would still mark every node. The reverse holds too: if one commit upgrades Cilium, and the next
// adds a tag before the upgrade is applied, leaving the setting out would cancel the rollout that the upgrade needs.
func SpareNodes(want, have topology.Topology, installedHash string) topology.Topology {
	wanted := findCiliumEntry(want)
	stored := findCiliumEntry(have)
	if wanted.NeedsRollingUpdate == "" || stored.ManifestHash == "" || wanted.ID != stored.ID {
		return want
	}

	// An earlier update has yet to mark the nodes, and must still do so.
	isSpared := stored.NeedsRollingUpdate == ""
	isInstalled := installedHash == stored.ManifestHash
	if !isSpared && !isInstalled && installedHash != "" {
		return want
	}

	if wanted.ManifestHash == stored.ManifestHash {
		if isSpared && !isInstalled {
			return editChannel(want, DropCiliumRoll)
		}
		return want
	}

	if changesOnlyTags(want, have, stored.ManifestHash) {
		return editChannel(want, DropCiliumRoll)
	}
	return want
}

// StartsSparingNodes reports whether [SpareNodes] has left a setting out of the bootstrap channel want that the channel have still has.
func StartsSparingNodes(want, have string) bool {
	return strings.Contains(want, topology.CiliumAddon) && ciliumRollSetting.MatchString(have) && !ciliumRollSetting.MatchString(want)
}

// MayStopSparingNodes reports whether the next plan will write the setting that [SpareNodes] has left out of want. installed has the
// hash of each addon that the control plane has applied.
func MayStopSparingNodes(want topology.Topology, installed map[string]string) bool {
	entry := findCiliumEntry(want)
	return entry.ManifestHash != "" && entry.NeedsRollingUpdate == "" && installed[topology.CiliumAddon] == entry.ManifestHash
}

func findCiliumEntry(resources topology.Topology) Entry {
	channel, _ := resources.Get(ChannelRef)
	for _, entry := range ParseChannel(channel) {
		if entry.Name == topology.CiliumAddon {
			return entry
		}
	}
	return Entry{}
}

// changesOnlyTags reports whether Cilium's desired addon would have the given hash with the tags of an earlier commit.
func changesOnlyTags(want, have topology.Topology, oldHash string) bool {
	wanted := FindManifest(want, topology.CiliumFolder)
	stored, _ := topology.Find[topology.StoreFile](have, wanted.Ref())
	if Hash(stored.Content) == oldHash {
		return withENITags(wanted.Content, "") == withENITags(stored.Content, "")
	}

	// A reconcile was interrupted between the addon and the channel. The Cluster is written after both, so it has the old tags.
	manifest, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: topology.ClusterManifest}.Ref())
	return Hash(withENITags(wanted.Content, formatENITags(manifest.Content))) == oldHash
}

// formatENITags returns a Cluster's tags as the template function CloudLabels of kops does, or "" if the manifest is damaged.
func formatENITags(manifest string) string {
	var cluster struct {
		Metadata struct{ Name string }
		Spec     struct{ CloudLabels map[string]string }
	}
	if err := yaml.Unmarshal([]byte(manifest), &cluster); err != nil {
		return ""
	}

	tags := []string{"KubernetesCluster=" + cluster.Metadata.Name}
	for key, value := range cluster.Spec.CloudLabels {
		tags = append(tags, key+"="+value)
	}
	slices.Sort(tags)
	return strings.Join(tags, ",")
}

// withENITags returns Cilium's addon as kops would write it for other tags. It uses the same library, so long lines fold alike.
func withENITags(addon, tags string) string {
	const separator = "\n---\n\n"

	documents := strings.Split(addon, separator)
	for i, document := range documents {
		var object any
		if !strings.Contains(document, eniTagsSetting) || yaml.Unmarshal([]byte(document), &object) != nil {
			continue
		}

		text, _ := yaml.Marshal(setENITags(object, tags)) // what was decoded from YAML can be encoded
		documents[i] = string(text)
	}
	return strings.Join(documents, separator)
}

// eniTagsSetting is a flag of cilium-operator. With ipam: eni, it is also a key of Cilium's ConfigMap.
const eniTagsSetting = "eni-tags"

// setENITags replaces the tags wherever they are in a decoded object. It modifies and returns value.
func setENITags(value any, tags string) any {
	const flag = "--" + eniTagsSetting + "="

	switch typed := value.(type) {
	case string:
		if strings.HasPrefix(typed, flag) {
			return flag + tags
		}
	case []any:
		for i, item := range typed {
			typed[i] = setENITags(item, tags)
		}
	case map[string]any:
		for key, item := range typed {
			typed[key] = setENITags(item, tags)
		}
		if _, found := typed[eniTagsSetting]; found {
			typed[eniTagsSetting] = tags
		}
	}
	return value
}

// DropCiliumRoll returns the text of a bootstrap channel without needsRollingUpdate in Cilium's entry.
func DropCiliumRoll(channel string) string { return ciliumRollSetting.ReplaceAllString(channel, "$1") }
