package kopsspec

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// A value is a YAML value with its aliases and merge keys expanded. The rest of the package uses values instead of the parser's
// nodes, so that the cost of expansion is bounded in one place.
type value struct {
	line, column int
	kind         yaml.Kind // ScalarNode, SequenceNode or MappingNode
	scalar       any       // what kops reads for a scalar; see [expander.resolveScalar]
	plain        bool      // a scalar written without quotes
	block        bool      // a scalar written below | or >
	text         string
	fields       []field
	items        []*value
}

// A field is an entry of a mapping. Its position is that of the key.
type field struct {
	key          string
	line, column int
	value        *value
}

func (v *value) isNull() bool { return v.kind == yaml.ScalarNode && v.scalar == nil }

// get returns the value of a key in a mapping, or nil if there is none.
func (v *value) get(key string) *value {
	for _, f := range v.fields {
		if f.key == key {
			return f.value
		}
	}
	return nil
}

// lookup returns the value at a path of nested keys. If a key is missing it returns an empty value, never nil.
func (v *value) lookup(keys ...string) *value {
	for _, key := range keys {
		if v = v.get(key); v == nil {
			return &value{}
		}
	}
	return v
}

// describe returns a phrase for error messages, such as "a list" or "the number 3".
func (v *value) describe() string {
	switch v.kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	}

	switch v.scalar.(type) {
	case bool:
		return "the boolean " + truncate(v.text)
	case int64, uint64, float64:
		return "the number " + truncate(v.text)
	}
	return fmt.Sprintf("the text %q", truncate(v.text))
}
