package diff

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/quorate/quorate/internal/topology"
)

// entryKeys returns the key of each entry in a list, a tag set or a policy document. Any other value counts as one entry with
// an empty key, unless it is zero.
func entryKeys(field reflect.Value) []string {
	if _, statements := parsePolicy(field); statements != nil {
		field = reflect.ValueOf(statements)
	}
	if tags, isTags := reflect.TypeAssert[topology.Tags](field); isTags {
		return slices.Sorted(maps.Keys(tags))
	}

	var keys []string
	if field.Kind() == reflect.Slice {
		for _, entry := range field.Seq2() {
			keys = append(keys, entryKey(entry))
		}
	} else if !field.IsZero() {
		keys = []string{""}
	}
	return keys
}

func entryKey(entry reflect.Value) string {
	switch entry := entry.Interface().(type) {
	case topology.Ref:
		return entry.Name // the ARN of a target group, whether or not the manifests still name it
	case topology.InlinePolicy:
		return entry.Name
	case topology.ClassicListener:
		return strconv.Itoa(entry.Port)
	case map[string]any: // a policy statement, identified by its hash
		sum := sha256.Sum256([]byte(formatValue(entry)))
		return fmt.Sprintf("%x", sum[:4])
	}
	return entry.String()
}

// parsePolicy decodes a field that holds a JSON policy document. It returns nil for any other field.
func parsePolicy(field reflect.Value) (document map[string]any, statements []any) {
	if field.Kind() != reflect.String {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(field.String()), &document); err != nil {
		return nil, nil
	}
	if document == nil {
		return nil, nil
	}
	return document, asList(document["Statement"])
}

// mergeEntries returns want plus the entries of have for which keep returns true. Both are a tag set, a policy document, a list
// or a single value.
func mergeEntries(want, have reflect.Value, keep func(key string) bool) reflect.Value {
	if !slices.ContainsFunc(entryKeys(have), keep) {
		return want
	}

	if tags, isTags := reflect.TypeAssert[topology.Tags](have); isTags {
		kept := maps.Clone(tags)
		maps.DeleteFunc(kept, func(key, _ string) bool { return !keep(key) })
		return reflect.ValueOf(kept.With(want.Interface().(topology.Tags)))
	}

	if document, haveStatements := parsePolicy(have); document != nil {
		_, wantStatements := parsePolicy(want)
		merged := mergeLists(reflect.ValueOf(wantStatements), reflect.ValueOf(haveStatements), keep)
		document["Statement"] = merged.Interface()
		return reflect.ValueOf(formatValue(document))
	}

	if have.Kind() == reflect.Slice {
		return mergeLists(want, have, keep)
	}
	return have
}

// mergeLists is [mergeEntries] for lists. The result follows the order of have, so that the two compare equal if nothing else
// differs.
func mergeLists(want, have reflect.Value, keep func(key string) bool) reflect.Value {
	wantKeys := entryKeys(want)
	haveKeys := entryKeys(have)

	merged := reflect.Zero(want.Type())
	for i, key := range haveKeys {
		if at := slices.Index(wantKeys, key); at >= 0 {
			merged = reflect.Append(merged, want.Index(at))
		} else if keep(key) {
			merged = reflect.Append(merged, have.Index(i))
		}
	}
	for i, key := range wantKeys {
		if !slices.Contains(haveKeys, key) {
			merged = reflect.Append(merged, want.Index(i))
		}
	}
	return merged
}
