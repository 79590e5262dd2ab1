// Package formattest checks that today's code reads all that earlier releases have stored.
//
// It has two sources, both in internal/format/testdata. The folder releases has the state that each release's own binary has written;
// see [State]. Such state lacks rare keys, so the folder keys lists all keys of each format; see [Key].
package formattest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// Dir has the frozen state and the lists of keys. It is relative to the module's root.
const Dir = "internal/format/testdata"

// Remedy ends each failure that says that stored state is no longer read as it was written.
const Remedy = "Users have such state. Undo the change, or increment format.Version and add a migration to internal/format; " +
	"see docs/development/stored-state.md"

func dataPath(name string) string { return filepath.Join(testprocess.Root(), Dir, name) }

// Check fails the test unless the type of zero keeps every value of the named document, as any release may have written it.
// It also fails if the type has a key that is not listed yet.
func Check(t testing.TB, name string, zero any) {
	t.Helper()
	document{name: name, decodesTo: reflect.TypeOf(zero)}.check(t)
}

// CheckInSession is like [Check], for a document of the service's session. zero has the type of its content, without the envelope.
func CheckInSession(t testing.TB, name string, zero any) {
	t.Helper()
	document{name: name, decodesTo: reflect.TypeOf(zero), inSession: true}.check(t)
}

// A document is one kind of stored JSON.
type document struct {
	name      string
	decodesTo reflect.Type
	inSession bool
}

func (d document) check(t testing.TB) {
	t.Helper()

	sample := sampler{t: t, isJSON: true}.newSample(d.decodesTo, nil).Interface()
	present := listKeys(d.name, decodeJSON(t, encodeJSON(t, sample)))

	listed := keysOf(t, format.Version, d.name)
	if lost := subtract(listed, present); len(lost) > 0 {
		t.Errorf("these keys are lost, or have another type:\n\n%s\n%s", formatKeys(lost), Remedy)
		return
	}
	requireListed(t, subtract(present, listed))

	// The frozen states lack some documents, so the keys of the first format are checked too.
	first := keysOf(t, 1, d.name)
	for _, name := range d.requiredKeys() {
		isBelow := func(key Key) bool { return strings.HasPrefix(strings.ReplaceAll(key.Path, "[]", "")+".", "."+name+".") }
		if len(first) > 0 && !slices.ContainsFunc(first, isBelow) {
			t.Errorf("%s of format 1 lacks the key %q, and so counts as damaged; give the field omitempty", d.name, name)
		}
	}

	for version := 1; version < format.Version; version++ {
		for _, key := range keysOf(t, version, d.name) {
			if err := d.checkOlderKey(t, version, key, present); err != nil {
				t.Errorf("the key %q of format %d: %v\nMigrate it in internal/format, or drop it there", key, version, err)
			}
		}
	}

	// The states resemble each other, so one failure is enough.
	for _, state := range States(t) {
		for _, frozen := range state.Documents() {
			if frozen.Kind != d.name {
				continue
			}
			if err := d.checkFrozen(t, frozen); err != nil {
				t.Errorf("%s, %s: %v\n%s", state.Name, frozen.Path, err, Remedy)
				return
			}
		}
	}
}

// checkOlderKey reads a document of an earlier format that has only one key. The migration may move or drop that key, unless it is
// among the present ones.
func (d document) checkOlderKey(t testing.TB, version int, key Key, present []Key) error {
	content := key.newDocument()
	if d.inSession {
		content = map[string]any{"data": content}
	}
	if members, isObject := content.(map[string]any); isObject {
		members["formatVersion"] = version
	}

	migrated, written, err := d.read(t, d.name, encodeJSON(t, content))
	if err != nil {
		return err
	}

	kept := listKeys(d.name, decodeJSON(t, migrated))
	if slices.Contains(present, key) && !hasPath(kept, key.Path) {
		return fmt.Errorf("the migration drops it, although format %d has it", format.Version)
	}

	// Some types leave out an object that has only one key, so a present path is proof enough.
	lost := slices.DeleteFunc(FindLost(t, migrated, written), func(value string) bool {
		path, _, _ := strings.Cut(value, "=")
		return hasPath(present, path)
	})
	return reportLost(lost)
}

func hasPath(keys []Key, path string) bool {
	return slices.ContainsFunc(keys, func(key Key) bool { return key.Path == path })
}

func (d document) checkFrozen(t testing.TB, frozen Document) error {
	migrated, written, err := d.read(t, frozen.Path, frozen.Data)
	if err != nil {
		return err
	}

	members, _ := decodeJSON(t, migrated).(map[string]any)
	for _, key := range d.requiredKeys() {
		if _, found := members[key]; !found {
			return fmt.Errorf("it lacks the key %q, and so counts as damaged; give the field omitempty", key)
		}
	}
	return reportLost(FindLost(t, migrated, written))
}

// requiredKeys returns none for a document of the session, of which only the envelope has such keys.
func (d document) requiredKeys() []string {
	if d.inSession {
		return nil
	}
	return format.RequiredKeys(d.decodesTo)
}

func reportLost(values []string) error {
	if len(values) == 0 {
		return nil
	}
	return fmt.Errorf("these values are lost or changed: %s", strings.Join(values, ", "))
}

// read returns the content of a document after its migration, and as it is written again from the document's type.
func (d document) read(t testing.TB, path string, data []byte) (migrated, written []byte, _ error) {
	var members map[string]json.RawMessage
	if err := format.Unmarshal(path, data, &members); err != nil {
		return nil, nil, err
	}

	migrated = encodeJSON(t, members)
	if d.inSession {
		migrated = encodeJSON(t, members["data"]) // null if nothing has been saved yet
	}

	decoded := reflect.New(d.decodesTo).Interface()
	if err := json.Unmarshal(migrated, decoded); err != nil {
		return nil, nil, fmt.Errorf("it cannot be decoded: %w", err)
	}
	return migrated, encodeJSON(t, decoded), nil
}

// FindLost returns the values of one JSON document that the other lacks, as PATH=VALUE. A zero value equals a missing one.
func FindLost(t testing.TB, before, after []byte) (lost []string) {
	t.Helper()

	kept := map[string]int{}
	walkJSON("", decodeJSON(t, after), func(path string, value any) { kept[fmt.Sprintf("%s=%#v", path, value)]++ })

	zeros := []any{"", false, json.Number("0"), "0001-01-01T00:00:00Z"}
	walkJSON("", dropComputedTexts(decodeJSON(t, before)), func(path string, value any) {
		entry := fmt.Sprintf("%s=%#v", path, value)
		if kept[entry]--; kept[entry] < 0 && !slices.Contains(zeros, value) {
			lost = append(lost, entry)
		}
	})
	return lost
}

// dropComputedTexts removes from each condition in a decoded document the two texts that are written for users and never read.
func dropComputedTexts(value any) any {
	switch value := value.(type) {
	case map[string]any:
		if value["code"] != nil && value["cause"] != nil {
			delete(value, "reason")
			delete(value, "details")
		}
		for _, member := range value {
			dropComputedTexts(member)
		}
	case []any:
		for _, element := range value {
			dropComputedTexts(element)
		}
	}
	return value
}

// walkJSON visits each string, number and boolean of a decoded document, with a path such as .steps[].name.
func walkJSON(path string, value any, visit func(path string, value any)) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			walkJSON(path+"."+key, value[key], visit)
		}
	case []any:
		for _, element := range value {
			walkJSON(path+"[]", element, visit)
		}
	default:
		visit(path, value)
	}
}

func encodeJSON(t testing.TB, value any) []byte {
	t.Helper()

	data, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func decodeJSON(t testing.TB, data []byte) (value any) {
	t.Helper()

	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatal(err)
	}
	return value
}
