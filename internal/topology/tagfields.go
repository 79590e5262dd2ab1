package topology

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// A TagField is one KEY=VALUE pair in the value of a tag. Value points to a string, a bool, an int, a time or a duration.
type TagField struct {
	Key   string
	Value any
}

// FormatFields returns the fields that are not zero, separated by spaces. AWS allows a tag at most 256 characters.
func FormatFields(fields []TagField) string {
	var words []string
	for _, field := range fields {
		value := reflect.ValueOf(field.Value).Elem()
		if value.IsZero() {
			continue
		}

		text := fmt.Sprint(value)
		if at, isTime := field.Value.(*time.Time); isTime {
			text = at.UTC().Format(time.RFC3339)
		}
		words = append(words, field.Key+"="+text)
	}
	return strings.Join(words, " ")
}

// ParseFields reads what [FormatFields] wrote. A tag can be edited, so it ignores unknown keys, and leaves a malformed value zero.
func ParseFields(tag string, fields []TagField) {
	if tag == "" {
		return
	}

	texts := parsePairs(tag)
	for _, field := range fields {
		text := texts[field.Key]
		switch value := field.Value.(type) {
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
