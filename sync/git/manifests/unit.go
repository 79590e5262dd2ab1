package manifests

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
)

// A Unit is a set of manifests that are read together, usually one cluster's folder, as decoded at one commit.
type Unit struct {
	Hash string // covers the unit's files and any conflicts with files elsewhere
	// Clusters must not be planned or applied while the unit has errors: they may lack the groups of a broken file.
	Clusters []desired.Cluster
	Problems []desired.Problem

	// Names are the clusters that the files describe or name in a label, sorted. They are set, as far as they can be parsed,
	// even for a unit with errors. In that case every other unit that describes one of them has an error too, unless the
	// service already manages the cluster from that unit.
	Names []string
	// Duplicates maps each cluster that another unit also describes to that error. The errors are also in Problems.
	Duplicates map[string]desired.Problem

	// Files are the manifests. The output of the templates, if any, comes first.
	Files []desired.File
	// Template has the files for kops toolbox template, and is nil if there are none. Inputs are the paths of the template and
	// ignore files that the unit depends on.
	Template *templates.Input
	Inputs   []string

	// Retry is true if kops could not be run on the templates, so reading the same commit again may succeed.
	Retry bool
	// NotExpanded is true if the templates were not given to kops. Clusters then has one element, with only its name and file
	// set.
	NotExpanded bool
}

// Errors returns the problems of severity Error. Any one of them blocks the whole unit.
func (u Unit) Errors() []desired.Problem {
	return slices.DeleteFunc(slices.Clone(u.Problems), func(p desired.Problem) bool { return p.Severity != desired.Error })
}

// WithConflicts returns a copy of the unit with the errors that files elsewhere cause, and a new hash that covers them.
func (u Unit) WithConflicts(conflicts ...desired.Problem) Unit {
	u.Problems = slices.Concat(conflicts, u.Problems)
	u.Hash = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, u.Hash, conflicts)))
	return u
}

// ValidClusters returns the clusters of the units that have no error, sorted by name, and the problems of all units.
func ValidClusters(units map[string]Unit) (clusters []desired.Cluster, problems []desired.Problem) {
	for _, unit := range units {
		if len(unit.Errors()) == 0 {
			clusters = append(clusters, unit.Clusters...)
		}
		problems = append(problems, unit.Problems...)
	}
	slices.SortFunc(clusters, func(a, b desired.Cluster) int { return cmp.Compare(a.Name, b.Name) })
	kopsspec.SortProblems(problems)
	return clusters, slices.Compact(problems) // each unit has those of stray rules
}

// Clusters returns the clusters of all units, by name.
func Clusters(units map[string]Unit) map[string]desired.Cluster {
	clusters := map[string]desired.Cluster{}
	for _, unit := range units {
		for _, cluster := range unit.Clusters {
			clusters[cluster.Name] = cluster
		}
	}
	return clusters
}

// Paths maps each cluster name to the sorted paths of the units that describe it.
func Paths(units map[string]Unit) map[string][]string {
	paths := map[string][]string{}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		for _, cluster := range units[path].Clusters {
			paths[cluster.Name] = append(paths[cluster.Name], path)
		}
	}
	return paths
}
