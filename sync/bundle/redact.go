package bundle

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// A redactor numbers the texts that it has replaced. Unlike a hash, a number cannot be used to test a guess.
type redactor map[string]int

// redact returns a decoded JSON value without the texts that the allowlist does not name. path has the keys that lead to it. Keys,
// booleans and times are kept, and so are numbers outside of policies.
func (r redactor) redact(path []string, value any) any {
	switch value := value.(type) {
	case map[string]any:
		return r.redactObject(path, value)
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = r.redact(path, item)
		}
		return items
	case string:
		return r.redactText(path, value)
	case json.Number:
		if slices.ContainsFunc(path, isDocument) { // an external ID needs no quotes
			return r.redactText(path, "the number "+value.String())
		}
		return value
	default:
		return value
	}
}

// redactObject redacts each value, and leaves out omittedFields. A tag may have the name of such a field, and stays.
func (r redactor) redactObject(path []string, object map[string]any) map[string]any {
	isTags := slices.Contains(path, "tags")

	kept := map[string]any{}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if isTags || !slices.Contains(omittedFields, key) {
			kept[key] = r.redact(append(slices.Clip(path), key), object[key])
		}
	}
	return kept
}

// redactText returns the text if it may be kept, and otherwise its placeholder.
func (r redactor) redactText(path []string, text string) string {
	if text == "" || isTime(text) || isAllowed(path) {
		return text
	}

	if field, parent := lastKeys(path); isDocument(field) && parent != "tags" {
		if document, isJSON := r.redactDocument(path, text); isJSON {
			return document
		}
	}

	if r[text] == 0 {
		r[text] = len(r) + 1
	}
	return fmt.Sprintf("redacted-%d", r[text])
}

// redactDocument redacts a text that holds a JSON object, and keeps its structure.
func (r redactor) redactDocument(path []string, text string) (document string, isJSON bool) {
	tree, err := decodeTree([]byte(text))
	if err != nil {
		return "", false
	}

	data, err := json.Marshal(r.redact(path, tree))
	if err != nil {
		return "", false
	}
	return string(data), true
}

func isTime(text string) bool {
	_, err := time.Parse(time.RFC3339, text)
	return err == nil
}

// decodeTree decodes a JSON object. It does not convert numbers to float64, which would round durations.
func decodeTree(data []byte) (map[string]any, error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()

	var tree map[string]any
	if err := decoder.Decode(&tree); err != nil {
		return nil, fmt.Errorf("decode a JSON object: %w", err)
	}
	return tree, nil
}
