package review

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// commitFiles is what Quorate reads at one commit.
type commitFiles struct {
	// units are by path. The hash of a unit covers its manifests, templates, values and snippets, wherever they are.
	units map[string]manifests.Unit
	rules rulesFile
}

// digestChangedFiles returns the hex SHA-256 of the units and rules that differ between two commits, or "" if none do.
func digestChangedFiles(before, after commitFiles) string {
	var text []byte
	for _, path := range listChangedUnits(before, after) {
		text = fmt.Appendf(text, "%q %q %q\n", path, before.units[path].Hash, after.units[path].Hash)
	}
	return digestWithRules(text, before, after)
}

// digestDifference returns the hex SHA-256 of what a reviewer approves: the edited fields of each cluster with their old and new
// values, and the edit of the rules. It returns "" if nothing differs.
//
// Templates must be expanded. Otherwise an approved grant of {{.action}} would stay approved when another merge sets that to "*".
func digestDifference(before, after commitFiles) string {
	var text []byte
	for _, path := range listChangedUnits(before, after) {
		from, to := before.units[path], after.units[path]
		if len(from.Errors())+len(to.Errors()) > 0 || from.NotExpanded || to.NotExpanded {
			text = fmt.Appendf(text, "%q %q %q\n", path, from.Hash, to.Hash)
			continue
		}

		names := slices.Sorted(slices.Values(slices.Concat(from.Names, to.Names)))
		for _, name := range slices.Compact(names) {
			old, edited := findCluster(from, name), findCluster(to, name)
			if edits := manifest.DigestEdits(readManifests(old), readManifests(edited)); edits != "" || old.File != edited.File {
				text = fmt.Appendf(text, "%q %q %q %s\n", name, old.File, edited.File, edits)
			}
		}
	}
	return digestWithRules(text, before, after)
}

func listChangedUnits(before, after commitFiles) []string {
	paths := slices.Collect(maps.Keys(before.units))
	paths = slices.AppendSeq(paths, maps.Keys(after.units))
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return before.units[path].Hash == after.units[path].Hash })
}

// findCluster returns the zero value if the unit has no cluster of that name.
func findCluster(unit manifests.Unit, name string) desired.Cluster {
	if i := slices.IndexFunc(unit.Clusters, func(c desired.Cluster) bool { return c.Name == name }); i >= 0 {
		return unit.Clusters[i]
	}
	return desired.Cluster{}
}

func readManifests(cluster desired.Cluster) manifest.Set {
	if cluster.Name == "" {
		return manifest.Set{}
	}
	return manifest.Set{Documents: cluster.Documents(), Annotations: cluster.Annotations()}
}

func digestWithRules(text []byte, before, after commitFiles) string {
	if from, to := before.rules, after.rules; from != to {
		text = fmt.Appendf(text, "%s %t %q %t %q\n", rules.File, from.exists, from.text, to.exists, to.text)
	}

	if len(text) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
