package formattest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/format"
)

// The two kinds of marks.
const (
	Tag        = "tag"
	Annotation = "annotation"
)

// A Syntax says how today's code reads and writes the value of one tag or node annotation. It is zero for a value without a parser.
type Syntax struct {
	// Sample is a value that today's code writes, with every field set.
	Sample string
	// Rewrite parses a value, and returns what would be written for the result.
	Rewrite func(value string) string
}

// CheckMarks fails the test unless each mark that a release may have written is known, and keeps all its fields when it is parsed.
// kind is [Tag] or [Annotation], and known has all of today's keys.
func CheckMarks(t testing.TB, kind string, known map[string]Syntax) {
	t.Helper()

	for version := 1; version <= format.Version; version++ {
		for _, key := range keysOf(t, version, kind) {
			// No migration excuses a change within one format.
			mark := map[string]string{key.Path: key.Value}
			if version < format.Version {
				mark = migrateMarks(kind, mark)
			}
			if err := checkRewrites(known, mark); err != nil {
				t.Errorf("the %s of format %d: %v\n%s", kind, version, err, Remedy)
			}
		}
	}

	for _, state := range States(t) {
		for owner, marks := range state.Marks(kind) {
			if err := checkRewrites(known, marks); err != nil {
				t.Errorf("%s, %s: %v\n%s", state.Name, owner, err, Remedy)
			}
		}
	}
	if t.Failed() {
		return
	}

	var present []Key
	for _, key := range slices.Sorted(maps.Keys(known)) {
		present = append(present, Key{Owner: kind, Path: key, Value: known[key].Sample})
	}
	requireListed(t, subtract(present, keysOf(t, format.Version, kind)))
}

// migrateMarks does what the product does as it reads marks. No format has changed a node annotation yet.
func migrateMarks(kind string, marks map[string]string) map[string]string {
	if kind != Tag {
		return marks
	}

	migrated := format.MigrateTags(marks)
	maps.DeleteFunc(migrated, func(key, _ string) bool { return slices.Contains(retiredTags, key) })
	return migrated
}

// retiredTags are those of format 1 for attaching a detached worker again, which no later release does. The first stood on a group for
// the seconds in which its sizes were lowered. A plan restores the minimum size and deletes that tag, as
// TestAnInterruptedSwapOfFormat1EndsWithTheGroupsOwnSizes shows. The second ends with its instance.
var retiredTags = []string{"quorate.dev/swap", "quorate.dev/attach-refused"}

func checkRewrites(known map[string]Syntax, marks map[string]string) error {
	var errs []error
	for key, value := range marks {
		// A key that ends in a slash is a prefix.
		if parts := strings.SplitAfterN(key, "/", 3); len(parts) == 3 {
			key = parts[0] + parts[1]
		}

		syntax, isKnown := known[key]
		if !isKnown {
			errs = append(errs, fmt.Errorf("%s is no longer known", key))
			continue
		}
		if syntax.Rewrite == nil {
			continue
		}

		if written := syntax.Rewrite(value); !slices.Equal(sortFields(written), sortFields(value)) {
			errs = append(errs, fmt.Errorf("%s: %q is read as %q", key, value, written))
		}
	}
	return errors.Join(errs...)
}

func sortFields(value string) []string { return slices.Sorted(strings.FieldsSeq(value)) }
