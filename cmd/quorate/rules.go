package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

// checkRules returns the problems of quorate.yaml files: invalid rules, and clusters that are in no environment.
func checkRules(files []layout.File, clusters []desired.Cluster) []desired.Problem {
	var problems []desired.Problem
	for _, file := range files {
		parsed, invalid := rules.Read(file.Data)
		uncovered := parsed.FindUncovered(manifestsBelow(filepath.Dir(file.Path), clusters))

		for _, problem := range slices.Concat(invalid, uncovered) {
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
	nearest, _ := findNearestRules(manifest)
	why := nearest.DecideOnTime(nearest.relativePath(manifest), now).Reason
	if !why.Is(condition.EnvironmentFrozen) {
		return condition.Condition{}
	}
	return why
}

// nearestRules are the rules of a working copy, with the absolute path of the folder that holds their file.
type nearestRules struct {
	rules.Rules
	folder string
}

// findNearestRules returns the rules and problems of the nearest quorate.yaml in or above the path of the manifests. The search ends
// at the root of the Git repository. A file that cannot be read is skipped with a warning. Without a file, the rules are empty.
func findNearestRules(manifests string) (nearestRules, []desired.Problem) {
	folder, err := resolvePath(manifests)
	if err != nil {
		return nearestRules{}, []desired.Problem{unreadableRules(rules.File, err)}
	}

	var skipped []desired.Problem
	for {
		file := filepath.Join(folder, rules.File)
		data, err := os.ReadFile(file)
		if err == nil {
			parsed, problems := rules.Read(data)
			return nearestRules{Rules: parsed, folder: folder}, append(skipped, problems...)
		}

		isAbsent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) // the search may start at a file
		if !isAbsent {
			skipped = append(skipped, unreadableRules(file, err))
		}

		_, err = os.Stat(filepath.Join(folder, ".git"))
		isRepositoryRoot := err == nil
		parent := filepath.Dir(folder)
		if isRepositoryRoot || parent == folder {
			return nearestRules{}, skipped
		}
		folder = parent
	}
}

// resolvePath returns an absolute path without symbolic links. A link to a cluster's folder would otherwise lead past its rules.
func resolvePath(path string) (string, error) {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}

	resolved, err := filepath.EvalSymlinks(absolute)
	if errors.Is(err, fs.ErrNotExist) {
		return absolute, nil
	}
	return resolved, err
}

func unreadableRules(file string, err error) desired.Problem {
	return desired.Problem{File: file, Severity: desired.Warning, Message: "not read: " + err.Error()}
}
