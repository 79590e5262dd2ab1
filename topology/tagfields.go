package topology

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// A tagField is one KEY=VALUE pair in the value of a tag. value points to a string, a bool, an int, a time or a duration.
type tagField struct {
	key   string
	value any
}

// formatFields returns the fields that are not zero, separated by spaces. AWS allows a tag at most 256 characters.
func formatFields(fields []tagField) string {
	var words []string
	for _, field := range fields {
		value := reflect.ValueOf(field.value).Elem()
		if value.IsZero() {
			continue
		}

		text := fmt.Sprint(value)
		if at, isTime := field.value.(*time.Time); isTime {
			text = at.UTC().Format(time.RFC3339)
		}
		words = append(words, field.key+"="+text)
	}
	return strings.Join(words, " ")
}

// parseFields reads what [formatFields] wrote. A tag can be edited, so it ignores unknown keys, and leaves a malformed value zero.
func parseFields(tag string, fields []tagField) {
	if tag == "" {
		return
	}

	texts := parsePairs(tag)
	for _, field := range fields {
		text := texts[field.key]
		switch value := field.value.(type) {
		case *string:
			*value = text
		case *bool:
			*value = text == "true"
		case *int:
			*value, _ = strconv.Atoi(text)
		case *time.Time:
			*value, _ = time.Parse(time.RFC3339, text)
		case *time.Duration:
			*value, _ = time.ParseDuration(text)
		}
	}
}

// parsePairs parses key=value pairs that are separated by spaces.
func parsePairs(value string) map[string]string {
	values := map[string]string{}
	for word := range strings.FieldsSeq(value) {
		key, text, _ := strings.Cut(word, "=")
		values[key] = text
	}
	return values
}
