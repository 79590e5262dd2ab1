package diff

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// AddsCapacity reports whether the plan raises the minimum or maximum size of an existing worker group, in AWS or in the state
// store.
func (p Plan) AddsCapacity() bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		return slices.ContainsFunc(c.Fields, c.raisesWorkerSize)
	})
}

// OnlyAddsCapacity reports whether the plan does nothing but raise the sizes of existing worker groups.
func (p Plan) OnlyAddsCapacity() bool {
	hasOtherEffects := len(p.Security) > 0 || p.HasRelaxedSettings() || p.UpgradeStep != nil
	if p.Empty() || hasOtherEffects {
		return false
	}

	for _, c := range p.Changes {
		if c.Effect != InPlace {
			return false
		}

		if !lists.Every(c.Fields, c.raisesWorkerSize) && !c.onlyResizesAutoscaler() {
			return false
		}
	}
	return true
}

// LowersSizes reports whether the plan lowers the minimum or maximum size of a group, in AWS or in the state store.
func (p Plan) LowersSizes() bool {
	lowersSize := func(f FieldChange) bool {
		to, from, areNumbers := f.intValues()
		mayBeLower := !areNumbers || to < from // a size that is added or removed may be lower
		isGroupSize := f.Path == "min" || f.Path == "max"
		isStoredSize := f.Setting == "spec.minSize" || f.Setting == "spec.maxSize"
		return (isGroupSize || isStoredSize) && mayBeLower
	}

	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Effect != Create && slices.ContainsFunc(c.Fields, lowersSize) })
}

// raisesWorkerSize reports whether a field of the change raises a size of a worker group, or of its stored InstanceGroup.
func (c Change) raisesWorkerSize(f FieldChange) bool {
	to, from, areNumbers := f.intValues()
	if !areNumbers || to <= from {
		return false
	}

	switch have := c.Have.(type) {
	case topology.AutoScalingGroup:
		return have.Role == topology.Worker && (f.Path == "min" || f.Path == "max")
	case topology.StoreFile:
		isSize := f.Setting == "spec.minSize" || f.Setting == "spec.maxSize"
		return isSize && slices.ContainsFunc(manifest.Decode(have.Content), isWorkerManifest)
	}
	return false
}

func isWorkerManifest(doc map[string]any) bool {
	return yamldoc.String(doc, "kind") == manifest.KindGroup && yamldoc.String(doc, "spec", "role") == "Node"
}

// autoscalerAddon is the name of kops's addon for the cluster autoscaler.
const autoscalerAddon = "cluster-autoscaler.addons.k8s.io"

// autoscalerSizes matches --nodes=MIN:MAX:GROUP, which kops gives the cluster autoscaler for each worker group.
var autoscalerSizes = regexp.MustCompile(`--nodes=(\d+):(\d+):(\S+)`)

// onlyResizesAutoscaler reports whether the change only gives new group sizes to the cluster autoscaler.
func (c Change) onlyResizesAutoscaler() bool {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	if strings.HasPrefix(want.Path, "addons/"+autoscalerAddon+"/") {
		return autoscalerSizes.ReplaceAllString(want.Content, "$3") == autoscalerSizes.ReplaceAllString(have.Content, "$3")
	}

	// The channel has a hash of the addon.
	return len(c.Fields) == 1 && c.Fields[0].Setting == "spec.addons."+autoscalerAddon+".manifestHash"
}

// AddedCapacity returns the part of the change that raises the sizes of an existing worker group. It has no fields if there is
// no such part.
func (c Change) AddedCapacity() Change {
	grown, exists := c.Have.(topology.AutoScalingGroup)
	if !exists || grown.Role != topology.Worker {
		return Change{}
	}

	want, _ := c.Want.(topology.AutoScalingGroup)
	grown.Min = max(grown.Min, want.Min)
	grown.Max = max(grown.Max, want.Max)
	return c.Partial(grown)
}

// LeavesFewerWorkers reports whether one of the plan's changes removes workers without replacing them. capacity is the desired
// capacity of the change's Auto Scaling group, if it has one. It includes the workers that are still being launched.
func (p Plan) LeavesFewerWorkers(c Change, capacity int) bool {
	if c.ReplacesKarpenterNodes() {
		return c.shrinksStaticPool() || slices.ContainsFunc(p.Changes, Change.DeletesNodePool)
	}

	have, isGroup := c.Have.(topology.AutoScalingGroup)
	if !isGroup || !have.Role.RunsWorkloads() {
		return false
	}
	if c.Effect == Delete {
		return capacity > 0
	}

	want, _ := c.Want.(topology.AutoScalingGroup)
	return c.Has("max") && want.Max < capacity
}

// shrinksStaticPool reports whether a change of Karpenter's addon lowers the replicas of a pool.
func (c Change) shrinksStaticPool() bool {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	stored := karpenter.ParseAddon(have.Content)

	return slices.ContainsFunc(karpenter.ParseAddon(want.Content).Pools(), func(pool topology.NodePool) bool {
		return pool.Replicas < stored.Pool(pool.Name).Replicas
	})
}

// Growth returns the changes that add the plan's worker capacity and do nothing else, in the order in which they must be made. want
// and have are the topologies that the plan compares. It returns none if a refusal concerns more than single groups.
func (p Plan) Growth(want, have topology.Topology) []Change {
	if p.IsTeardown() || p.Stops() || !p.RefusesOnlyGroups() {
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

// RefusesOnlyGroups reports whether each refusal of the plan, if it has any, concerns a single group.
func (p Plan) RefusesOnlyGroups() bool { return lists.Every(p.Forbidden(), Change.isAboutGroup) }

// isAboutGroup reports whether the change is to an instance group, or to what only its instances are launched from.
func (c Change) isAboutGroup() bool {
	kinds := []topology.Kind{topology.KindAutoScalingGroup, topology.KindLaunchTemplate, topology.KindImage}
	return slices.Contains(kinds, c.Ref.Kind) || c.IsNodePool()
}

// growAutoscaler returns the changes that raise the cluster autoscaler's limits to the sizes of the groups, which are keyed by name.
// It edits the stored addon and channel, because the desired ones may have other changes that must wait.
func (p Plan) growAutoscaler(want, have topology.Topology, sizes map[string]topology.AutoScalingGroup) (changes []Change) {
	desired := addons.FindManifest(want, "addons/"+autoscalerAddon+"/")
	stored, isInstalled := topology.Find[topology.StoreFile](have, desired.Ref())
	oldHash := addons.Hashes(have)[autoscalerAddon]
	if !isInstalled || oldHash == "" {
		return nil
	}

	// The plan leaves out a file whose drift is only reported.
	mayWriteAddon := p.Change(stored.Ref()).Effect == InPlace || stored.Content == desired.Content
	if !mayWriteAddon || p.Change(addons.ChannelRef).Effect != InPlace {
		return nil
	}

	// The channel was read without the real hash of Cilium's addon. That can be put back only from the same IPsec keys.
	cilium := addons.FindManifest(have, topology.CiliumFolder).Content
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
	newHash := addons.Hash(addon.Content)
	if newHash == oldHash {
		return changes
	}

	storedChannel, _ := topology.Find[topology.StoreFile](have, addons.ChannelRef)
	channel := storedChannel
	channel.Content = strings.Replace(channel.Content, oldHash, newHash, 1)
	if hasIPsecKeys {
		channel.IPsecAddon = cilium
	}
	return append(changes, rewriteFile(channel, storedChannel))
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
