package rules

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"github.com/hmarr/codeowners"
)

// Owners returns, sorted, the owners that the CODEOWNERS file names for every one of paths. The paths are manifests of the
// cluster in folder. An owner of only some paths is left out, because owning one file gives no authority over another.
//
// As on the Git hosts, the last line that matches a path wins, and a line without owners leaves the path unowned.
func Owners(file []byte, folder string, paths []string) ([]string, error) {
	lines, err := linesForManifests(file, folder)
	if err != nil {
		return nil, fmt.Errorf("CODEOWNERS: %w", err)
	}
	var owners []string
	for i, path := range paths {
		line, err := lines.Match(path)
		if err != nil {
			return nil, fmt.Errorf("CODEOWNERS: %w", err)
		}
		var named []string
		for _, o := range cmp.Or(line, &codeowners.Rule{}).Owners {
			if i == 0 || slices.Contains(owners, o.String()) {
				named = append(named, o.String())
			}
		}
		owners = named
	}
	slices.Sort(owners)
	return slices.Compact(owners), nil
}

// extensionPattern matches CODEOWNERS patterns that end in *.EXTENSION. Group 1 is set if the extension is YAML's.
var extensionPattern = regexp.MustCompile(`(?i)(?:^|/)\*\.(?:(ya?ml)|\w+)$`)

// linesForManifests parses a CODEOWNERS file and drops the lines for other file types, such as *.go, unless they match folder
// itself. Such a line could match a manifest only if an author gave a subfolder a name with that extension.
func linesForManifests(file []byte, folder string) (codeowners.Ruleset, error) {
	lines, err := codeowners.ParseFile(bytes.NewReader(file))
	return slices.DeleteFunc(lines, func(l codeowners.Rule) bool {
		m := extensionPattern.FindStringSubmatch(l.RawPattern())
		matchesFolder, _ := l.Match(folder)
		return m != nil && m[1] == "" && !matchesFolder
	}), err
}
