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
	nearest, _ := findRules(manifest)
	why := nearest.DecideOnTime(nearest.relativePath(manifest), now).Reason
	if !why.Is(condition.EnvironmentFrozen) {
		return condition.Condition{}
	}
	return why
}

// foundRules are the rules of a working copy, with their text and the absolute path of the folder that their paths are relative to.
type foundRules struct {
	rules.Rules
	text, folder string
}

// findRules returns the rules for the manifests at a path, and their problems. In a working copy, they are in the regular file
// quorate.yaml at the root, as for the service. Outside one, the nearest folder above that has such a file stands for the root.
//
// Without the file, the rules are empty. Rules in any other place are an error of the manifests; see [layout.Listing].
func findRules(manifests string) (foundRules, []desired.Problem) {
	folder, err := resolvePath(manifests)
	if err != nil {
		return foundRules{}, []desired.Problem{unreadableRules(rules.File, err)}
	}
	root, isInClone := layout.FindWorkingCopy(folder)
	if isInClone {
		folder = root
	}

	for {
		file := filepath.Join(folder, rules.File)
		info, err := os.Lstat(file)
		isAbsent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) // the search may start at a file
		if isAbsent && (isInClone || filepath.Dir(folder) == folder) {
			return foundRules{folder: root}, nil
		}
		if isAbsent {
			folder = filepath.Dir(folder)
			continue
		}

		if err == nil && !info.Mode().IsRegular() {
			err = errors.New(layout.RulesNotRegular)
		}
		var data []byte
		if err == nil {
			data, err = os.ReadFile(file)
		}
		if err != nil {
			return foundRules{folder: folder}, []desired.Problem{unreadableRules(file, err)}
		}

		parsed, problems := rules.Read(data)
		return foundRules{Rules: parsed, text: string(data), folder: folder}, problems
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
	return desired.Problem{File: file, Severity: desired.Error, Message: "not read: " + err.Error()}
}
