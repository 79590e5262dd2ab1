package format

import (
	"bytes"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
)

// documentMigrations has, by the base name of a document, what turns format 1 into format 2. The others need no change.
//
// Quorate 0.1.0 writes format 2 and labels it 1, and the builds before it differ among themselves. So each step goes by the keys
// that it finds, and leaves a document alone that has the present shape.
var documentMigrations = map[string]func(document object){
	"rollout.json":       migrateRollout,
	"settings.json":      migrateSettings,
	"status.json":        migrateStatus,
	"audit.json":         inSession(migrateAuditSpool),
	"notifications.json": inSession(migrateNotifications),
	"promotion.json":     inSession(migratePromotion),
	"rollouts.json":      inSession(migrateRolloutRecords),
	"shown-plans.json":   inSession(migrateShownPlans),
}

// migrate returns a document of an earlier format in the present one. A value of an unexpected type is left for the decoder to
// refuse.
func migrate(name string, version int, data []byte) ([]byte, error) {
	var steps []func(object)
	if step := documentMigrations[path.Base(name)]; step != nil && version < 2 {
		steps = append(steps, step)
	}
	if path.Base(name) == "rollout.json" {
		steps = append(steps, migrateToWatch)
	}
	if len(steps) == 0 {
		return data, nil
	}

	// As a float64, a duration of more than 104 days would lose its last digits.
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()

	var document object
	if err := decoder.Decode(&document); err != nil {
		return nil, err
	}
	for _, step := range steps {
		step(document)
	}
	return json.Marshal(document)
}

// droppedTagFields has, by tag, the fields of format 1 that decide nothing any more.
var droppedTagFields = map[string][]string{
	tagPrefix + "surge":  {"at"},
	tagPrefix + "halted": {"image"},
	// The record in the state store has the counts. Without it, the attempt halts until a user confirms it.
	tagPrefix + "limits": {"for", "instance", "version", "reasons", "trial", "suspended", "ended", "count"},
}

// MigrateTags returns a copy of the tags of a resource in the present format. Formats 1 and 2 have no label, so it goes by the
// fields that it finds.
func MigrateTags[T ~map[string]string](tags T) T {
	migrated := maps.Clone(tags)
	for key, dropped := range droppedTagFields {
		value, found := tags[key]
		if !found || tagVersion(value) > Version {
			continue
		}

		words := slices.DeleteFunc(strings.Fields(value), func(word string) bool {
			field, _, _ := strings.Cut(word, "=")
			return slices.Contains(dropped, field)
		})
		migrated[key] = strings.Join(words, " ")
	}
	return migrated
}

// An object is a decoded JSON object. Migrations use no type of the product, which would change under them.
type object map[string]any

// asObject returns nil unless the value is an object. A nil object can be read, and deleted from.
func asObject(value any) object {
	members, _ := value.(map[string]any)
	return members
}

// listObjects returns the objects among the elements of a list, or among the values of an object.
func listObjects(container any) (objects []object) {
	values, isList := container.([]any)
	if !isList {
		values = slices.Collect(maps.Values(asObject(container)))
	}

	for _, value := range values {
		if member := asObject(value); member != nil {
			objects = append(objects, member)
		}
	}
	return objects
}

// get returns the object under a key, or nil.
func (o object) get(key string) object { return asObject(o[key]) }

// ensure returns the object under a key, and creates it if the key is missing.
func (o object) ensure(key string) object {
	if o[key] == nil {
		o[key] = map[string]any{}
	}
	if member := o.get(key); member != nil {
		return member
	}
	return object{} // the value has another type, which the decoder refuses
}

// take removes a key, and returns its value or nil.
func (o object) take(key string) any {
	value := o[key]
	delete(o, key)
	return value
}

// rename moves a value to another key, if there is one.
func (o object) rename(from, to string) {
	if value := o.take(from); value != nil {
		o[to] = value
	}
}

// inSession applies a migration to a document of the service, whose content is under the key data.
func inSession(step func(object)) func(object) {
	return func(envelope object) {
		if content := envelope.get("data"); content != nil {
			step(content)
		}
	}
}
