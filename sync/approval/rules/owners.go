package rules

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hmarr/codeowners"
)

// Owners are whom a CODEOWNERS file names for each of the paths, which are manifests of the cluster in the folder, sorted: the
// owner of one file does not speak for another. The last line that matches a path counts for it, as on the Git hosts; a line
// without owners takes them away.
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

// OwnerLines are the lines of a CODEOWNERS file that could match a manifest in the folder, whatever its name. If they stay the
// same, so do the owners. A file that cannot be read has none.
func OwnerLines(file []byte, folder string) []string {
	lines, _ := linesForManifests(file, folder)
	folder = strings.TrimPrefix(folder+"/", "./")
	var found []string
	for _, l := range lines {
		pattern := l.RawPattern()
		fixed := ""
		if strings.Contains(strings.TrimSuffix(pattern, "/"), "/") { // any other matches at every depth
			fixed = strings.TrimPrefix(pattern[:strings.IndexAny(pattern+"*", `*?\`)], "/")
		}
		if strings.HasPrefix(folder, fixed) || strings.HasPrefix(fixed, folder) {
			found = append(found, fmt.Sprint(pattern, l.Owners))
		}
	}
	return found
}

var byExtension = regexp.MustCompile(`(?i)(?:^|/)\*\.(?:(ya?ml)|\w+)$`)

// linesForManifests leaves out lines such as *.go, unless they match the folder itself. They would reach a manifest only in a
// subfolder that an author has named so.
func linesForManifests(file []byte, folder string) (codeowners.Ruleset, error) {
	lines, err := codeowners.ParseFile(bytes.NewReader(file))
	return slices.DeleteFunc(lines, func(l codeowners.Rule) bool {
		m := byExtension.FindStringSubmatch(l.RawPattern())
		matches, _ := l.Match(folder)
		return m != nil && m[1] == "" && !matches
	}), err
}
