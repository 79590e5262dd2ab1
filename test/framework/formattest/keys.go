package formattest

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/format"
)

// A Key is one line of a format's list. Lines are only ever appended. For a document, a line has the path of one value, and its
// type. In a path, "text", "text/text" and "1" stand for the keys of a map. For a tag or a node annotation, a line has the key, and
// a value in which every field is set:
//
//	rollout.json .watches.text.since time
//	tag quorate.dev/surge size=1 count=1 max=1
type Key struct {
	// Owner is the name of a document, [Tag] or [Annotation].
	Owner string
	Path  string
	Value string
}

func (k Key) String() string { return strings.TrimSpace(k.Owner + " " + k.Path + " " + k.Value) }

// KeysFile returns the path of a format's list, relative to [Dir].
func KeysFile(version int) string { return fmt.Sprintf("keys/format-%d.txt", version) }

// Keys returns all keys of a format. Its list has only what differs from the format before it: first the keys that it has dropped, each
// after "- ", and then those that it has added.
func Keys(t testing.TB, version int) (keys []Key) {
	t.Helper()

	data, err := os.ReadFile(dataPath(KeysFile(version)))
	if err != nil {
		t.Fatalf(`format %d needs a list of keys; begin it with those that are migrated, each after "- ": %v`, version, err)
	}
	if version > 1 {
		keys = Keys(t, version-1)
	}

	var added []Key
	for line := range strings.Lines(string(data)) {
		line, isDropped := strings.CutPrefix(strings.TrimSpace(line), "- ")
		owner, rest, _ := strings.Cut(line, " ")
		path, value, _ := strings.Cut(rest, " ")
		key := Key{Owner: owner, Path: path, Value: value}
		if !isDropped {
			added = append(added, key)
			continue
		}

		// No checksum covers the lines that are appended after a release, so they must not drop a key.
		at := slices.Index(keys, key)
		if at < 0 || len(added) > 0 {
			t.Fatalf("%s cannot drop %q: only its first lines may drop keys, and only those of the format before it", KeysFile(version), key)
		}
		keys = slices.Delete(keys, at, at+1)
	}
	return append(keys, added...)
}

func keysOf(t testing.TB, version int, owner string) []Key {
	t.Helper()
	return slices.DeleteFunc(Keys(t, version), func(key Key) bool { return key.Owner != owner })
}

// requireListed fails the test with the lines that the list of the present format lacks, if there are any.
func requireListed(t testing.TB, added []Key) {
	t.Helper()
	if len(added) > 0 {
		t.Errorf("an older release ignores new keys, and drops them when it writes. If that does no harm, append these lines to %s/%s:\n\n%s",
			Dir, KeysFile(format.Version), formatKeys(added))
	}
}

func formatKeys(keys []Key) (text string) {
	for _, key := range keys {
		text += key.String() + "\n"
	}
	return text
}

func subtract(keys, others []Key) []Key {
	return slices.DeleteFunc(slices.Clone(keys), func(key Key) bool { return slices.Contains(others, key) })
}

// typeSamples has the JSON of each type's sample. A type that is not named here is listed by its JSON.
var typeSamples = map[string]any{
	"string":      "text",
	"number":      json.Number("1"),
	"bool":        true,
	"time":        "2026-01-02T03:04:05Z",
	"nanoseconds": json.Number("60000000000"),
	"base64":      "AQ==",
	"ref":         "text/text",
	"empty":       "", // a string that is computed from other keys, or ends a recursive type
}

// listKeys returns the keys of a decoded sample.
func listKeys(owner string, sample any) (keys []Key) {
	walkJSON("", sample, func(path string, value any) {
		// The wording of a sentence is no part of a format.
		if text, isText := value.(string); isText && strings.Contains(text, " ") {
			value = typeSamples["string"]
		}

		literal, _ := json.Marshal(value) // it was decoded from JSON
		key := Key{Owner: owner, Path: path, Value: string(literal)}
		for name, example := range typeSamples {
			if value == example {
				key.Value = name
			}
		}
		keys = append(keys, key)
	})
	return keys
}

// newDocument returns a decoded document that has only this key.
func (k Key) newDocument() any {
	value, isNamed := typeSamples[k.Value]
	if !isNamed {
		value = json.RawMessage(k.Value)
	}

	for path := k.Path; path != ""; {
		if parent, isElement := strings.CutSuffix(path, "[]"); isElement {
			path, value = parent, []any{value}
			continue
		}

		dot := strings.LastIndexByte(path, '.')
		path, value = path[:dot], map[string]any{path[dot+1:]: value}
	}
	return value
}
