package branch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// readManifests returns the units in the service's folder by path, and the clusters outside that folder.
func (b *Branch) readManifests(commit string, current promotion.Rulebook) (map[string]manifests.Unit, []promotion.Cluster, error) {
	units, err := b.cfg.Manifests.At(commit, current.Rules.StateStore)
	if err != nil {
		return nil, nil, err
	}
	refuseUncovered(units, current.Rules)

	unmanaged, err := b.readUnmanagedClusters(commit, current, units)
	if err != nil {
		return nil, nil, err
	}
	return units, unmanaged, nil
}

// refuseUncovered adds an error to each unit with a cluster that is in no environment.
func refuseUncovered(units map[string]manifests.Unit, current rules.Rules) {
	for path, unit := range units {
		files := map[string]string{}
		for _, cluster := range unit.Clusters {
			files[cluster.Name] = cluster.File
		}
		if problems := current.FindUncovered(files); len(problems) > 0 {
			units[path] = unit.WithConflicts(problems...)
		}
	}
}

// DescribeInvalidUnit returns a placeholder cluster for a folder or file of invalid manifests. Clusters that must change after it
// then keep waiting.
func DescribeInvalidUnit(path string, unit manifests.Unit) promotion.Cluster {
	file := unit.Errors()[0].File
	if unit.Template != nil {
		file = unit.Template.Config // the problem may be in a shared file, which is in no environment
	}
	return promotion.Cluster{Name: path, Path: file, ReadError: "its manifests have problems"}
}

// readUnmanagedClusters returns the clusters outside the service's folder, so that the rules do not take their environments for
// empty. own are the units, each a folder or file of manifests, inside the folder. It adds an error to each of them that
// duplicates a cluster outside.
func (b *Branch) readUnmanagedClusters(
	commit string, current promotion.Rulebook, own map[string]manifests.Unit,
) ([]promotion.Cluster, error) {
	folder := b.cfg.Manifests.Path
	isStandalone := b.cfg.Shard == "" && current.Text == ""
	if folder == "" || isStandalone {
		return nil, nil
	}

	units, err := b.allManifests.At(commit, current.Rules.StateStore)
	if err != nil {
		return nil, fmt.Errorf("read the clusters outside of %s: %w", folder, err)
	}

	var unmanaged []promotion.Cluster
	for unitPath, unit := range units {
		switch {
		case unitPath == folder || strings.HasPrefix(unitPath, folder+"/"):
			refuseDuplicates(own, unit.Duplicates)
		case len(unit.Errors()) > 0:
			placeholder := DescribeInvalidUnit(unitPath, unit)
			placeholder.Unmanaged = true
			unmanaged = append(unmanaged, placeholder)
		default:
			for _, cluster := range unit.Clusters {
				unmanaged = append(unmanaged, promotion.Cluster{
					Name:      cluster.Name,
					Path:      cluster.File,
					Unmanaged: true,
				})
			}
		}
	}
	return unmanaged, nil
}

// refuseDuplicates adds an error to each own unit that names one of the duplicated clusters. This keeps a shard from applying a
// copy of another shard's manifests to that shard's cluster.
func refuseDuplicates(own map[string]manifests.Unit, duplicates map[string]desired.Problem) {
	for _, name := range slices.Sorted(maps.Keys(duplicates)) {
		for unitPath, unit := range own {
			if _, refused := unit.Duplicates[name]; !refused && slices.Contains(unit.Names, name) {
				unit = unit.WithConflicts(duplicates[name])
				unit.Duplicates = map[string]desired.Problem{name: duplicates[name]}
				maps.Copy(unit.Duplicates, own[unitPath].Duplicates)
				own[unitPath] = unit
			}
		}
	}
}
