package main

import (
	"path/filepath"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
)

// checkRules returns the problems of quorate.yaml files: invalid rules, and environments that match none of the clusters.
func checkRules(files []gitrepo.File, clusters []desired.Cluster) (problems []desired.Problem) {
	for _, f := range files {
		parsed, fileProblems := rules.Read(f.Data)
		manifests := map[string]string{}
		for _, c := range clusters {
			if path, err := filepath.Rel(filepath.Dir(f.Path), c.File); err == nil && filepath.IsLocal(path) {
				manifests[c.Name] = filepath.ToSlash(path)
			}
		}
		for _, p := range append(fileProblems, parsed.FindUnmatchedEnvironments(manifests)...) {
			if p.File == rules.File {
				p.File = f.Path
			}
			problems = append(problems, p)
		}
	}
	return problems
}
