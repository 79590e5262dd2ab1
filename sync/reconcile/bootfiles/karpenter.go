package bootfiles

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// karpenterFiles are the paths of what Karpenter makes nodes from, sorted: its addon, and the files of groups that have no
// launch template.
func karpenterFiles(made rendering.Result) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(made.Files)) {
		if strings.HasPrefix(path, "addons/karpenter.sh/") || strings.HasPrefix(path, "igconfig/") {
			paths = append(paths, path)
		}
	}
	return paths
}

// karpenterEntry is Karpenter's in the channel, whose list kops writes with sorted keys.
var karpenterEntry = regexp.MustCompile(`(?m)^  - .*\n    manifest: karpenter\.sh/.*\n(?:    .*\n)*`)

// bundled makes one resource of Karpenter's files on both sides of a plan, so that one step writes them after the control
// plane. The channel is still written first, for the other addons, but with the entry for Karpenter that it has: a control
// plane that saw the new entry would apply the old addon, and never the new one.
func bundled(want, have topology.Topology, paths []string) (topology.Topology, topology.Topology, error) {
	if len(paths) == 0 || len(topology.ControlPlaneGroups(have)) == 0 { // a new cluster has no nodes to replace
		return want, have, nil
	}
	wanted := bundle(want, paths)
	found := bundle(have, paths)
	channel := fileOf(want, topology.Channel)
	old := fileOf(have, topology.Channel)
	entry := karpenterEntry.FindString(channel.Content)
	oldEntry := karpenterEntry.FindString(old.Content)
	if entry != "" && entry != oldEntry {
		wanted.With = append(wanted.With, topology.BootFile{Path: channel.Path, Content: channel.Content})
		wanted.IPsecAddon = channel.IPsecAddon
		channel.Content = strings.Replace(channel.Content, entry, oldEntry, 1)
		found.With = append(found.With, topology.BootFile{Path: channel.Path, Content: channel.Content})
	}
	want, err := replaced(want, paths, wanted, channel)
	if err != nil {
		return want, have, err
	}
	have, err = replaced(have, paths, found)
	return want, have, err
}

// bundle is the first of the files, with those of the others that are there.
func bundle(t topology.Topology, paths []string) topology.StoreFile {
	first := fileOf(t, paths[0])
	first.Karpenter = true
	for _, path := range paths[1:] {
		if f := fileOf(t, path); f.Path != "" {
			first.With = append(first.With, topology.BootFile{Path: path, Content: f.Content})
		}
	}
	return first
}

// fileOf has no path if the file is not there.
func fileOf(t topology.Topology, path string) topology.StoreFile {
	f, _ := topology.Find[topology.StoreFile](t, topology.StoreFile{Path: path}.Ref())
	return f
}

// replaced is the topology without the files and secrets at these paths, and with other versions of some resources that it has.
func replaced(t topology.Topology, paths []string, versions ...topology.Resource) (topology.Topology, error) {
	var left []topology.Resource
	for ref, r := range t.All() {
		if i := slices.IndexFunc(versions, func(v topology.Resource) bool { return v.Ref() == ref }); i >= 0 {
			left = append(left, versions[i])
		} else if ref.Kind != topology.KindStoreFile && ref.Kind != topology.KindStoreSecret || !slices.Contains(paths, ref.Name) {
			left = append(left, r)
		}
	}
	return topology.New(left...)
}
