package main

import (
	"path/filepath"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
)

// checkRules returns the problems of quorate.yaml files: invalid rules, and environments that match none of the clusters.
func checkRules(files []gitrepo.File, clusters []desired.Cluster) (problems []desired.Problem) {
	for _, file := range files {
		parsed, fileProblems := rules.Read(file.Data)

		manifests := map[string]string{}
		for _, cluster := range clusters {
			if path, err := filepath.Rel(filepath.Dir(file.Path), cluster.File); err == nil && filepath.IsLocal(path) {
				manifests[cluster.Name] = filepath.ToSlash(path)
			}
		}

		for _, problem := range append(fileProblems, parsed.FindUnmatchedEnvironments(manifests)...) {
			if problem.File == rules.File {
				problem.File = file.Path
			}
			problems = append(problems, problem)
		}
	}
	return problems
}
