package main

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
)

// checkRules returns the problems of quorate.yaml files: invalid rules, and environments that match none of the clusters.
func checkRules(files []gitrepo.File, clusters []desired.Cluster) []desired.Problem {
	var problems []desired.Problem
	for _, file := range files {
		parsed, invalid := rules.Read(file.Data)
		unmatched := parsed.FindUnmatchedEnvironments(manifestsBelow(filepath.Dir(file.Path), clusters))

		for _, problem := range slices.Concat(invalid, unmatched) {
			if problem.File == rules.File { // package rules does not know where the file is
				problem.File = file.Path
			}
			problems = append(problems, problem)
		}
	}
	return problems
}

// manifestsBelow returns, by cluster name, the relative path of each cluster's manifest that is in or below folder.
func manifestsBelow(folder string, clusters []desired.Cluster) map[string]string {
	manifests := map[string]string{}
	for _, cluster := range clusters {
		path, err := filepath.Rel(folder, cluster.File)
		if err != nil {
			continue
		}
		if filepath.IsLocal(path) {
			manifests[cluster.Name] = filepath.ToSlash(path)
		}
	}
	return manifests
}

// findFreeze returns why a service would start no change to the cluster of a manifest now, if a freeze is the reason. Otherwise it
// returns zero, also if the rules cannot be read: quorate validate reports that.
func findFreeze(manifest string, now time.Time) condition.Condition {
	absolute, err := filepath.Abs(manifest)
	if err != nil {
		return condition.Condition{}
	}

	nearest, _ := findNearestRules(absolute)
	path, err := filepath.Rel(nearest.folder, absolute)
	if err != nil {
		return condition.Condition{}
	}

	why := nearest.DecideOnTime(filepath.ToSlash(path), now).Reason
	if !why.Is(condition.EnvironmentFrozen) {
		return condition.Condition{}
	}
	return why
}
