package bootfiles

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// karpenterFiles returns the sorted paths of the files that Karpenter creates nodes from: its addon, and the nodeup
// configurations of the groups without a launch template.
func karpenterFiles(result rendering.Result) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(result.Files)) {
		if strings.HasPrefix(path, karpenter.Folder) || strings.HasPrefix(path, "igconfig/") {
			paths = append(paths, path)
		}
	}
	return paths
}

// karpenterEntry matches Karpenter's entry in the addon channel. It relies on kops writing each entry's keys in sorted order.
var karpenterEntry = regexp.MustCompile(`(?m)^  - .*\n    manifest: karpenter\.sh/.*\n(?:    .*\n)*`)

var manifestHashField = regexp.MustCompile(`manifestHash: .*`)

// retainNodePools returns the desired topology with the node pools of deleted groups in Karpenter's addon, for as long as they have
// instances. Karpenter would otherwise drain all of those at once, before any other node exists for their pods.
func retainNodePools(c desired.Cluster, state actual.State, paths []string) (topology.Topology, error) {
	if len(paths) == 0 {
		return c.Topology, nil
	}

	addon := fileOf(c.Topology, paths[0])
	stored := karpenter.ParseAddon(fileOf(state.Topology, addon.Path).Content)
	var retained string
	for _, pool := range stored.Pools() {
		if _, isWanted := c.Rolling[pool.Ref()]; isWanted {
			continue
		}

		if !c.Policy.Prune {
			retained += stored.Documents(pool.Name)
		} else if len(karpenter.InstancesOf(pool, state.Instances)) > 0 {
			closed, err := stored.ClosedDocuments(pool.Name)
			if err != nil {
				return topology.Topology{}, fmt.Errorf("close node pool %s: %w", pool.Name, err)
			}
			retained += closed
		}
	}
	if retained == "" {
		return c.Topology, nil
	}
	addon.Content += retained
	return withKarpenterAddon(c.Topology, addon)
}

// holdNodePools returns the desired topology with an addon in which the pools of held groups keep their outdated nodes. Karpenter does
// not know drainAndTerminate, and would replace them as soon as it gets a change.
func holdNodePools(c desired.Cluster, paths []string) (_ topology.Topology, err error) {
	if len(paths) == 0 {
		return c.Topology, nil
	}

	addon := fileOf(c.Topology, paths[0])
	rendered := addon.Content
	for _, pool := range topology.NodePoolsIn(c.Rolling) {
		if !c.Rolling[pool].Held {
			continue
		}
		if addon.Content, err = karpenter.WithHold(addon.Content, pool.Name); err != nil {
			return topology.Topology{}, err
		}
	}

	if addon.Content == rendered {
		return c.Topology, nil
	}
	return withKarpenterAddon(c.Topology, addon)
}

// withKarpenterAddon returns the topology with an edited addon.
func withKarpenterAddon(want topology.Topology, addon topology.StoreFile) (topology.Topology, error) {
	// The control plane applies an addon only if its hash in the channel changes.
	hash := fmt.Sprintf("manifestHash: %x", sha256.Sum256([]byte(addon.Content)))
	channel := fileOf(want, topology.BootstrapChannel)
	channel.Content = karpenterEntry.ReplaceAllStringFunc(channel.Content, func(entry string) string {
		return manifestHashField.ReplaceAllString(entry, hash)
	})
	return replaceResources(want, nil, addon, channel)
}

// bundleKarpenterFiles merges Karpenter's files into one resource, in both the desired and the observed topology, so that a
// single step writes them after the control plane is updated.
//
// The addon channel is still written first for the other addons, but keeps its old Karpenter entry until that step. A control
// plane that saw the new entry early would apply the old addon, and never the new one.
func bundleKarpenterFiles(want, have topology.Topology, paths []string) (newWant, newHave topology.Topology, err error) {
	if len(paths) == 0 || len(topology.ControlPlaneGroups(have)) == 0 { // a new cluster has no nodes to replace
		return want, have, nil
	}

	wanted := bundleFiles(want, paths)
	found := bundleFiles(have, paths)

	channel := fileOf(want, topology.BootstrapChannel)
	old := fileOf(have, topology.BootstrapChannel)
	entry := karpenterEntry.FindString(channel.Content)
	oldEntry := karpenterEntry.FindString(old.Content)
	if entry != "" && entry != oldEntry {
		wanted.With = append(wanted.With, topology.BootFile{Path: channel.Path, Content: channel.Content})
		wanted.IPsecAddon = channel.IPsecAddon
		channel.Content = strings.Replace(channel.Content, entry, oldEntry, 1)
		found.With = append(found.With, topology.BootFile{Path: channel.Path, Content: channel.Content})
	}

	if want, err = replaceResources(want, paths, wanted, channel); err != nil {
		return topology.Topology{}, topology.Topology{}, fmt.Errorf("bundle Karpenter's desired files: %w", err)
	}
	if have, err = replaceResources(have, paths, found); err != nil {
		return topology.Topology{}, topology.Topology{}, fmt.Errorf("bundle Karpenter's stored files: %w", err)
	}
	return want, have, nil
}

// bundleFiles returns the file at the first path, with the other files that exist attached to it.
func bundleFiles(t topology.Topology, paths []string) topology.StoreFile {
	first := fileOf(t, paths[0])
	first.Karpenter = true
	for _, path := range paths[1:] {
		if f := fileOf(t, path); f.Path != "" {
			first.With = append(first.With, topology.BootFile{Path: path, Content: f.Content})
		}
	}
	return first
}

// fileOf returns the state store file at a path, or the zero value if there is none.
func fileOf(t topology.Topology, path string) topology.StoreFile {
	f, _ := topology.Find[topology.StoreFile](t, topology.StoreFile{Path: path}.Ref())
	return f
}

// replaceResources returns a copy of the topology without the store files and secrets at paths. Each resource in versions
// replaces the existing one with the same ref.
func replaceResources(original topology.Topology, paths []string, versions ...topology.Resource) (topology.Topology, error) {
	var resources []topology.Resource
	for ref, resource := range original.All() {
		isStoreObject := ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret
		if i := slices.IndexFunc(versions, func(version topology.Resource) bool { return version.Ref() == ref }); i >= 0 {
			resources = append(resources, versions[i])
		} else if !isStoreObject || !slices.Contains(paths, ref.Name) {
			resources = append(resources, resource)
		}
	}
	return topology.New(resources...)
}
