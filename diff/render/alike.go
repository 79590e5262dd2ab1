package render

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/diff"
)

// maxRepeats is how often a plan says the same about different resources before it says it once for all. One group that differs
// is easily missed among forty that do not. The JSON output has each resource by itself.
const maxRepeats = 10

// groupAlike puts each item into a list of its own, except that more than maxRepeats with the same key share one, in the place of
// the first of them. Items with an empty key never share a list.
func groupAlike[T any](items []T, keyOf func(T) string) (lists [][]T) {
	keys := make([]string, len(items))
	byKey := map[string][]T{}
	for i, item := range items {
		keys[i] = keyOf(item)
		byKey[keys[i]] = append(byKey[keys[i]], item)
	}

	isListed := map[string]bool{}
	for i, key := range keys {
		if key == "" || len(byKey[key]) <= maxRepeats {
			lists = append(lists, items[i:i+1])
		} else if !isListed[key] {
			isListed[key] = true
			lists = append(lists, byKey[key])
		}
	}
	return lists
}

// groupAlikeLines groups the updates and rolls that differ only in hashes and instance IDs.
func (p Plan) groupAlikeLines() [][]Line {
	return groupAlike(p.Lines, func(line Line) string {
		change := line.Change
		isUpdate := change.Effect == diff.InPlace || change.Effect == diff.Roll
		if !isUpdate || diff.HostsEtcdMember(change.Want) {
			return ""
		}

		key := fmt.Sprintln(change.Effect, change.Ref.Kind, change.Reason, line.Irreversible, p.FirstPlan.describeCause(change.Ref))
		for _, field := range change.Fields {
			key += fmt.Sprintln(field.Path, field.Reason)

			// The whole values count, because they may differ beyond the part that is shown.
			if !internalField.MatchString(field.Path) && !strings.HasPrefix(field.Have, diff.OpaqueUserData) {
				key += fmt.Sprintf("%q %q\n", field.Have, field.Want)
			}
		}
		return key
	})
}

// nameAlike returns a sentence that names every one of the resources, without the cluster's name. quote formats each name.
func (p Plan) nameAlike(lines []Line, quote func(string) string) string {
	var names []string
	for _, line := range lines {
		names = append(names, quote(strings.TrimSuffix(line.Change.Ref.Name, "."+p.Cluster)))
	}
	return fmt.Sprintf("likewise %d more: %s", len(lines), strings.Join(names, ", "))
}
