package layout

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/filetree"
)

// RulesNotRegular is why quorate.yaml is not read if it is a link, a folder or a submodule.
const RulesNotRegular = "it is not a regular file, and links are not followed; put the rules themselves into " + rulesFile

// findStrayRules returns an error for each file with rules that the service would not obey. isStray recognizes the paths at which it would not.
//
// Say that a team keeps quorate.yaml beside its clusters, and not at the root. If that only meant "no rules", every change would be
// applied without its approvals, and nothing would say so.
func findStrayRules(files source, found findings, isStray func(path string) bool) (problems []kopsspec.Problem, _ error) {
	lines := map[string]int{}
	for _, file := range found.skipped {
		isManifest := IsYAML(file.Path) || kopsspec.BeginsLikeManifest(file.Data)
		if line := kopsspec.FindRules(file.Data); line > 0 && isManifest && !HasIgnoreMarker(file.Data) {
			lines[file.Path] = line
		}
	}
	for _, file := range found.manifests {
		if line := kopsspec.FindRules(file.data); line > 0 {
			lines[file.path] = line
		}
		if file.refused != "" && path.Base(file.path) == rulesFile {
			lines[file.path] = 1 // a link, for example
		}
	}

	for file, line := range lines {
		isListed, err := isListedAsIgnored(files, file)
		if err != nil {
			return nil, err
		}
		if isListed || !isStray(file) {
			continue
		}

		const message = "these rules are not obeyed; move them to " + rulesFile + " at the root of the repository, or list this file in " + IgnoreFile
		problems = append(problems, kopsspec.Problem{File: file, Line: line, Column: 1, Severity: kopsspec.Error, Message: message})
	}

	root, err := files.lookup(rulesFile)
	if errors.Is(err, filetree.ErrCorrupt) {
		return nil, err
	}
	if err == nil && !root.isRegular() {
		problems = append(problems, kopsspec.Problem{File: rulesFile, Severity: kopsspec.Error, Message: "not read: " + RulesNotRegular})
	}

	slices.SortFunc(problems, func(a, b kopsspec.Problem) int { return strings.Compare(a.File, b.File) })
	return problems[:min(len(problems), maxStrayRules)], nil
}

// maxStrayRules bounds the errors that each unit gets.
const maxStrayRules = 5

// isListedAsIgnored reports whether an ignore file lists a file, also outside the folder that is read.
func isListedAsIgnored(files source, file string) (bool, error) {
	ignores, err := loadIgnoreRules(files, path.Dir(file))
	return ignores.matches(entry{path: file, mode: filetree.Regular}), ignoreUnlessCorrupt(err)
}
