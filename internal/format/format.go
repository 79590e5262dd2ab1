// Package format versions what Quorate stores. It migrates the state of earlier releases as that is read, so that no other package
// knows their formats, and it refuses the state of newer ones.
//
// A JSON document has its version beside its other keys. From format 3 on, a tag or a node annotation whose syntax has changed has it
// as the first word of its value:
//
//	{"formatVersion": 3, "pause": …}
//	quorate.dev/halted: format=3 at=…
//
// See docs/development/stored-state.md.
package format

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Version is the format that this release writes, and the newest that it reads. Increment it with each migration, and if an older
// release would do harm by dropping something. All state shares it, so a cluster's lease alone keeps an older release out.
const Version = 3

const (
	versionKey = "formatVersion"
	tagPrefix  = "quorate.dev/"
)

// Marshal returns the compact JSON of a document, with [Version] as its first key. It fails unless value encodes as an object.
func Marshal(value any) ([]byte, error) { return marshal(value, Version) }

func marshal(value any, version int) ([]byte, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", value, err)
	}

	members, isObject := bytes.CutPrefix(data, []byte("{"))
	if !isObject {
		return nil, fmt.Errorf("a document must be a JSON object, and this %T is not", value)
	}

	separator := ","
	if string(members) == "}" {
		separator = ""
	}
	return fmt.Appendf(nil, "{%q:%d%s%s", versionKey, version, separator, members), nil
}

// sharedVersions has, by base name, the documents that two releases write at the same time during an upgrade. Each keeps the oldest
// label under which it has its present shape. Otherwise a pause from a new CLI would stop the repairs of an old service, and the
// report of a new standby would make an old leader resign.
var sharedVersions = map[string]int{"pause.json": 1, "standbys.json": 1}

// MarshalIndent is like [Marshal], for a document that users read. name is as for [Unmarshal].
func MarshalIndent(name string, value any) ([]byte, error) {
	data, err := marshal(value, cmp.Or(sharedVersions[path.Base(name)], Version))
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(json.RawMessage(data), "", "  ")
}

// Unmarshal decodes a document of this or an earlier format into value. name is its path, whose last element selects the migration.
//
// The error names the document, and satisfies [IsTooNew] or [IsDamaged]. If a newer release wrote the document, value is unchanged.
// A document that is {}, or lacks one of the [RequiredKeys], is damaged: its zero value would say that nothing forbids a change.
func Unmarshal[T any](name string, data []byte, value *T) error {
	// The version comes first, because the rest of a newer document may have any shape.
	var header *struct {
		Version int `json:"formatVersion"`
	}
	err := json.Unmarshal(data, &header)
	if err != nil {
		return damaged(name, err)
	}
	if header == nil {
		return damaged(name, errors.New("it is null"))
	}
	if isEmptyObject(data) {
		return damaged(name, errors.New("it is empty")) // even a document without content has its version
	}
	if header.Version > Version {
		return condition.Fail(tooNew(name, header.Version))
	}

	if header.Version < Version {
		if data, err = migrate(name, header.Version, data); err != nil {
			return damaged(name, err)
		}
	}

	var members map[string]json.RawMessage
	if err := json.Unmarshal(data, &members); err != nil {
		return damaged(name, err)
	}
	for _, key := range RequiredKeys(reflect.TypeFor[T]()) {
		if members[key] == nil {
			return damaged(name, fmt.Errorf("it lacks the key %q", key))
		}
	}

	if reflect.TypeFor[T]().Kind() == reflect.Map {
		err = unmarshalMap(members, value)
	} else {
		err = json.Unmarshal(data, value)
	}
	if err != nil {
		return damaged(name, err)
	}
	return nil
}

func isEmptyObject(data []byte) bool { return string(bytes.Join(bytes.Fields(data), nil)) == "{}" }

// RequiredKeys returns the keys that every document of a type has, because even its zero value writes them. So a key that an earlier
// release has not always written needs omitempty or omitzero.
func RequiredKeys(of reflect.Type) []string {
	for of.Kind() == reflect.Pointer {
		of = of.Elem()
	}

	// A type that does not encode as an object has no keys.
	var members map[string]json.RawMessage
	data, _ := json.Marshal(reflect.New(of).Interface())
	_ = json.Unmarshal(data, &members)
	return slices.Sorted(maps.Keys(members))
}

// unmarshalMap keeps the version from becoming an entry of the map.
func unmarshalMap(members map[string]json.RawMessage, value any) error {
	delete(members, versionKey)

	rest, err := json.Marshal(members)
	if err != nil {
		return err
	}
	return json.Unmarshal(rest, value)
}

// FindNewerTag returns a condition if a newer release wrote any of the tags or annotations of owner, and otherwise zero.
func FindNewerTag(owner string, tags map[string]string) condition.Condition {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if !strings.HasPrefix(key, tagPrefix) {
			continue
		}

		if version := tagVersion(tags[key]); version > Version {
			return tooNew(key+" on "+owner, version)
		}
	}
	return condition.Condition{}
}

// tagVersion returns the format of a tag's value, which is 1 unless the value starts with format=N.
func tagVersion(value string) int {
	var version int
	if _, err := fmt.Sscanf(value, "format=%d", &version); err != nil {
		return 1
	}
	return version
}

func tooNew(what string, version int) condition.Condition {
	return condition.Of(condition.StateTooNew, "what", printable.Line(what), "format", version, "known", Version)
}

func damaged(name string, err error) error {
	return condition.Fail(condition.Of(condition.DocumentDamaged, "what", printable.Line(name), "why", printable.Line(err.Error())))
}

// IsTooNew reports whether err says that a newer release wrote the state.
func IsTooNew(err error) bool { return hasReason(err, condition.StateTooNew) }

// IsDamaged reports whether err says that a document was read, and could not be decoded. Trying again does not help.
func IsDamaged(err error) bool { return hasReason(err, condition.DocumentDamaged) }

func hasReason(err error, id condition.MessageID) bool {
	failure, isFailure := errors.AsType[*condition.FailureError](err)
	return isFailure && failure.Reason.Is(id)
}
