package diff

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// Growth returns the changes that add the plan's worker capacity and do nothing else, in the order in which they must be made. want
// and have are the topologies that the plan compares. It returns none if a refusal concerns more than single groups.
func (p Plan) Growth(want, have topology.Topology) []Change {
	if p.IsTeardown() || p.Stops() || !every(p.Forbidden(), Change.isAboutGroup) {
		return nil
	}

	var changes []Change
	sizes := map[string]topology.AutoScalingGroup{}
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		change := p.Change(group.Ref())
		if change.Effect == Forbid || p.Change(group.LaunchTemplate).Effect == Forbid {
			continue
		}

		if grown := change.AddedCapacity(); len(grown.Fields) > 0 {
			changes = append(changes, grown)
			group = grown.Want.(topology.AutoScalingGroup)
		}

		// A size that was raised by hand must not reach the autoscaler.
		wanted, _ := topology.Find[topology.AutoScalingGroup](want, group.Ref())
		group.Min = min(group.Min, wanted.Min)
		group.Max = min(group.Max, wanted.Max)
		sizes[group.Name] = group
	}

	return append(changes, p.growAutoscaler(want, have, sizes)...)
}

// isAboutGroup reports whether the change is to an instance group, or to what only its instances are launched from.
func (c Change) isAboutGroup() bool {
	kinds := []topology.Kind{topology.KindAutoScalingGroup, topology.KindLaunchTemplate, topology.KindImage}
	return slices.Contains(kinds, c.Ref.Kind) || c.IsNodePool()
}

// growAutoscaler returns the changes that raise the cluster autoscaler's limits to the sizes of the groups, which are keyed by name.
// It edits the stored addon and channel, because the desired ones may have other changes that must wait.
func (p Plan) growAutoscaler(want, have topology.Topology, sizes map[string]topology.AutoScalingGroup) (changes []Change) {
	desired := findAddon(want, "addons/"+autoscalerAddon+"/")
	stored, isInstalled := topology.Find[topology.StoreFile](have, desired.Ref())
	oldHash := AddonHashes(have)[autoscalerAddon]
	if !isInstalled || oldHash == "" {
		return nil
	}

	// The plan leaves out a file whose drift is only reported.
	mayWriteAddon := p.Change(stored.Ref()).Effect == InPlace || stored.Content == desired.Content
	if !mayWriteAddon || p.Change(channelRef).Effect != InPlace {
		return nil
	}

	// The channel was read without the real hash of Cilium's addon. That can be put back only from the same IPsec keys.
	cilium := findAddon(have, topology.CiliumFolder).Content
	hasIPsecKeys := strings.Contains(cilium, topology.NoIPsecKeys)
	if strings.Contains(cilium, topology.OutdatedIPsecKeys) {
		return nil
	}

	addon := stored
	addon.Content = raiseAutoscalerSizes(stored.Content, sizes)
	if addon.Content != stored.Content {
		changes = append(changes, rewriteFile(addon, stored))
	}

	// The control plane applies an addon when its hash changes. An interrupted reconcile may have written only the addon.
	newHash := hashAddon(addon.Content)
	if newHash == oldHash {
		return changes
	}

	storedChannel, _ := topology.Find[topology.StoreFile](have, channelRef)
	channel := storedChannel
	channel.Content = strings.Replace(channel.Content, oldHash, newHash, 1)
	if hasIPsecKeys {
		channel.IPsecAddon = cilium
	}
	return append(changes, rewriteFile(channel, storedChannel))
}

// findAddon returns the manifest in an addon's folder, or the zero file.
func findAddon(resources topology.Topology, folder string) topology.StoreFile {
	for _, file := range topology.Of[topology.StoreFile](resources) {
		if strings.HasPrefix(file.Path, folder) {
			return file
		}
	}
	return topology.StoreFile{}
}

// raiseAutoscalerSizes returns the addon with at least the given sizes in its flags.
func raiseAutoscalerSizes(addon string, sizes map[string]topology.AutoScalingGroup) string {
	return autoscalerSizes.ReplaceAllStringFunc(addon, func(flag string) string {
		match := autoscalerSizes.FindStringSubmatch(flag)
		minSize, _ := strconv.Atoi(match[1]) // the pattern matches only digits
		maxSize, _ := strconv.Atoi(match[2])
		name := match[3]

		return fmt.Sprintf("--nodes=%d:%d:%s", max(minSize, sizes[name].Min), max(maxSize, sizes[name].Max), name)
	})
}

func rewriteFile(want, have topology.StoreFile) Change {
	return Change{
		Ref:    want.Ref(),
		Effect: InPlace,
		Fields: storeFileChanges(want, have),
		Want:   want,
		Have:   have,
	}
}
