package rules

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hmarr/codeowners"
)

// Owners are whom a CODEOWNERS file names for each of the paths, sorted: the owner of one file does not speak for another. The
// last line that matches a path counts for it, as on the Git hosts; a line without owners takes them away.
func Owners(file []byte, paths []string) ([]string, error) {
	lines, err := codeowners.ParseFile(bytes.NewReader(file))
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
	lines, _ := codeowners.ParseFile(bytes.NewReader(file))
	folder = strings.TrimPrefix(folder+"/", "./")
	var found []string
	for _, l := range lines {
		pattern, fixed := l.RawPattern(), ""
		if strings.Contains(strings.TrimSuffix(pattern, "/"), "/") { // any other matches at every depth
			fixed = strings.TrimPrefix(pattern[:strings.IndexAny(pattern+"*", `*?\`)], "/")
		}
		if strings.HasPrefix(folder, fixed) || strings.HasPrefix(fixed, folder) {
			found = append(found, fmt.Sprint(pattern, l.Owners))
		}
	}
	return found
}
