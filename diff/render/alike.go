package render

import (
	"fmt"
	"iter"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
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

// listTerminations describes the end of a deleted cluster's instances, as in "terminate 334 instances (us-east-1a, worker)".
func (p Plan) listTerminations() (lines []string) {
	for _, alike := range groupAlike(p.Instances, describePlace) {
		what := "instance " + alike[0].ID
		if len(alike) > 1 {
			what = printable.Count(len(alike), "instance")
		}
		lines = append(lines, "terminate "+what+" "+describePlace(alike[0]))
	}
	return lines
}

// describePlace returns "(ZONE, ROLE)".
func describePlace(instance topology.Instance) string {
	if instance.Role == "" {
		return fmt.Sprintf("(%s)", instance.Zone)
	}
	return fmt.Sprintf("(%s, %s)", instance.Zone, instance.Role)
}

// writeWrapped writes text in lines that each begin with the prefix, and that a terminal or a code block shows whole.
func writeWrapped(b *strings.Builder, prefix, text string) {
	const width = 120

	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(prefix)+len(line)+len(word) > width {
			fmt.Fprintln(b, prefix+strings.TrimSpace(line))
			line = ""
		}
		line += word + " "
	}
	fmt.Fprintln(b, prefix+strings.TrimSpace(line))
}

// orderedGroups collects values by key. Unlike a map, it remembers the order in which the keys first appeared, so that the output
// follows the order of the plan. The zero value is empty.
type orderedGroups[K comparable, V any] struct {
	keys   []K
	values map[K][]V
}

func (g *orderedGroups[K, V]) add(key K, value V) {
	if g.values == nil {
		g.values = map[K][]V{}
	}

	if _, known := g.values[key]; !known {
		g.keys = append(g.keys, key)
	}
	g.values[key] = append(g.values[key], value)
}

// all yields each key with its values.
func (g *orderedGroups[K, V]) all() iter.Seq2[K, []V] {
	return func(yield func(K, []V) bool) {
		for _, key := range g.keys {
			if !yield(key, g.values[key]) {
				return
			}
		}
	}
}
